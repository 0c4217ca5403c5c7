//! Reads the past: commands and versions, `--at`, and change feeds. Undo is in `bulk/undo`.

mod all_commands;
mod change_feed;
mod history;
mod time_travel;

pub use history::PageRequest;

pub(crate) use all_commands::ListAllCommands;
pub(crate) use history::merge_commands;
pub(crate) use time_travel::Scope;
