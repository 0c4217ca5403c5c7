//! Commands that consist of many writes: imports, changes by filter, undo, replacing a table, and restores. They take
//! streams of bytes, and return counts.

mod backup_file;
mod batch_writer;
mod change_by_filter;
mod detect_schema;
mod earlier_attempt;
mod import;
mod import_auto;
mod import_batches;
mod import_by_key;
mod import_lines;
mod large_revert;
mod replace_table;
mod restore;
mod restore_options;
mod restore_plan;
mod restore_staging;
mod restored_triggers;
mod undo;
mod undo_in_shards;
mod undrop;
mod upload;

pub use batch_writer::BulkError;
pub use change_by_filter::BulkChanged;
pub use import::{Import, ImportFormat};
pub use restore_options::RestoreOptions;
pub use undo::UndoOutcome;
pub(super) use undo_in_shards::UndoPart;
pub use upload::{Disconnected, Upload, UploadLimits};
