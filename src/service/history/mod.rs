//! Reads the past: commands and versions, `--at`, and change feeds. Undo is in `bulk/undo`.

mod all_commands;
mod change_feed;
mod foreign_revisions;
mod history;
mod memory;
mod past_placement;
mod time_travel;

pub use history::PageRequest;

pub(crate) use all_commands::ListAllCommands;
pub(crate) use foreign_revisions::GetRevisionTime;
pub(crate) use history::merge_commands;
pub(crate) use memory::{admit_undo, plan_memory};
pub(crate) use past_placement::FindFormerNames;
pub(crate) use time_travel::Scope;
