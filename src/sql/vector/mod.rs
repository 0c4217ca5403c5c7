//! libSQL's vectors: its `functions`, and the table function `top_k`.
//!
//! A vector is a blob in an ordinary column, and every search is an exact scan for the `nearest` rows by their `distance`.
//! So a search sees what its statement sees, and transactions, the history and backups need nothing of their own. It names
//! its table only through an index: `calls` finds those names in a text, and `lookup` their tables.
//!
//! Not supported: approximate search, and other numbers than 32-bit floats.

mod calls;
mod distance;
pub(crate) mod functions;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzz;
mod lookup;
mod nearest;
mod print;
pub(crate) mod top_k;

#[cfg(test)]
mod index_tests;
#[cfg(test)]
mod search_tests;

pub use lookup::{FoundIndex, find_vector_indexes};

pub(crate) use calls::{ARGUMENTS, TOP_K, bound_index_names, check_search, index_argument, search_arguments};
pub(crate) use lookup::rowid_column;
