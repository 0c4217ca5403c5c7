//! What a node records about requests: their kind of `operation`, their trace, the slow log and the audit log.

mod audit_log;
mod operation;
mod slow_log;
mod trace;

pub use audit_log::AuditLevel;
pub use operation::{Access, Operation};
pub use slow_log::SlowLog;

pub(crate) use audit_log::{AuditEvent, auth_method, sql_details};
pub(crate) use trace::{MisfitHint, Trace, Wait};
