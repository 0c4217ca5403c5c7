//! Converts values between SQLite and ddb's column types.
//!
//! `value` converts what is read, `convert_value` what is written, and `moment` timestamps and dates. `type_probe`
//! finds the types that a copy would lose. `coercion` converts what is compared with a column as if it were written to
//! it. `untyped` has the order of values without a type.

pub(crate) mod coercion;
pub(crate) mod convert_value;
pub(crate) mod moment;
pub(crate) mod row_value;
mod type_probe;
pub(crate) mod untyped;
pub(crate) mod value;

#[cfg(test)]
mod meaning_tests;

pub(crate) use coercion::{
    Audit, COLLATE, ComparedColumns, Context, DELETED_ID, Findings, NOT_CONVERTED, ROWID_NAMES, TIME_AS_NUMBER,
    WHOLE_DECIMAL, comparand, has_ambiguous_number, is_converted, parse_number,
};
pub(crate) use type_probe::{Marking, TypeProbe, is_ambiguous, is_ambiguous_json, original};

#[cfg(test)]
pub(crate) use coercion::register_functions;
