//! Parses `CREATE VIEW`. Its query stays the user's text, and is only checked for its syntax.

use sqlite3_parser::dialect::TokenType::{TK_AS, TK_EXISTS, TK_IF, TK_NOT, TK_VARIABLE};

use crate::ddl::translate_ddl::Declared;
use crate::dml::check_syntax;
use crate::errors::{bad, refused};
use crate::text::{Tokens, check_schema};
use ddb_model::{Failure, ViewDefinition, check_name, normalize_name};

/// The longest view. Each query that names one parses it.
const MAX_VIEW_BYTES: usize = 64 << 10;

/// Parses the statement that begins on this line.
pub(super) fn create_view(tokens: &Tokens<'_>, line: usize) -> Result<Declared, Failure> {
    let shift = usize::from(tokens.kind(1) == sqlite3_parser::dialect::TokenType::TK_TEMP);
    let if_not_exists = [2, 3, 4].map(|at| tokens.kind(shift + at)) == [TK_IF, TK_NOT, TK_EXISTS];
    let first = shift + if if_not_exists { 5 } else { 2 };
    let last = tokens.qualified_end(first);
    (last > first).then(|| check_schema(&tokens.name(first))).transpose()?;
    let name = normalize_name(&tokens.name(last)).into_owned();
    check_name("view", &name)?;
    if tokens.source.len() > MAX_VIEW_BYTES {
        return Err(refused("the view is longer than 64 KiB", "divide it into views that read each other"));
    }
    if tokens.indexes().any(|at| tokens.kind(at) == TK_VARIABLE) {
        return Err(refused("a view has no parameters", "write the values, or compare where you read the view"));
    }
    check_syntax(&format!("CREATE VIEW v {}", tokens.span(last + 1..tokens.len())), line)?;
    let list = tokens.inside(last + 1);
    let keyword = list.as_ref().map_or(last + 1, |list| list.end + 1);
    if tokens.kind(keyword) != TK_AS {
        return Err(bad(&format!("near \"{}\": syntax error", tokens.text(keyword))));
    }
    let columns =
        list.into_iter().flat_map(|list| tokens.items(list)).map(|item| tokens.name(item.start).into_owned()).collect();
    Ok(Declared::View {
        name,
        view: ViewDefinition { columns, select: tokens.span(keyword + 1..tokens.len()).into() },
        if_not_exists,
        is_temporary: shift > 0 || crate::ddl::names_temp_schema(tokens.source),
    })
}
