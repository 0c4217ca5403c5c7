//! Searches, and writes of several rows.

mod normalize_values;
mod profiles;
mod search;
mod transaction;

pub use search::{Pages, Search};
pub use transaction::ChangeRows;
