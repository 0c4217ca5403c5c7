//! The tables of one group, on an ordered key-value engine. This is the only module that uses redb.
//!
//! The store is a deterministic state machine: the same writes in the same order give the same tables, answers and
//! digest on every node. Its functions block, and it has a single writer.
//!
//! - `engine/`: memtables over one redb file, checkpoints, snapshots.
//! - `tables/`: what the keys and values mean, and what each write does.
//! - `transfer/`: a whole store as a stream, for followers and backups.
//! - `handle`, `view`, `reader` and `cursor` are the interface for other modules; `viewer` has the rights of a view's
//!   reader.
//!
//! Invariants: only `tables/apply` creates batches; only a checkpoint or an installed snapshot writes the file; a view
//! never changes; table ids are never reused, so the data of a dropped table is invisible before it is removed.
//!
//! Not here: Raft, HTTP, async, randomness, and clocks, except to pace checkpoints.

mod changes;
mod cursor;
mod draft;
mod engine;
mod error;
mod filtered_scan;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzz;
mod handle;
mod key_closure;
mod past;
mod past_schemas;
mod pipeline;
mod read_piece;
mod reader;
mod references;
mod retained;
mod shard_view;
mod snapshot_age;
mod table_names;
mod tables;
mod timeline;
mod transfer;
mod triggers;
mod undo;
mod versions;
mod view;
mod viewer;

#[cfg(test)]
mod tests;

pub use changes::{Changes, LogSize};
pub use cursor::RowCursor;
pub use ddb_disk::{check_completed, check_may_block, supports_nonblocking_reads, try_nonblocking};
pub use draft::{Draft, DraftMark};
pub use error::StoreError;
pub use filtered_scan::{Examined, FilteredScan};
pub use handle::{BatchMemory, Store};
pub use past::PastScope;
pub use pipeline::{Pipeline, RowState, Ticket};
pub use reader::RowReader;
pub use shard_view::{decode_schema, encode_schema};
pub use table_names::{AllSchemas, VisibleSchemas};
pub use tables::batch_size::ExpiryPlan;
pub use tables::cells::{read_value, write_value};
pub use tables::change_row::IntendedRow;
pub use tables::foreign_keys::ParentChange;
pub use tables::local_shard::LocalShard;
pub use tables::records::RaftMetadata;
pub use tables::staged_steps::PieceWriter;
pub use transfer::contents::{Contents, Held};
pub use transfer::export::Export;
pub use transfer::merge::{FrameMerger, Merged};
pub use transfer::receive::{Received, Receiver};
pub use transfer::stream::LONGEST_FRAME;
pub use undo::{Reverts, SelectedCommand, UndoError, UndoPlan, UndoScope, UndropPlan};
pub use versions::{Version, VersionCursor, Versions};
pub use view::{Build, Digest, IndexScan, Scan, TableSize, View};
