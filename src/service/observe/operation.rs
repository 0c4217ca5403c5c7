//! The kinds of things that clients ask for, as far as access control, the audit log and the slow log tell them apart.

use super::audit_log::AuditLevel;
use ddb_model::{Need, TableRight};

/// The right that an operation requires if logins are on. What it reads and writes is checked as well: by its view, and
/// when its write is applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Nothing: everybody may call it.
    Anybody,
    /// Any login.
    Login,
    /// At least this right on its table.
    Table(TableRight),
    /// Rights on what its arguments name.
    Named,
    /// `monitor`.
    Monitor,
    /// `backup`.
    Backup,
    /// `archive`.
    Archive,
    /// `admin`.
    Admin,
}

/// A kind of request. Each front end has its own list of them.
#[derive(Clone, Copy, Debug)]
pub struct Operation {
    /// The first part of its name in the slow log: `PUT`.
    pub verb: &'static str,
    /// The second part: `/v1/tables/{table}`.
    pub object: &'static str,
    /// The required right.
    pub access: Access,
    /// Whether it always writes.
    pub is_write: bool,
    /// Whether it checks credentials even if logins are not required.
    pub manages_logins: bool,
    /// The lowest level at which it is audited. `None` for a login, which is audited once it names a user.
    pub audit: Option<AuditLevel>,
}

impl Operation {
    /// The right that it always requires. Rights on tables are checked by the view and the write.
    pub(crate) fn need(&self) -> Option<Need<'static>> {
        match self.access {
            Access::Monitor => Some(Need::Monitor),
            Access::Backup => Some(Need::Backup),
            Access::Archive => Some(Need::Archive),
            Access::Admin => Some(Need::Admin),
            Access::Anybody | Access::Login | Access::Table(_) | Access::Named => None,
        }
    }
}

impl Operation {
    pub(crate) const SQL: Operation = Operation {
        verb: "EXECUTE",
        object: "sql",
        access: Access::Named,
        is_write: false,
        manages_logins: false,
        audit: Some(AuditLevel::All),
    };
}
