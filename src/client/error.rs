//! The errors of a call.

use super::Endpoint;
use ddb_model::{Code, Failure};

/// An endpoint that was tried without success, with the reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedAttempt {
    /// The endpoint.
    pub endpoint: Endpoint,
    /// The reason, in a few words.
    pub reason: String,
}

/// Why a call failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClientError {
    /// No endpoint could be reached, so nothing was sent.
    #[error("no endpoint could be reached; nothing was sent")]
    Unreachable(Vec<FailedAttempt>),
    /// A node refused the request, or its outcome is unknown.
    #[error("{failure}")]
    Failed {
        /// The error, with the outcome of the write.
        failure: Failure,
        /// Whether the request was a write.
        write: bool,
        /// The endpoints that were tried before without success.
        tried: Vec<FailedAttempt>,
    },
}

/// An error found before anything was sent.
impl From<Failure> for ClientError {
    fn from(failure: Failure) -> ClientError {
        ClientError::Failed { failure, write: false, tried: Vec::new() }
    }
}

/// The refusal of a change by the client of a read-only context.
pub fn read_only_failure(context: &str) -> Failure {
    Failure::new(Code::Forbidden, format!("context \"{context}\" is read-only; nothing was changed"))
        .hint("name the cluster with another context, or with -e")
}

impl ClientError {
    /// The failure, unless nothing was sent.
    pub fn failure(&self) -> Option<&Failure> {
        match self {
            ClientError::Unreachable(_) => None,
            ClientError::Failed { failure, .. } => Some(failure),
        }
    }

    /// Whether it is a failure with this code.
    pub fn has_code(&self, code: Code) -> bool {
        self.failure().is_some_and(|failure| failure.code == code)
    }

    /// The endpoints that were tried without success.
    pub fn tried(&self) -> &[FailedAttempt] {
        match self {
            ClientError::Unreachable(tried) | ClientError::Failed { tried, .. } => tried,
        }
    }
}
