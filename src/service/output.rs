//! What sessions return besides the types of `model` and `protocol`: encoded rows, and the revision of a result.

use bytes::Bytes;
use futures::stream::BoxStream;

use crate::model::Failure;

/// The size of a chunk of a stream.
pub(super) const CHUNK_BYTES: usize = 64 << 10;

/// Chunks that are made as fast as they are taken. After an error the data is incomplete.
pub(crate) type ByteStream = BoxStream<'static, Result<Bytes, Failure>>;

/// Encoded rows.
pub(crate) enum Payload {
    /// All of them, because they fit into one chunk.
    Complete(Bytes),
    Stream(ByteStream),
}

/// A result, and the revision at which it was read or written.
pub(crate) struct Revisioned<T> {
    pub(crate) value: T,
    pub(crate) revision: u64,
}
