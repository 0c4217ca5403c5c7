//! Chooses how a table is read: by a scan, by row ids or by an index.
//!
//! `choose_index` picks the access path of a `read_plan`, and `rows_to_read` is the part that is read. Plans use
//! `statistics`, the `index_order`, each `partial_index` that applies, and `hints` from the analyzer. `search_plan` makes
//! the same choice for searches. No choice changes the `tie_order`.

mod choose_index;
mod covering_scan;
mod hints;
mod index_order;
mod index_ranges;
mod partial_index;
mod read_plan;
mod rows_to_read;
mod search_plan;
mod statistics;
mod term_columns;
mod tie_order;

#[cfg(test)]
mod declared_index_tests;
#[cfg(test)]
mod index_tests;
#[cfg(test)]
mod plan_tests;
#[cfg(test)]
mod tie_tests;

pub use search_plan::{index_ends, search_index};

pub(crate) use choose_index::{Asked, Needs, ScanPlan, Sign, VtabColumn, best, by_row_id, serves, through};
pub(crate) use hints::PlanHints;
pub(crate) use index_order::{SortTerm, compare_rows, index_columns, index_walk, keeps_order, unfixed};
pub(crate) use index_ranges::ordered_ranges;
pub(crate) use partial_index::{assumptions, with_implied_indexes};
pub(crate) use read_plan::{Alternative, Comparison, ReadPlan};
pub(crate) use rows_to_read::{BYTES_PER_VALUE, RowsToRead, Sought, apart, combined_bytes, filter, reach};
pub(crate) use statistics::{MIN_ROWS, add_estimates};
pub(crate) use term_columns::{hidden_terms, is_term_column, term_column_name, term_position, with_term_columns};
pub(crate) use tie_order::{IndexDirections, TieRules};
