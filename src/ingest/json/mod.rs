//! Reading JSON: lines, arrays, and the pages of an API.

mod entries;
mod names;
mod objects;
mod pages;
mod values;

pub(crate) use entries::{entries, value_end};
pub(crate) use objects::Objects;
pub(crate) use values::{exact_integer, has_fraction_or_exponent};
