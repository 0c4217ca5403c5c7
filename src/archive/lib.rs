//! Continuous archives: full copies of each shard's stores, and its log since, in a directory or in S3.
//!
//! A *restore point* names one log index of each shard. It is written after all that it needs, so whatever a killed
//! archiver leaves is either usable or ignored. Objects are never changed, and their names say what they hold, so a
//! listing tells what can be restored. Log objects may overlap, as those of two archivers do.
//!
//! `storage` names and stores objects, `write` is the archiver, and `read` lists, checks and replays an archive.
//! Nodes know nothing of this crate. Later releases read all earlier formats (`tests/data/formats`).

mod clock;
mod error;
mod read;
mod storage;
mod write;

pub use ddb_memory::set_limit as set_memory_limit;
pub use error::ArchiveError;
pub use read::{Catalog, Extracted, Period, ReadProgress, Replayed, Wanted};
pub use storage::{Access, Archive, Keys};
pub use write::{Event, Settings};
