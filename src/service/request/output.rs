//! What sessions return besides the types of `model` and `protocol`: encoded rows, and the revision of a result.

use bytes::Bytes;
use futures::stream::BoxStream;

use ddb_model::Failure;

/// The size of a chunk of a stream.
pub(crate) const CHUNK_BYTES: usize = 64 << 10;

/// Chunks that are made as fast as they are taken. After an error the data is incomplete.
pub type ByteStream = BoxStream<'static, Result<Bytes, Failure>>;

/// Encoded rows.
pub enum Payload {
    /// All of them, because they fit into one chunk.
    Complete(Bytes),
    /// The answer is sent in chunks.
    Stream(ByteStream),
}

/// A result, and the revision at which it was read or written.
pub struct Revisioned<T> {
    /// The result of the read.
    pub value: T,
    /// The revision of the view that it read.
    pub revision: u64,
}
