//! Reading CSV with any separator.

mod fields;
mod rows;
mod warnings;

pub(crate) use fields::{Dialect, Field, Scan};
pub(crate) use rows::{Rows, Taken};
pub(crate) use warnings::compare_header_with_rows;
