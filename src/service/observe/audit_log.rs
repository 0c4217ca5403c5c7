//! The audit log: lines with `audit` and a JSON object, without queries, bodies or values.

use std::collections::BTreeSet;

use parking_lot::{Mutex, MutexGuard};
use serde::Serialize;

use ddb_model::{Actor, SqlAction, check_account, excerpt, utc};
use ddb_world::Origin;

/// Their target in the log; they are written regardless of the log filter.
const TARGET: &str = "ddb::audit";

/// The longest object that is logged.
const MAX_OBJECT: usize = 600;

/// The most details of a request that took effect, and of one that was refused, which anybody can send.
const MAX_DETAILS: usize = 1_000;
const MAX_DETAILS_REFUSED: usize = 10;

/// The most characters of a detail.
const MAX_DETAIL: usize = 200;

/// The requests that are logged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AuditLevel {
    /// None.
    Off,
    /// Logins, refusals, backups, and changes of users, tables and the cluster.
    Changes,
    /// All changes.
    Writes,
    /// All requests except those of peers and probes.
    All,
}

impl AuditLevel {
    /// All levels, in their order.
    pub(crate) const ALL: [AuditLevel; 4] = [AuditLevel::Off, AuditLevel::Changes, AuditLevel::Writes, AuditLevel::All];

    /// The level with this name, which the configuration has checked.
    pub(crate) fn parse(name: &str) -> AuditLevel {
        match name {
            "off" => AuditLevel::Off,
            "writes" => AuditLevel::Writes,
            "all" => AuditLevel::All,
            _ => AuditLevel::Changes,
        }
    }
}

/// What only the work of an operation can tell about it.
#[derive(Default)]
pub(crate) struct AuditNotes(Mutex<Notes>);

#[derive(Default)]
pub(crate) struct Notes {
    /// The lowest level that includes it, instead of its operation's.
    pub(crate) level: Option<AuditLevel>,
    /// What it concerns, instead of what the front end knows.
    pub(crate) details: Option<Vec<String>>,
    /// The tables that a query reads.
    pub(crate) tables: Option<Vec<String>>,
    /// The user who tried to log in.
    pub(crate) login: Option<String>,
}

impl AuditNotes {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Notes> {
        self.0.lock()
    }
}

/// The details for statements: those that write, and first those that change a schema.
pub(crate) fn sql_details(mut actions: Vec<SqlAction>) -> Vec<String> {
    actions.sort_by_key(|action| matches!(action.action, "insert" | "update" | "delete"));
    let detail = |action: SqlAction| Some(format!("{} {}", action.action.replace('_', " "), action.name?));
    actions.into_iter().filter_map(detail).collect()
}

/// How the sender was authenticated: `password`, `token`, `local` or `open`.
pub(crate) fn auth_method(actor: &Actor) -> &'static str {
    match actor {
        Actor::Anonymous => "open",
        Actor::Trusted => "local",
        Actor::Password { .. } => "password",
        Actor::Token(_) => "token",
    }
}

/// The facts about a finished operation.
pub(crate) struct AuditEvent<'a> {
    pub(crate) node: u64,
    pub(crate) now_ms: u64,
    pub(crate) user: Option<&'a str>,
    pub(crate) auth_method: &'a str,
    pub(crate) origin: Origin,
    /// `None` for `default` and the cluster.
    pub(crate) database: Option<&'a str>,
    pub(crate) verb: &'a str,
    pub(crate) object: &'a str,
    /// What it concerns besides its object.
    pub(crate) details: &'a [String],
    pub(crate) status: u16,
    pub(crate) is_error: bool,
    pub(crate) missing_right: Option<&'a str>,
    pub(crate) revision: Option<u64>,
}

#[derive(Serialize)]
struct Line<'a> {
    at: String,
    node: u64,
    user: Option<&'a str>,
    via: &'a str,
    from: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    database: Option<&'a str>,
    did: String,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    details: &'a [String],
    status: u16,
    #[serde(skip_serializing_if = "Option::is_none")]
    lacks: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    revision: Option<u64>,
}

impl AuditEvent<'_> {
    /// Writes the line. A name that no user can have is left out: it may be of any length, or a password.
    pub(crate) fn log(&self) {
        let line = Line {
            at: utc(i128::from(self.now_ms) * 1_000_000).unwrap_or_default(),
            node: self.node,
            user: self.user.filter(|name| check_account("user", name).is_ok()),
            via: self.auth_method,
            from: self.origin.to_string(),
            database: self.database,
            did: format!("{} {}", self.verb, excerpt(self.object, MAX_OBJECT)),
            details: &shortened(self.details, if self.is_error { MAX_DETAILS_REFUSED } else { MAX_DETAILS }),
            status: self.status,
            lacks: self.missing_right,
            revision: self.revision,
        };
        if let Ok(line) = serde_json::to_string(&line) {
            tracing::info!(target: TARGET, "audit {}", ascii(&line));
        }
    }
}

/// At most `limit` details: each once, and of limited length.
fn shortened(all: &[String], limit: usize) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let mut distinct = all.iter().filter(|detail| seen.insert(*detail));
    let mut details: Vec<String> = distinct.by_ref().take(limit).map(|detail| excerpt(detail, MAX_DETAIL)).collect();
    details.extend(Some(distinct.count()).filter(|rest| *rest > 0).map(|rest| format!("and {rest} more")));
    details
}

/// The same JSON in printable ASCII. The logger would escape some other characters, in a way that JSON does not allow.
fn ascii(json: &str) -> String {
    let escaped = |unit: u16| match u8::try_from(unit) {
        Ok(byte @ b' '..=b'~') => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    };
    json.encode_utf16().map(escaped).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_ascii_and_keeps_its_values() {
        let text = "x\u{7f}\u{9b}\u{202e}\u{1f600}\n";
        let line = ascii(&serde_json::to_string(text).unwrap());
        assert!(line.bytes().all(|byte| byte.is_ascii_graphic()), "{line}");
        assert_eq!(serde_json::from_str::<String>(&line).unwrap(), text);
    }
}
