//! Reading CSV with any separator.

mod ambiguous_numbers;
mod one_column;
mod rows;
mod typed_values;
mod warnings;

pub(crate) use rows::{Rows, Taken};
pub(crate) use warnings::compare_header_with_rows;
