//! Backups: a file with tables at one revision, which can be checked for completeness.
//!
//! The file begins with a line of JSON (`model::BackupHeader`). Blocks follow. Each has two lengths (four bytes each,
//! little-endian), uncompressed and compressed, and then the data, compressed with LZ4. It contains a frame of the
//! store (`store::View::contents`) with its own checksum. Two zero lengths end the blocks. Last comes XXH3 (128 bits,
//! little-endian) over all preceding bytes. So a file that was truncated or altered is refused, with the position of
//! the error.
//!
//! The format has a number, and editions define what frames may contain. Later releases read all earlier formats
//! (`tests/data/formats`).
//!
//! This module has no HTTP and no files. Restoring is a series of writes (`model::RestoreStep`).

mod error;
mod offline;
mod read;
#[cfg(test)]
mod tests;
mod write;

pub use error::BadBackup;
pub use offline::{OpenError, open_backup};
pub use read::Reader;
pub use write::Packer;
pub use write::{About, Backup};

pub use ddb_store::Held;

/// The format that this release writes, and the newest that it reads.
const FORMAT: u32 = 1;
