//! Reads of several shards. Any node takes a snapshot of them, has each read its part, and merges the rows.
//!
//! `part_rows` is what a shard does, and `merged_rows` what the node does with it. `search`, `query` and `tables` are the
//! operations.

mod merged_rows;
mod part_rows;
mod query;
mod search;
mod tables;

pub(super) use part_rows::{FetchRows, SearchRows};
pub(super) use tables::{DescribeParts, merge_parts};
