//! Writes the transactions of an undo, which the store plans.

mod large_revert;
mod merge_batches;
mod migration_record;
mod schema_changes;
mod triggers;
mod undo;
mod undo_in_shards;
mod undo_migration;
mod undrop;

pub use undo::UndoOutcome;

pub(crate) use migration_record::FindMigration;
pub(crate) use undo_in_shards::UndoPart;
