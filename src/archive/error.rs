//! The errors of archives.

use ddb_client::ClientError;
use ddb_store::StoreError;

/// Why an archive cannot be written or read.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    /// The destination or the options cannot be used; with a hint.
    #[error("{0}")]
    Unusable(String, &'static str),
    /// A request to the destination has failed.
    #[error("{0}")]
    Destination(String),
    /// The destination has no restore point.
    #[error("there is no archive in \"{0}\"")]
    NotFound(String),
    /// The cluster does not continue the archive.
    #[error("the archive has another history: {0}; nothing was written")]
    OtherHistory(String),
    /// An object does not hold what its name says.
    #[error("object {0} is damaged: {1}")]
    Damaged(String, &'static str),
    /// The moment cannot be restored; with a hint.
    #[error("{0}")]
    Unavailable(String, String),
    /// The database was missing or dropped at the moment; with a hint.
    #[error("{0}")]
    NoDatabase(String, String),
    /// The cluster has refused a request, or does not answer.
    #[error(transparent)]
    Cluster(#[from] ClientError),
    /// The temporary store fails, or cannot read the data.
    #[error("cannot replay the archive: {0}")]
    Store(#[from] StoreError),
    /// A replay does not fit under the cgroup's memory limit.
    #[error("not enough memory to replay the archive: {0}")]
    OutOfMemory(String),
    /// Any other local failure.
    #[error(transparent)]
    Io(#[from] std::io::Error),
}

impl From<tokio::task::JoinError> for ArchiveError {
    fn from(error: tokio::task::JoinError) -> ArchiveError {
        ArchiveError::Io(error.into())
    }
}

pub(crate) type Result<T> = std::result::Result<T, ArchiveError>;
