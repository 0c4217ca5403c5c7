//! Maintains, builds and scans secondary indexes.

mod covering_scan;
mod entry_changes;
mod index;
mod index_scan;
mod reverse_index_scan;

pub use index_scan::IndexScan;

pub(crate) use covering_scan::CoveringScan;
pub(crate) use entry_changes::EntryChanges;
pub(crate) use index::{STEP_BYTES, described, holder_value, row_of};
pub(crate) use reverse_index_scan::ReverseIndexScan;
