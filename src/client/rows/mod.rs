//! Searches, and writes of several rows.

mod profiles;
mod search;
mod transaction;
mod typed_words;
mod view_rows;

pub use search::{Pages, Search};
pub use transaction::ChangeRows;
pub use view_rows::ViewRows;
