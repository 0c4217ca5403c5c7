//! Parses `CREATE VIRTUAL TABLE … USING fts5(…)`.

use sqlite3_parser::dialect::TokenType::TK_IF;

use crate::dml::check_syntax;
use crate::errors::refused;
use crate::full_text::{Arguments, MAX_BYTES, is_fts5};
use crate::text::{Tokens, check_schema};
use ddb_model::{Failure, FullText, excerpt, normalize_name};

/// Parses a `CREATE VIRTUAL TABLE`: its name, its declaration, and whether it has `IF NOT EXISTS`.
pub(crate) fn parse_create(tokens: &Tokens<'_>, line: usize) -> Result<(String, FullText, bool), Failure> {
    check_syntax(tokens.source, line)?;
    let if_not_exists = tokens.kind(3) == TK_IF;
    let first = if if_not_exists { 6 } else { 3 };
    let name = tokens.qualified_end(first);
    if !is_fts5(tokens.source) {
        let instead = if tokens.is_any(name + 2, &["fts3", "fts4"]) {
            "use FTS5 instead: USING fts5(…)"
        } else if tokens.is_any(name + 2, &["vec0", "vss0"]) {
            crate::vector::functions::HINT
        } else {
            "FTS5 is the only module"
        };
        return Err(refused(
            format!("ddb has no virtual tables of module {}", excerpt(&tokens.name(name + 2), 80)),
            instead,
        ));
    } else if name > first && tokens.is_any(first, &["temp"]) {
        return Err(refused("ddb has no temporary FTS5 tables", "leave temp out, and drop the table afterwards"));
    } else if tokens.source.len() > MAX_BYTES {
        return Err(refused(
            format!("the declaration of an FTS5 table has at most {} KiB", MAX_BYTES >> 10),
            "declare fewer columns",
        ));
    }
    (name > first).then(|| check_schema(&tokens.name(first))).transpose()?;
    let inside = tokens.inside(name + 3).unwrap_or_default();
    let arguments = Arguments::parse(tokens, inside.clone());
    if arguments.is_on("locale") {
        return Err(refused(
            "ddb has no FTS5 tables with locale=1",
            "leave it out; the built-in tokenizers ignore locales",
        ));
    }
    let content = arguments.get("content").map(|name| normalize_name(name).into());
    Ok((
        normalize_name(&tokens.name(name)).into(),
        FullText { arguments: tokens.span(inside).into(), content, rank: None },
        if_not_exists,
    ))
}
