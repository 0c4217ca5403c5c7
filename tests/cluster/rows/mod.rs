//! Rows and search.

mod guarantees;
mod numeric_ids;
mod one_request;
mod other_rows;
mod row_ids;
mod search;
mod self_references;
mod spellings;
mod transactions;
