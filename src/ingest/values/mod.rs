//! Conversion of texts to numbers, times and the other types of columns.

mod convert_cell;
mod date_form;
mod decimal;
mod misfits;
mod timestamps;

pub use convert_cell::plain_word;
pub(crate) use convert_cell::{Word, is_plain, may_mean_null, null_hint, spelled, spelled_as_declared};
pub use date_form::DateForm;
pub(crate) use decimal::{Decimal, ambiguous_number, decimal_remark, has_thousands};
pub use misfits::{find_misfits, with_misfit_hint};
pub(crate) use timestamps::{is_day, moment};
