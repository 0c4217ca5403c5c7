//! The JSON of the history: commands, versions of a row, and limits.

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
#[non_exhaustive]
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
#[non_exhaustive]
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
#[non_exhaustive]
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
    /// Whether dropped and replaced tables are retained, unless they are hashed.
    pub retains_tables: bool,
    /// The cluster's time in milliseconds since 1970, if it has shards. A time then has another revision in each shard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sharded_now_ms: Option<u64>,
}

impl HistoryInfo {
    /// The limits and extent of a history; times are in milliseconds since 1970.
    pub fn new(limits: HistoryLimits, oldest: u64, since_ms: Option<u64>, bytes: u64) -> HistoryInfo {
        HistoryInfo {
            keep: span_text(limits.keep_ms),
            max_mb: limits.max_bytes >> 20,
            oldest,
            since: since_ms.map(utc_ms),
            bytes,
            revision: oldest,
            time: None,
            identity: None,
            retains_tables: true,
            sharded_now_ms: None,
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_read() {
        let now = HistoryLimits::default();
        let limits = parse_history_limits(br#"{"keep":"24h"}"#, now).unwrap();
        assert_eq!(limits, HistoryLimits { keep_ms: 86_400_000, ..now });
        assert_eq!(parse_history_limits(br#"{"max_mb":2}"#, now).unwrap().max_bytes, 2 << 20);
        assert_eq!([604_800_000, 5_400_000, 1_500].map(span_text), ["168h", "90m", "1500ms"]);
        for bad in [r#"{"max_mb":0}"#, r#"{"keep":"long"}"#, r#"{"kept":"1h"}"#] {
            assert!(parse_history_limits(bad.as_bytes(), now).is_err(), "{bad}");
        }
    }
}
