//! Converts values between SQLite and ddb's column types.
//!
//! `value` converts what is read, `convert_value` what is written, and `moment` timestamps and dates. `type_probe`
//! finds the types that a copy would lose. `coercion` converts what is compared with a column as if it were written to
//! it. `untyped` has the order of values without a type. `type_names` has the types of columns, and `compile_expression`
//! the expressions of their checks and indexes.

pub(crate) mod coercion;
mod comparison_rules;
mod compile_expression;
pub(crate) mod convert_value;
pub(crate) mod moment;
mod parameter_flags;
mod row_parameter;
pub(crate) mod row_value;
mod type_names;
mod type_probe;
pub(crate) mod untyped;
pub(crate) mod value;

#[cfg(test)]
mod meaning_tests;

pub(crate) use coercion::{
    Audit, COLLATE, ComparedColumns, Context, DELETED_ID, Findings, NOT_CONVERTED, ROWID_NAMES, TIME_AS_NUMBER,
    WHOLE_DECIMAL, comparand, has_ambiguous_number, is_converted, parse_number,
};
pub(crate) use compile_expression::{Unbound, UnboundIndex, constant, is_nocase, parse_index, truth};
pub(crate) use parameter_flags::ParameterFlags;
pub(crate) use row_parameter::RowParameter;
pub(crate) use type_names::{column_type, declared, exact_type, strict_name, type_name};
pub(crate) use type_probe::{Marking, TypeProbe, is_ambiguous, is_ambiguous_json, original};
pub(crate) use value::text_of;

#[cfg(test)]
pub(crate) use coercion::register_functions;
