//! The PRAGMAs by which programs find out what their SQLite can do. They list what works in ddb, which differs from what
//! the library was built with.

use std::sync::Arc;

use rusqlite::Result;
use rusqlite::limits::Limit;

use super::pragma::MAINTENANCE;
use super::relation::Relation;
use super::scratch::Scratch;
use crate::functions::Functions;
use crate::limits::QueryCancellation;
use crate::remote::TABLE_FUNCTIONS;
use ddb_model::Value;

const FEATURES: [&str; 6] = [
    "DEFAULT_FOREIGN_KEYS",
    "ENABLE_FTS5",
    "ENABLE_MATH_FUNCTIONS",
    "ENABLE_UPDATE_DELETE_LIMIT",
    "OMIT_LOAD_EXTENSION",
    "THREADSAFE=1",
];

const LIMITS: [(&str, Limit); 5] = [
    ("MAX_ATTACHED", Limit::SQLITE_LIMIT_ATTACHED),
    ("MAX_COMPOUND_SELECT", Limit::SQLITE_LIMIT_COMPOUND_SELECT),
    ("MAX_LENGTH", Limit::SQLITE_LIMIT_LENGTH),
    ("MAX_LIKE_PATTERN_LENGTH", Limit::SQLITE_LIMIT_LIKE_PATTERN_LENGTH),
    ("MAX_VARIABLE_NUMBER", Limit::SQLITE_LIMIT_VARIABLE_NUMBER),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Capability {
    Collations,
    CompileOptions,
    Functions,
    Modules,
    Pragmas,
}

impl Capability {
    /// The rows of its PRAGMA.
    pub(super) fn rows(self, scratch: &Scratch, cancellation: &Arc<QueryCancellation>) -> Result<Vec<Vec<Value>>> {
        match self {
            Capability::Collations => {
                let collations = (0..).zip(["NOCASE", "BINARY"]);
                Ok(collations.map(|(position, name)| vec![Value::Int(position), Value::Text(name.into())]).collect())
            }
            Capability::CompileOptions => {
                let mut options = FEATURES.map(String::from).to_vec();
                for (name, limit) in LIMITS {
                    options.push(format!("{name}={}", scratch.0.limit(limit)?));
                }
                Ok(sorted_rows(options.iter().map(String::as_str)))
            }
            Capability::Functions => {
                Functions::new(cancellation.clone(), false).register_all(&scratch.0)?;
                scratch.rows("SELECT * FROM pragma_function_list WHERE name != ?", "load_extension")
            }
            Capability::Modules => Ok(sorted_rows(TABLE_FUNCTIONS.into_iter().chain(["fts5", crate::vector::TOP_K]))),
            Capability::Pragmas => Ok(sorted_rows(Relation::all().filter_map(Relation::pragma).chain(MAINTENANCE))),
        }
    }
}

fn sorted_rows<'a>(names: impl Iterator<Item = &'a str>) -> Vec<Vec<Value>> {
    let mut names: Vec<&str> = names.collect();
    names.sort_unstable();
    names.into_iter().map(|name| vec![Value::Text(name.into())]).collect()
}
