//! The JSON of the history: commands, versions of a row, limits, and undo.

use serde::{Deserialize, Serialize};

use crate::json::read_object;
use crate::rows::{Answered, Columns};
use ddb_model::{Code, Failure, HistoryLimits, Value, span_ms, utc_ms};

/// One command that changed a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Command {
    /// The revision of its first write.
    pub revision: u64,
    /// When it began, a timestamp in UTC.
    pub time: String,
    /// The user who ran it, if logins are used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// `insert`, `update`, `delete`, `change` for several of these, or the change of the table itself.
    pub op: String,
    /// How many rows it changed.
    pub rows: u64,
    /// The tables that it changed, in the list of all commands.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tables: Vec<String>,
}

/// The commands that changed a table, newest first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandList {
    /// The commands.
    pub commands: Vec<Command>,
    /// The cursor for older commands; `None` after the last page.
    pub cursor: Option<String>,
    /// Whether the history also covers all older commands.
    pub complete: bool,
    /// The revision that the list reflects.
    pub revision: u64,
}

/// A row as written by a revision.
#[derive(Clone, Debug, PartialEq)]
pub struct RowVersion {
    /// The revision.
    pub revision: u64,
    /// When it was written, a timestamp in UTC.
    pub time: String,
    /// `insert`, `update` or `delete`.
    pub op: String,
    /// The columns; `None` if it was deleted.
    pub data: Option<Vec<(String, Value)>>,
}

/// The versions of a row, newest first.
#[derive(Clone, Debug, PartialEq)]
pub struct VersionList {
    /// The versions.
    pub versions: Vec<RowVersion>,
    /// The cursor for older versions; `None` after the last page.
    pub cursor: Option<String>,
    /// Whether the history also covers all older versions.
    pub complete: bool,
}

/// Decodes the answer with the versions of a row.
///
/// # Errors
/// `internal`: the answer is not valid in this protocol.
pub fn decode_versions(body: &[u8]) -> Result<VersionList, Failure> {
    #[derive(Deserialize)]
    struct List {
        versions: Vec<One>,
        cursor: Option<String>,
        complete: bool,
    }
    #[derive(Deserialize)]
    struct One {
        revision: u64,
        time: String,
        op: String,
        data: Option<Columns<Answered>>,
    }
    let List { versions, cursor, complete } = crate::decode(body)?;
    let versions = versions.into_iter().map(|One { revision, time, op, data }| {
        let data = data.map(|data| data.0.into_iter().map(|(name, value)| (name, value.0)).collect());
        RowVersion { revision, time, op, data }
    });
    Ok(VersionList { versions: versions.collect(), cursor, complete })
}

/// The limits and the extent of the history, and a moment of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryInfo {
    /// How long changes are kept: `168h`.
    pub keep: String,
    /// How many MiB of changes are kept at most.
    pub max_mb: u64,
    /// All changes after this revision are available.
    pub oldest: u64,
    /// The time of the first available change, if there is one.
    pub since: Option<String>,
    /// The size of the history in bytes.
    pub bytes: u64,
    /// The revision of the requested moment, or the current one.
    pub revision: u64,
    /// When that revision was written, if the history has it.
    pub time: Option<String>,
    /// The time of the last change up to that revision, if it is known. It differs in another history.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<String>,
}

impl HistoryInfo {
    /// The limits and extent of a history; times are in milliseconds since 1970.
    pub fn new(limits: HistoryLimits, oldest: u64, since_ms: Option<u64>, bytes: u64) -> HistoryInfo {
        let (keep, max_mb) = (span_text(limits.keep_ms), limits.max_bytes >> 20);
        let since = since_ms.map(utc_ms);
        HistoryInfo { keep, max_mb, oldest, since, bytes, revision: oldest, time: None, identity: None }
    }

    /// The same, for a moment.
    #[must_use]
    pub fn at(self, revision: u64, at_ms: Option<u64>) -> HistoryInfo {
        HistoryInfo { revision, time: at_ms.map(utc_ms), ..self }
    }
}

/// A duration in the largest unit up to hours that expresses it as a whole number.
pub fn span_text(ms: u64) -> String {
    let units = [("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)];
    let (unit, length) = units.into_iter().find(|(_, length)| ms.is_multiple_of(*length)).unwrap_or(("ms", 1));
    format!("{}{unit}", ms / length)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Limits {
    keep: Option<String>,
    max_mb: Option<u64>,
}

/// Parses `{"keep":"168h","max_mb":1024}`; a missing field keeps its value from `now`.
///
/// # Errors
/// `bad_json`, or `bad_request` for an invalid limit.
pub fn parse_history_limits(body: &[u8], now: HistoryLimits) -> Result<HistoryLimits, Failure> {
    let Limits { keep, max_mb } = read_object(body)?;
    let bad = |message: &str| Failure::new(Code::BadRequest, message.to_string());
    let keep_ms = match keep {
        Some(keep) => span_ms(&keep).ok_or_else(|| bad("\"keep\" is not a duration").hint("write it as 168h or 7d"))?,
        None => now.keep_ms,
    };
    let max_bytes = match max_mb {
        Some(0) => return Err(bad("\"max_mb\" must be at least 1")),
        Some(mb) => mb.saturating_mul(1 << 20),
        None => now.max_bytes,
    };
    Ok(HistoryLimits { keep_ms, max_bytes })
}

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
}

impl Undo {
    /// Parses the body of a request.
    ///
    /// # Errors
    /// `bad_json`, or `bad_request` if it does not say what to revert.
    pub fn parse(body: &[u8]) -> Result<Undo, Failure> {
        let undo: Undo = read_object(body)?;
        let bad = |message: &str| Err(Failure::new(Code::BadRequest, message.to_string()));
        match (undo.revision, undo.from, undo.to) {
            (Some(_), None, None) => {}
            (None, Some(from), Some(to)) if 0 < from && from <= to => {}
            _ => return bad("give \"revision\", or \"from\" and a \"to\" that is not smaller"),
        }
        match undo.on_conflict.as_deref() {
            None | Some("error" | "skip" | "update" | "update,skip") => Ok(undo),
            Some(_) => bad("\"on_conflict\" must be \"error\", \"skip\", \"update\" or \"update,skip\""),
        }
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
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Undone {
    /// The number of reverted rows.
    pub rows: u64,
    /// The number of transactions.
    pub transactions: u64,
    /// The revision of the last transaction, or the current one if there was none.
    pub revision: u64,
}

/// The answer to an undo.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoAnswer {
    /// What it has done.
    #[serde(flatten)]
    pub done: Undone,
    /// The dropped or replaced tables that it has brought back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tables: Vec<String>,
    /// What a dry run would revert.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preview: Option<UndoPreview>,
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
    pub tables: std::collections::BTreeMap<String, u64>,
    /// What would happen to the first rows, as lines for people.
    pub rows: Vec<String>,
}

/// The answer to the drop of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DroppedTable {
    /// The table's name.
    pub table: String,
    /// The revision of the drop.
    pub revision: u64,
    /// Whether an undo of that revision can bring it back.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub undoable: bool,
}

/// The answer to `GET /v1/history`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryAnswer {
    /// The limits and the extent.
    #[serde(flatten)]
    pub info: HistoryInfo,
    /// Whether dropped and replaced tables are retained, unless they are hashed.
    pub retains_tables: bool,
    /// The cluster's time in milliseconds since 1970, if it has shards. A time then has another revision in each shard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sharded_now_ms: Option<u64>,
}

/// How far a long undo has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoProgress {
    /// The number of rows reverted so far.
    pub reverted: u64,
    /// The number of all rows; `None` while they are checked.
    pub total: Option<u64>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_and_what_to_take_back_are_read() {
        let now = HistoryLimits::default();
        let limits = parse_history_limits(br#"{"keep":"24h"}"#, now).unwrap();
        assert_eq!(limits, HistoryLimits { keep_ms: 86_400_000, ..now });
        assert_eq!(parse_history_limits(br#"{"max_mb":2}"#, now).unwrap().max_bytes, 2 << 20);
        assert_eq!([604_800_000, 5_400_000, 1_500].map(span_text), ["168h", "90m", "1500ms"]);
        for bad in [r#"{"max_mb":0}"#, r#"{"keep":"long"}"#, r#"{"kept":"1h"}"#] {
            assert!(parse_history_limits(bad.as_bytes(), now).is_err(), "{bad}");
        }
        assert_eq!(Undo::parse(br#"{"revision":4}"#).unwrap().revision, Some(4));
        for bad in ["{}", r#"{"from":4}"#, r#"{"from":4,"to":3}"#, r#"{"revision":4,"on_conflict":"x"}"#] {
            assert!(Undo::parse(bad.as_bytes()).is_err(), "{bad}");
        }
    }
}
