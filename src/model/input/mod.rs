//! How commands, files and the dashboard read input for a column of an application's table. SQL keeps SQLite's rules.
//!
//! The declaration gives a column its `Meaning`, which decides what input is understood. A sample of its rows gives its
//! `StoredFormat`, which only decides how a time, a boolean or a UUID is written. A `ColumnProfile` has both. What
//! fits as it was typed is taken so, and all other input is a misfit: it is stored only with a warning, and as a bound it
//! selects no proper row for a write (`filter/checked_filters`).
//!
//! A time never becomes a number, nor a number a time, because nothing shows its unit or from when it counts.
//!
//! All this happens before a write is proposed, so the rules may change.

mod meaning;
mod ordering;
mod profile;
mod stored_format;
mod time_format;
mod vector_list;

#[cfg(test)]
mod tests;

pub use meaning::{Meaning, uuid_for};
pub use profile::{ColumnProfile, InputNotice, InputSource, InputWarnings};
pub use stored_format::{SAMPLE_VALUES, StoredFormat};
pub use time_format::{TimeFormat, TimePrecision};

pub(crate) use ordering::{OrderedAs, is_malformed_time, is_misordered, with_separator};
pub(crate) use profile::{is_time, respell_uuid};
pub(crate) use time_format::is_number;
