//! A file that a client sends, as it arrives.

use std::time::Duration;

use bytes::Bytes;
use futures::Stream;

use crate::model::{Code, Detail, Failure};

/// The chunks of a file.
pub(crate) type Upload<'a> = dyn Stream<Item = Result<Bytes, Disconnected>> + Send + Unpin + 'a;

/// The rest of a file will not arrive.
pub(crate) struct Disconnected;

#[derive(Clone, Copy)]
pub(crate) struct UploadLimits {
    /// The most bytes of a row.
    pub(crate) row_bytes: usize,
    /// How long the next chunk may take.
    pub(crate) idle_timeout: Duration,
}

pub(super) fn truncated() -> Failure {
    Failure::new(Code::BadRequest, "the body ended early").with_detail(Detail::TruncatedUpload)
}

pub(super) fn stalled() -> Failure {
    Failure::new(Code::Timeout, "the body did not arrive in time")
}
