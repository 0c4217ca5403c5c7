//! Reads of several shards. Any node takes a snapshot of them, has each read its part, and merges the rows.
//!
//! `part_rows` is what a shard does, and `search/merged_rows` what the node does with it. `search`, `query`, `commands`
//! and `tables` are the operations.

mod commands;
mod part_rows;
mod query;
mod search;
mod tables;

pub(crate) use commands::ListCommands;
pub(crate) use part_rows::{FetchRows, SearchRows};
pub(crate) use query::AggregateRows;
pub(crate) use tables::{DescribeParts, merge_parts};
