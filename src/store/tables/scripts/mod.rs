//! Applies the commits of SQL transactions, unless what they have read has changed.

mod detect_conflicts;
mod detect_range_conflicts;
mod prepared_commit;
mod restamp;
mod script;
mod staged_steps;

pub use staged_steps::PieceWriter;

pub(crate) use prepared_commit::PreparedCommit;
