//! Names in SQL: their quotes, their case, and their schemas.

use super::lexer::unquote;
use crate::errors::refused;
use ddb_model::Failure;

/// Quotes a name for SQL.
pub(crate) fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Whether SQL takes two names for the same.
pub(crate) fn alike(one: &str, other: &str) -> bool {
    one.eq_ignore_ascii_case(other)
}

pub(crate) fn unquoted(name: &str) -> String {
    unquote(name).into_owned()
}

/// Besides `temp` there is only one schema, which has SQLite's and PostgreSQL's names.
pub(crate) fn check_schema(schema: &str) -> Result<(), Failure> {
    if ["main", "public", "temp"].iter().any(|known| known.eq_ignore_ascii_case(schema)) {
        return Ok(());
    }
    Err(refused(format!("there is no schema \"{schema}\""), "leave the schema out"))
}
