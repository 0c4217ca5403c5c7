//! Rows and search.

mod guarantees;
mod row_ids;
mod search;
mod spellings;
mod transactions;
