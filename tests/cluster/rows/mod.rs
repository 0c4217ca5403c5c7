//! Rows and search.

mod guarantees;
mod row_ids;
mod search;
mod self_references;
mod spellings;
mod transactions;
