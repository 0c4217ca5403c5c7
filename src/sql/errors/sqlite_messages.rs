//! Words errors as SQLite does, because drivers and ORMs parse them. ddb's own message becomes the hint.

use super::error::mistake;
use crate::text::{Tokens, lex, unquote};
use ddb_model::{Code, Detail, Failure, Reason, Table};
use ddb_store::View;
use sqlite3_parser::dialect::TokenType::{TK_CHECK, TK_DOT, TK_EQ, TK_LP, TK_NE, TK_RP};

/// The same error with SQLite's message. `view` has the schemas that some messages need. Repeating it changes nothing.
pub fn in_sqlite_words(failure: Failure, view: Option<&View>) -> Failure {
    let translated = match failure.detail() {
        Some(Detail::Refusal(reason)) => of_refusal(failure.code, reason, view),
        _ => None,
    };
    match translated {
        Some((code, message)) => {
            let hint =
                [Some(failure.cause()), failure.hint.as_deref()].into_iter().flatten().collect::<Vec<_>>().join("; ");
            Failure { code, message, hint: Some(hint), detail: None, position: None, ..failure }
        }
        None if matches!(failure.code, Code::BadSql | Code::UnknownColumn) => {
            let reason = mistake(&failure);
            let place = failure.position().line.and_then(|line| reason.rfind(&format!(" at line {line}")));
            let message = reason[..place.unwrap_or(reason.len())].trim_end_matches(" in the statement").into();
            Failure { message, position: None, ..failure }
        }
        None => failure,
    }
}

fn of_refusal(code: Code, reason: &Reason, view: Option<&View>) -> Option<(Code, String)> {
    let schema = |name: &str| view?.named_ignoring_case(name).into_iter().find(|table| table.name == name);
    let message = match reason {
        Reason::TableNotFound { table } | Reason::TableNotFoundNear { table, .. } => format!("no such table: {table}"),
        Reason::ViewNotFound { view } => format!("no such view: {view}"),
        Reason::IndexNotFound { index, .. } | Reason::IndexNotFoundNear { index, .. } => {
            format!("no such index: {index}")
        }
        Reason::UnknownColumn { column, .. } | Reason::UnknownColumnNear { column, .. } => {
            format!("no such column: {column}")
        }
        Reason::TableExists { table } => format!("table {table} already exists"),
        Reason::IndexExists { index, .. } => format!("index {index} already exists"),
        Reason::ColumnExists { column, .. } => format!("duplicate column name: {column}"),
        Reason::NullValue { table, column } | Reason::RowHasNull { table, column, .. } => {
            format!("NOT NULL constraint failed: {table}.{column}")
        }
        Reason::NoParent { .. } | Reason::StillReferenced { .. } => "FOREIGN KEY constraint failed".into(),
        Reason::RowExists { table, .. } => {
            let schema = schema(table);
            let name = schema
                .as_deref()
                .map_or("id", |table| if table.is_exact() && table.hides_ids() { "rowid" } else { table.id_name() });
            format!("UNIQUE constraint failed: {table}.{name}")
        }
        Reason::RowIdNotInteger { table, .. } if schema(table).is_some_and(|table| table.is_exact()) => {
            "datatype mismatch".into()
        }
        Reason::NotUnique { table, index, columns, .. } => {
            let schema = schema(table);
            let is_primary = schema.as_deref().and_then(Table::primary_key).is_some_and(|key| key.name == *index);
            let code = if is_primary { Code::RowExists } else { code };
            return Some((code, not_unique(table, schema.as_deref(), index, columns.to_string().split(", "))));
        }
        Reason::CheckFailed { table, constraint, .. } => {
            let readable = schema(table).filter(|_| view.is_some_and(|view| view.may_see(table)));
            let expression = readable.and_then(|table| unnamed_check(&table, constraint));
            format!("CHECK constraint failed: {}", expression.as_ref().unwrap_or(constraint))
        }
        // For libSQL, a vector index is no constraint.
        Reason::NotAVector { cause, .. } => return Some((Code::BadRequest, cause.clone())),
        Reason::WrongDimensions { found, expected, .. } => {
            let message = format!("vector index(insert): dimensions are different: {found} != {expected}");
            return Some((Code::BadRequest, message));
        }
        _ => return None,
    };
    Some((code, message))
}

/// The message for an index with these terms.
pub(crate) fn not_unique<'t>(
    name: &str,
    table: Option<&Table>,
    index: &str,
    terms: impl Iterator<Item = &'t str>,
) -> String {
    let column = |term: &str| {
        let column = term.split(" COLLATE ").next().unwrap_or(term);
        table.is_none_or(|table| table.column(column).is_ok()).then(|| format!("{name}.{column}"))
    };
    let columns = terms.map(column).collect::<Option<Vec<_>>>().filter(|columns| !columns.is_empty());
    format!(
        "UNIQUE constraint failed: {}",
        columns.map_or_else(|| format!("index '{index}'"), |columns| columns.join(", "))
    )
}

/// The expression of a check that has a generated name.
fn unnamed_check(table: &Table, name: &str) -> Option<String> {
    let stem = name.trim_end_matches(|last: char| last.is_ascii_digit()).strip_suffix("_check")?;
    let check = table.checks().find(|check| check.name == name)?;
    let is_column = |rest: &str| rest.strip_prefix('_').is_some_and(|column| table.column(column).is_ok());
    // It keeps the names that its table and column had before a rename.
    let is_undeclared = |text: &str| !lex(text).any(|(range, _)| unquote(&text[range]) == name);
    (stem.strip_prefix(&table.name).is_some_and(|rest| rest.is_empty() || is_column(rest))
        || table.source_sql().is_some_and(is_undeclared))
    .then(|| as_written(table, check.expression.to_sql(table)))
}

/// The user's text of the check that ddb prints so, if the table has it.
fn as_written(table: &Table, printed: String) -> String {
    let words = |text: &str| -> Vec<_> {
        let mut words = Vec::new();
        for (range, kind) in lex(text) {
            match kind.ok() {
                Some(TK_LP | TK_RP) => {}
                Some(TK_DOT) => drop(words.pop()),
                kind @ Some(TK_EQ | TK_NE) => words.push((kind, String::new())),
                _ => words.push((None, unquote(&text[range]).to_ascii_lowercase())),
            }
        }
        words
    };
    let Ok(tokens) = Tokens::new(table.source_sql().unwrap_or_default(), &Default::default()) else { return printed };
    let (checks, wanted) = (tokens.indexes().filter(|at| tokens.kind(*at) == TK_CHECK), words(&printed));
    let found = checks.filter_map(|at| tokens.inside(at + 1)).find(|range| words(tokens.span(range.clone())) == wanted);
    // SQLite takes one that begins with a quote for a name.
    found.map_or(printed, |range| {
        if tokens.name(range.start) == tokens.text(range.start) {
            tokens.span(range).into()
        } else {
            tokens.name(range.start).into()
        }
    })
}
