//! Searches by filters: finding rows, reading them in time slices, and sorting them.

pub(super) mod access_path;
mod export;
mod find_rows;
mod first_rows;
pub(super) mod matching_rows;
pub(super) mod merged_rows;
pub(super) mod numeric_ids;
pub(super) mod scan;
mod sort;
mod take_rows;
pub(super) mod text_dates;

pub use export::ExportFormat;
pub use find_rows::Search;
pub use take_rows::Take;
