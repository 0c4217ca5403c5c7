//! The tables in which libSQL keeps the graphs of its vector indexes. Imports leave them out, as ddb needs no graph.

use std::collections::HashSet;

use rusqlite::Connection;

use crate::text::{lex, unquote};
use ddb_model::VECTOR_INDEX_MARKER;
use sqlite3_parser::dialect::TokenType::{TK_ID, TK_LP};

const METADATA: &str = "libsql_vector_meta_shadow";

/// The names that those tables would have in a database, in lower case.
pub(super) fn vector_shadows(connection: &Connection) -> rusqlite::Result<HashSet<String>> {
    let mut shadows = HashSet::from([METADATA.to_string()]);
    let mut query = connection.prepare("SELECT name, sql FROM sqlite_schema WHERE type = 'index' AND sql NOT NULL")?;
    for index in query.query_map([], |row| Ok((row.get::<_, String>(0)?, row.get::<_, String>(1)?)))? {
        let (name, sql) = index?;
        if calls_marker(&sql) {
            shadows.insert(format!("{}_shadow", name.to_ascii_lowercase()));
        }
    }
    Ok(shadows)
}

fn calls_marker(sql: &str) -> bool {
    lex(sql).zip(lex(sql).skip(1)).any(|((name, kind), (_, next))| {
        matches!((kind, next), (Ok(TK_ID), Ok(TK_LP))) && unquote(&sql[name]).eq_ignore_ascii_case(VECTOR_INDEX_MARKER)
    })
}
