//! Applies the commits of SQL transactions, unless what they have read has changed.

mod detect_conflicts;
mod detect_range_conflicts;
mod script;
mod staged_steps;

pub use staged_steps::PieceWriter;
