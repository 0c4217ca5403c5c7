//! Searches, and writes of several rows.

mod normalize_values;
mod profiles;
mod search;
mod transaction;
mod view_rows;

pub use search::{Pages, Search};
pub use transaction::ChangeRows;
pub use view_rows::ViewRows;
