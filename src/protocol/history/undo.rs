//! The JSON of an undo: its request, its progress and its answer.

use std::collections::BTreeMap;
use std::ops::Not;

use serde::{Deserialize, Serialize};

use crate::json::read_object;
use ddb_model::{Code, Failure};

/// What to revert.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Undo {
    /// The whole command that wrote this revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<u64>,
    /// The first revision to revert.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<u64>,
    /// The last revision to revert.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<u64>,
    /// Only changes of this table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub table: Option<String>,
    /// Only changes by this user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// For rows that have changed since: `error`, `skip` to leave them as they are, `update` to revert only the changed
    /// columns, or `update,skip`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_conflict: Option<String>,
    /// Whether to change nothing and only count.
    #[serde(default)]
    pub dry_run: bool,
    /// Whether the sender knows that an undo can change schemas.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub schema: bool,
    /// Whether to answer with the script of a migration, and change nothing.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub sql: bool,
    /// Whether later data in new columns and tables may be lost.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub discard_new: bool,
    /// Whether all writes of a range are one migration.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub migration: bool,
}

impl Undo {
    /// Parses the body of a request.
    ///
    /// # Errors
    /// `bad_json`, or `bad_request` if it does not say what to revert, or has options that do not go together.
    pub fn parse(body: &[u8]) -> Result<Undo, Failure> {
        let undo: Undo = read_object(body)?;
        let bad = |message: &str| Err(Failure::new(Code::BadRequest, message.to_string()));
        match (undo.revision, undo.from, undo.to) {
            (Some(_), None, None) => {}
            (None, Some(from), Some(to)) if 0 < from && from <= to => {}
            _ => return bad("give \"revision\", or \"from\" and a \"to\" that is not smaller"),
        }
        if !matches!(undo.on_conflict.as_deref(), None | Some("error" | "skip" | "update" | "update,skip")) {
            return bad("\"on_conflict\" must be \"error\", \"skip\", \"update\" or \"update,skip\"");
        }
        if !undo.needs_migration() {
            Ok(undo)
        } else if undo.table.is_some() || undo.by.is_some() {
            bad("a migration is reverted whole: --sql, --discard-new and --migration do not go with --table or --by")
        } else if !undo.schema && !undo.sql {
            bad("\"discard_new\" and \"migration\" need \"schema\": true")
        } else if undo.from.is_some() && !undo.migration {
            bad("a range is only one migration with --migration")
        } else {
            Ok(undo)
        }
    }

    /// Whether the request makes sense only for a migration.
    pub fn needs_migration(&self) -> bool {
        self.sql || self.discard_new || self.migration
    }

    /// Whether rows with a conflict are left as they are.
    pub fn skips_conflicts(&self) -> bool {
        matches!(self.on_conflict.as_deref(), Some("skip" | "update,skip"))
    }

    /// Whether only the changed columns of updated rows are reverted.
    pub fn merges_columns(&self) -> bool {
        matches!(self.on_conflict.as_deref(), Some("update" | "update,skip"))
    }
}

/// The result of an undo.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Undone {
    /// The number of reverted rows.
    pub rows: u64,
    /// The number of transactions.
    pub transactions: u64,
    /// The revision of the last transaction, or the current one if there was none.
    pub revision: u64,
    /// The dropped or replaced tables that it has brought back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tables: Vec<String>,
    /// What a dry run would revert. For a migration, its lines name the changes of schemas, and then those of each table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preview: Option<UndoPreview>,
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

/// The changes that an undo would revert.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoPreview {
    /// When the first one was written, a timestamp in UTC.
    pub time: String,
    /// Its user, if logins are used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// The number of rows by table.
    pub tables: BTreeMap<String, u64>,
    /// What would happen to the first rows, as lines for people.
    pub rows: Vec<String>,
}

/// How far a long undo has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoProgress {
    /// The number of rows reverted so far.
    pub reverted: u64,
    /// The number of all rows; `None` while they are checked.
    pub total: Option<u64>,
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_names_a_revision_or_a_range() {
        assert_eq!(Undo::parse(br#"{"revision":4}"#).unwrap().revision, Some(4));
        for bad in ["{}", r#"{"from":4}"#, r#"{"from":4,"to":3}"#, r#"{"revision":4,"on_conflict":"x"}"#] {
            assert!(Undo::parse(bad.as_bytes()).is_err(), "{bad}");
        }
    }

    #[test]
    fn options_of_migrations_need_a_whole_migration() {
        let request = Undo::parse(br#"{"from":4,"to":6,"schema":true,"migration":true}"#).unwrap();
        assert_eq!((request.to, request.migration), (Some(6), true));
        assert_eq!(Undo::parse(&serde_json::to_vec(&request).unwrap()), Ok(request));
        for (body, code) in [
            (r#"{"revision":4,"sql":true,"table":"t"}"#, Code::BadRequest),
            (r#"{"revision":4,"discard_new":true}"#, Code::BadRequest),
            (r#"{"from":4,"to":6,"sql":true}"#, Code::BadRequest),
            (r#"{"revision":4,"schema":1}"#, Code::BadJson),
            (r#"{"revision":4,"schema":true,"shema":true}"#, Code::BadJson),
        ] {
            assert_eq!(Undo::parse(body.as_bytes()).unwrap_err().code, code, "{body}");
        }
    }
}
