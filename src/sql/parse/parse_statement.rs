//! Tells what kind of statement some tokens are, and has it parsed.

use sqlite3_parser::dialect::TokenType::*;

use super::clauses::Statement;
use super::parse_write::parse_write;
use super::{parse_ddl, parse_view};
use crate::catalog::{Pragma, Setting, TableSetting};
use crate::ddl::translate_ddl;
use crate::dml::check_syntax;
use crate::errors::{bad, refused};
use crate::query::KeyCheck;
use crate::text::Tokens;
use ddb_model::{Failure, HeaderField, TableKind};

/// Parses the statement that begins on this line.
///
/// # Errors
/// `bad_sql`: the statement is invalid, or ddb does not support it.
pub(crate) fn cut(tokens: &Tokens<'_>, line: usize) -> Result<Statement, Failure> {
    match [0, 1, 2].map(|at| tokens.kind(at)) {
        [TK_SELECT | TK_VALUES | TK_EXPLAIN, ..] => Ok(Statement::Read(tokens.source.into())),
        [TK_ID, TK_TRANSACTION, TK_EOF] if tokens.is_any(0, &["start"]) => Ok(Statement::Begin),
        [TK_ANALYZE, ..] => Ok(Statement::Statistics),
        [TK_VACUUM | TK_REINDEX, ..] if !tokens.indexes().any(|at| tokens.kind(at) == TK_INTO) => {
            check_syntax(tokens.source, line).map(|()| Statement::Statistics)
        }
        [TK_INSERT, TK_INTO, _] if super::parse_ddl::is_statistics(&tokens.name(2)) => Ok(Statement::Statistics),
        [TK_SET, ..] if tokens.is_any(1, &["foreign_keys"]) => {
            Ok(Statement::Set(Setting::ForeignKeys, Setting::ForeignKeys.parse(tokens.text(tokens.len().min(4) - 1))?))
        }
        [TK_CREATE, TK_VIRTUAL, _] => {
            Ok(Statement::declaring(translate_ddl::full_text_table(tokens, line)?, tokens.source, TableKind::Ddb))
        }
        [TK_CREATE, TK_TEMP, TK_TRIGGER] => {
            Err(refused("ddb has no temporary triggers", "leave TEMP out, and drop it afterwards"))
        }
        [TK_CREATE, TK_TRIGGER, _] => {
            Ok(Statement::declaring(crate::trigger::parse_create(tokens)?, tokens.source, TableKind::Ddb))
        }
        [TK_CREATE, ..] if let Some(table) = crate::ddl::parse(tokens, line)? => {
            Ok(Statement::declaring(translate_ddl::Declared::Table(table), tokens.source, TableKind::Ddb))
        }
        [TK_CREATE, TK_VIEW, _] | [TK_CREATE, TK_TEMP, TK_VIEW] => {
            Ok(Statement::declaring(parse_view::create_view(tokens, line)?, tokens.source, TableKind::Ddb))
        }
        [TK_PRAGMA, ..] if let Some(statement) = pragma(tokens.source)? => Ok(statement),
        [TK_PRAGMA, ..] if let Some(check) = KeyCheck::parse(tokens) => Ok(Statement::CheckKeys(check)),
        [TK_WITH | TK_INSERT | TK_REPLACE | TK_UPDATE | TK_DELETE, ..] => parse_write(tokens, line),
        _ => parse_ddl::parse(tokens, line, TableKind::Ddb)
            .or_else(|_| parse_ddl::parse(tokens, line, TableKind::Legacy))
            .or_else(|_| parse_ddl::parse(tokens, line, TableKind::Exact)),
    }
}

/// A PRAGMA that ddb has, other than `foreign_key_check`.
fn pragma(text: &str) -> Result<Option<Statement>, Failure> {
    let Some(pragma) = Pragma::parse(text) else { return Ok(None) };
    Ok(Some(match (pragma.name.as_str(), &pragma.value) {
        _ if pragma.is_query() => Statement::Read(text.into()),
        _ if pragma.has_no_effect() => Statement::Statistics,
        (name, Some(word)) if let Some(setting) = Setting::named(name) => Statement::Set(setting, setting.parse(word)?),
        (name, Some(word)) if let Some(field) = HeaderField::named(name).filter(|_| pragma.is_of_main()) => {
            let value = word.parse().map_err(|_| bad(&format!("{name} is an integer of 32 bits")))?;
            Statement::declaring(translate_ddl::Declared::Header(field, value), text, TableKind::Ddb)
        }
        _ if let Some(setting) = TableSetting::parse(&pragma)? => {
            Statement::declaring(translate_ddl::Declared::TableSetting(setting), text, TableKind::Ddb)
        }
        _ => return Ok(None),
    }))
}
