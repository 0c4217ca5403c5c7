//! How commands, files and the dashboard read input for a column of an application's table. SQL keeps SQLite's rules.
//!
//! The declaration gives a column its `Meaning`, which decides what input is understood. A sample of its rows gives its
//! `StoredFormat`, which only decides how that is written. A `ColumnProfile` has both. All other input is a misfit: it
//! is stored only with a warning, and selects no proper row for a write (`filter/checked_filters`).
//!
//! All this happens before a write is proposed, so the rules may change.

mod meaning;
mod ordering;
mod profile;
mod stored_format;
mod time_format;

#[cfg(test)]
mod tests;

pub use meaning::{Meaning, uuid_for};
pub use ordering::{OrderedAs, is_misordered};
pub use profile::{ColumnProfile, InputSource, InputWarnings};
pub use stored_format::{SAMPLE_VALUES, StoredFormat};
pub use time_format::{TimeFormat, TimePrecision};

pub(crate) use profile::respell_uuid;
