//! Searches by filters: finding rows, reading them in time slices, and sorting them.

mod access_path;
mod export;
mod filter_guard;
mod find_rows;
mod first_rows;
mod full_text;
mod matching_rows;
mod merged_rows;
mod numeric_ids;
mod scan;
mod sort;
mod take_rows;
mod time_order;

pub use export::ExportFormat;
pub use find_rows::Search;
pub use take_rows::Take;

pub(crate) use access_path::AccessPath;
pub(crate) use filter_guard::FilterGuard;
pub(crate) use matching_rows::{MatchingRows, Rows};
pub(crate) use merged_rows::{MergedRows, RowChunk, SentRow};
pub(crate) use numeric_ids::IdBounds;
pub(crate) use scan::Plan;
pub(crate) use time_order::{TimeSamples, has_mixed_times, sample_times, with_instants};
