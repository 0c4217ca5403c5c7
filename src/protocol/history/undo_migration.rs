//! The JSON of an undo that may revert a migration. It extends `Undo` and `UndoAnswer`, which are released as they are.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::history::{Undo, UndoAnswer};
use crate::json::read_object;
use ddb_model::{Code, Failure};

/// The fields of a request about migrations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MigrationOptions {
    /// Whether the sender knows that an undo can change schemas.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub schema: bool,
    /// Whether to answer with the script, and change nothing.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub sql: bool,
    /// Whether later data in new columns and tables may be lost.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub discard_new: bool,
    /// Whether all writes of a range are one migration.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub migration: bool,
}

impl MigrationOptions {
    const FIELDS: [&str; 4] = ["schema", "sql", "discard_new", "migration"];

    /// Whether the request makes sense only for a migration.
    pub fn needs_migration(self) -> bool {
        self.sql || self.discard_new || self.migration
    }
}

/// The body of `POST /v1/undo`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct UndoRequest {
    /// What to revert.
    #[serde(flatten)]
    pub undo: Undo,
    /// What may happen to schemas.
    #[serde(flatten)]
    pub options: MigrationOptions,
}

impl UndoRequest {
    /// Parses the body of a request.
    ///
    /// # Errors
    /// Those of `Undo::parse`; `bad_request` for options that do not go together.
    pub fn parse(body: &[u8]) -> Result<UndoRequest, Failure> {
        let (options, mut fields): (MigrationOptions, Map<String, Value>) = (read_object(body)?, read_object(body)?);
        let count = fields.len();
        fields.retain(|name, _| !MigrationOptions::FIELDS.contains(&name.as_str()));
        let undo = if fields.len() == count {
            Undo::parse(body)
        } else {
            Undo::parse(Value::Object(fields).to_string().as_bytes())
        }?;
        let message = match options.needs_migration() {
            true if undo.table.is_some() || undo.by.is_some() => {
                "a migration is reverted whole: --sql, --discard-new and --migration do not go with --table or --by"
            }
            true if !options.schema && !options.sql => "\"discard_new\" and \"migration\" need \"schema\": true",
            true if undo.from.is_some() && !options.migration => "a range is only one migration with --migration",
            _ => return Ok(UndoRequest { undo, options }),
        };
        Err(Failure::new(Code::BadRequest, message))
    }
}

/// What the undo of a migration does to a table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevertedTable {
    /// Whether all its rows are copied into a new table.
    pub copied: bool,
    /// The rows that get earlier values back.
    pub changed: u64,
    /// The rows that are deleted.
    pub deleted: u64,
    /// The rows that come back.
    pub restored: u64,
    /// The later rows that get the default of a column that comes back.
    pub defaulted: u64,
}

/// The answer to an undo.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoReport {
    /// For a migration, the lines of its preview name the changes of schemas, and then those of each table.
    #[serde(flatten)]
    pub answer: UndoAnswer,
    /// The number of changes to schemas, if it reverts a migration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schema_changes: Option<u64>,
    /// For the dry run of a migration, by the names of tables.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub reverted_tables: BTreeMap<String, RevertedTable>,
    /// The script, if that was asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sql: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_of_migrations_need_a_whole_migration() {
        let request = UndoRequest::parse(br#"{"from":4,"to":6,"schema":true,"migration":true}"#).unwrap();
        assert_eq!((request.undo.to, request.options.migration), (Some(6), true));
        assert_eq!(UndoRequest::parse(&serde_json::to_vec(&request).unwrap()), Ok(request));
        for (body, code) in [
            (r#"{"revision":4,"sql":true,"table":"t"}"#, Code::BadRequest),
            (r#"{"revision":4,"discard_new":true}"#, Code::BadRequest),
            (r#"{"from":4,"to":6,"sql":true}"#, Code::BadRequest),
            (r#"{"revision":4,"schema":1}"#, Code::BadJson),
            (r#"{"revision":4,"schema":true,"shema":true}"#, Code::BadJson),
        ] {
            assert_eq!(UndoRequest::parse(body.as_bytes()).unwrap_err().code, code, "{body}");
        }
    }
}
