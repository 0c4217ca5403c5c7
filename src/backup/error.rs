//! Why a backup file cannot be used.

use ddb_model::{Code, Failure};
use ddb_store::StoreError;

/// Why a file is not a complete backup that this release can read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadBackup {
    /// It is not a backup.
    #[error("it is not a ddb backup: {0}")]
    Foreign(String),
    /// A newer release wrote it.
    #[error("a newer release wrote it: {0}")]
    Newer(String),
    /// There is an error after the first line.
    #[error("it is damaged at byte {at}: {what}")]
    Damaged {
        /// The offset of the part with the error.
        at: u64,
        /// The error.
        what: String,
    },
    /// The end is missing.
    #[error("it ends too early, at byte {0}: the rest is missing")]
    Short(u64),
}

impl BadBackup {
    pub(super) fn at(at: u64, error: StoreError) -> BadBackup {
        let what = match error {
            StoreError::BadSnapshot(what) | StoreError::Damaged { what, .. } | StoreError::Newer { what, .. } => what,
            other => other.to_string(),
        };
        BadBackup::Damaged { at, what }
    }

    /// What to do about it.
    pub fn hint(&self) -> &'static str {
        match self {
            BadBackup::Foreign(_) => "ddb backup FILE makes one; ddb import takes CSV and JSON Lines",
            BadBackup::Newer(_) => "restore it with that release or a later one",
            BadBackup::Damaged { .. } | BadBackup::Short(_) => "use another copy of it, or another backup",
        }
    }
}

impl From<BadBackup> for Failure {
    fn from(bad: BadBackup) -> Failure {
        let hint = bad.hint();
        Failure::new(Code::BadBackup, format!("the backup cannot be used: {bad}; nothing was restored")).hint(hint)
    }
}
