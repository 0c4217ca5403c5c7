//! Reads the past: commands and versions, `--at`, and change feeds. Undo is in `bulk/undo`.

mod change_feed;
mod history;
mod time_travel;

pub use history::PageRequest;

pub(crate) use history::add_changes;
pub(crate) use time_travel::Scope;
