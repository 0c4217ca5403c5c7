//! The error for SQL that ddb does not support.

use super::error::bad_sql;
use ddb_model::{Failure, SqlErrorKind};

/// The error for a statement; `instead` is the hint, which names an alternative.
pub(crate) fn refused(what: impl std::fmt::Display, instead: &str) -> Failure {
    refused_as(SqlErrorKind::Unsupported, what, instead)
}

/// The same for a statement that is wrong in another way.
pub(crate) fn refused_as(kind: SqlErrorKind, what: impl std::fmt::Display, instead: &str) -> Failure {
    bad_sql(kind, format!("{what}; nothing was written")).hint(instead)
}
