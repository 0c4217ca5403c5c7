//! A file that a client sends, as it arrives.

use std::time::Duration;

use bytes::Bytes;
use futures::Stream;

use ddb_model::{Code, Detail, Failure};

/// The chunks of a file.
pub type Upload<'a> = dyn Stream<Item = Result<Bytes, Disconnected>> + Send + Unpin + 'a;

/// The rest of a file will not arrive.
pub struct Disconnected;

/// The limits of an upload.
#[derive(Clone, Copy)]
pub struct UploadLimits {
    /// The most bytes of a row.
    pub row_bytes: usize,
    /// How long the next chunk may take.
    pub idle_timeout: Duration,
}

pub(super) fn truncated() -> Failure {
    Failure::new(Code::BadRequest, "the body ended early").with_detail(Detail::TruncatedUpload)
}

pub(super) fn stalled() -> Failure {
    Failure::new(Code::Timeout, "the body did not arrive in time")
}
