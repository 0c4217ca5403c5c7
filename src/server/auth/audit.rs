//! The audit log: lines with `audit` and a JSON object, without queries, bodies or values.

use serde::Serialize;

use crate::model::{Actor, check_account, excerpt, utc};
use crate::server::routes::{Access, Endpoint, Route};
use crate::world::Origin;

/// Their target in the log; they are written regardless of the log filter.
pub(crate) const TARGET: &str = "ddb::audit";

/// The longest path that is logged.
const PATH: usize = 600;

/// The requests that are logged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Audit {
    /// None.
    Off,
    /// Logins, refusals, backups, and changes of users, tables and the cluster.
    Changes,
    /// All changes.
    Writes,
    /// All requests except those of peers and probes.
    All,
}

impl Audit {
    /// All levels, in their order.
    pub(crate) const ALL: [Audit; 4] = [Audit::Off, Audit::Changes, Audit::Writes, Audit::All];

    /// The level with this name, which the configuration has checked.
    pub(crate) fn parse(name: &str) -> Audit {
        match name {
            "off" => Audit::Off,
            "writes" => Audit::Writes,
            "all" => Audit::All,
            _ => Audit::Changes,
        }
    }

    /// The lowest level that includes a request for `route` with this status.
    pub(crate) fn of(route: &Route, status: u16) -> Audit {
        if matches!(status, 401 | 403)
            || matches!(route.endpoint, Endpoint::Login | Endpoint::Logout | Endpoint::Backup)
        {
            return Audit::Changes;
        }
        let is_schema = matches!(route.access, Access::Table(crate::model::TableRight::Schema))
            || matches!(route.endpoint, Endpoint::CreateTable | Endpoint::CreateTableV0 | Endpoint::EndReplacement);
        match (route.method, is_schema || matches!(route.access, Access::Admin | Access::Login)) {
            ("GET", _) => Audit::All,
            (_, true) => Audit::Changes,
            (_, false) if route.is_write() => Audit::Writes,
            _ => Audit::All,
        }
    }
}

#[derive(Serialize)]
struct Line<'a> {
    at: String,
    node: u64,
    user: Option<&'a str>,
    via: &'a str,
    from: String,
    did: String,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    details: &'a [String],
    status: u16,
    #[serde(skip_serializing_if = "Option::is_none")]
    lacks: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    revision: Option<u64>,
}

/// The facts about an answered request.
pub(crate) struct Answered<'a> {
    pub(crate) node: u64,
    pub(crate) now_ms: u64,
    pub(crate) from: Origin,
    pub(crate) method: &'a str,
    pub(crate) path: &'a str,
    /// What it concerns besides its path.
    pub(crate) details: &'a [String],
    pub(crate) status: u16,
    /// The missing right.
    pub(crate) lacks: Option<&'a str>,
    pub(crate) revision: Option<u64>,
}

/// How the sender was authenticated: `password`, `token`, `local` or `open`.
pub(crate) fn via(actor: &Actor) -> &'static str {
    match actor {
        Actor::Anonymous => "open",
        Actor::Trusted => "local",
        Actor::Password { .. } => "password",
        Actor::Token(_) => "token",
    }
}

impl Answered<'_> {
    /// Writes the line. A name that no user can have is left out: it may be of any length, or a password.
    pub(crate) fn log(&self, user: Option<&str>, via: &str) {
        let line = Line {
            at: utc(i128::from(self.now_ms) * 1_000_000).unwrap_or_default(),
            node: self.node,
            user: user.filter(|name| check_account("user", name).is_ok()),
            via,
            from: self.from.to_string(),
            did: format!("{} {}", self.method, excerpt(self.path, PATH)),
            details: self.details,
            status: self.status,
            lacks: self.lacks,
            revision: self.revision,
        };
        if let Ok(line) = serde_json::to_string(&line) {
            tracing::info!(target: TARGET, "audit {}", ascii(&line));
        }
    }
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
