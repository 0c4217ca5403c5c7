//! The conversion of a value that is compared with a column, and the SQL functions that do it while a query runs.

use std::sync::Arc;

use rusqlite::functions::Context;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, Result};

use super::{audit, midnight};
use crate::functions::{Output, PURE};
use crate::query::Shared;
use crate::values::{convert_value, moment, value};
use ddb_model::{Code, ColumnType, Failure, SqlParams, Value, utc, value_from_text};

/// `f(type, x)` is `comparand`.
pub(super) const CONVERT: &str = "_ddb_convert";
/// `f(x, y)` is the number that the text `x` spells if `y` is a number, and otherwise `x`.
pub(super) const NUMBER_IF: &str = "_ddb_number_if";
/// `f(x)` is the number that the text `x` spells as JSON does, so a code such as `'007'` stays a text.
pub(super) const PLAIN_NUMBER: &str = "_ddb_plain_number";
/// `f(x)` is `x`, and warns if that is whole.
pub(super) const DECIMAL_AS_TEXT: &str = "_ddb_decimal_as_text";

pub(crate) const WHOLE_DECIMAL: &str =
    "a whole decimal is used as text, which ends in \".0\"; write CAST(… AS INTEGER) or format('%.2f', …)";

/// Whether writes convert values to this type in a way that SQLite's affinities do not.
pub(crate) fn is_converted(kind: ColumnType) -> bool {
    match kind {
        ColumnType::Bool | ColumnType::Json | ColumnType::Timestamp | ColumnType::Date | ColumnType::Bytes => true,
        ColumnType::Any
        | ColumnType::Text
        | ColumnType::Int
        | ColumnType::Float
        | ColumnType::Variant
        | ColumnType::Exact(_)
        | ColumnType::Decimal(_) => false,
    }
}

/// The number that a text spells.
pub(crate) fn parse_number(text: &str) -> Option<Value> {
    let text = text.trim();
    text.parse().ok().map(Value::Int).or_else(|| value_from_text::number(text).map(Value::Float))
}

/// Whether a parameter is a text that spells a number, or a float, which has several spellings.
pub(crate) fn has_ambiguous_number(params: &SqlParams) -> bool {
    params.values().any(|value| match value {
        Value::Text(text) => parse_number(text).is_some(),
        value => matches!(value, Value::Float(_)),
    })
}

/// What SQL would read from a column of type `kind` after `value` was written to it. `None` if the value compares
/// correctly as it is, or does not fit.
///
/// # Errors
/// The column holds times, and the value is a number in an unknown unit.
pub(crate) fn comparand(kind: ColumnType, value: &Value) -> Result<Option<Value>, Failure> {
    let number = match value {
        Value::Text(text) if kind == ColumnType::Timestamp && is_collated(text) => return Ok(None),
        Value::Text(text)
            if kind == ColumnType::Date
                && let Some(date) = moment::date_of_midnight(text) =>
        {
            return Ok(Some(Value::Text(date.into())));
        }
        Value::Text(text) => parse_number(text),
        Value::Int(_) | Value::Float(_) => Some(value.clone()),
        _ => return Ok(None),
    };
    let written = convert_value::constant(kind, value.clone()).fit(kind).ok().filter(|value| *value != Value::Null);
    let converted = match (kind, written, number) {
        (ColumnType::Float, _, number) | (ColumnType::Bool, None, number) => number,
        (_, Some(written), _) => Some(value::as_read(kind, &written)),
        // The beginning of a year.
        _ if matches!(value, Value::Text(text) if text.len() <= 4) => None,
        (ColumnType::Timestamp | ColumnType::Date, None, Some(number)) => Some(time_of_number(kind, &number)?),
        _ => None,
    };
    Ok(converted.filter(|converted| converted != value))
}

/// Whether the collations of queries and of checks both read a text as its instant.
fn is_collated(text: &str) -> bool {
    moment::named(text, 0).is_some() && value_from_text::timestamp(text).is_some()
}

/// The meaning of a number that cannot be written as a time.
fn time_of_number(kind: ColumnType, number: &Value) -> Result<Value, Failure> {
    let time = match (kind, number) {
        (_, Value::Int(year @ 1_000..=9_999)) | (ColumnType::Date, Value::Int(year @ -1..=1)) => Some(year.to_string()),
        // Programs write "no upper bound" as a row of nines, or as their largest integer.
        (_, Value::Int(bound @ 9_999_999_999..))
            if bound.to_string().starts_with("999999") || [(1 << 53) - 1, i64::MAX].contains(bound) =>
        {
            Some("9999-12-31T23:59:59.999999999Z".into())
        }
        // As in `t > -1`: in any unit that is the beginning of 1970.
        (ColumnType::Timestamp, Value::Int(ms @ -999..=999)) => utc(i128::from(*ms) * 1_000_000),
        (ColumnType::Timestamp, Value::Float(ms)) if *ms >= 1e11 => utc(i128::from((ms * 1e3).round() as i64) * 1_000),
        _ => None,
    };
    time.map(Value::Text).ok_or_else(|| {
        let unit = if kind == ColumnType::Timestamp { " that is not a time in milliseconds" } else { "" };
        Failure::new(Code::TypeMismatch, format!("a {kind} is compared with a number{unit}"))
            .hint("for seconds since 1970 compare unixepoch(…) of the column, or write the time as '2024-06-01'")
    })
}

/// The result of a function that converts its argument at `position`, or leaves it as it is.
pub(super) fn converted_or_argument(converted: Option<Value>, call: &Context<'_>, position: usize) -> Output {
    match converted {
        Some(Value::Int(number)) => Output::Integer(number),
        Some(Value::Float(number)) => Output::Real(number),
        Some(Value::Text(text)) => Output::Text(text.into()),
        Some(Value::Bytes(bytes)) => Output::Blob(bytes),
        _ => call.get_raw(position).into(),
    }
}

/// The number that an argument spells, if it is a text.
pub(super) fn spelled_number(argument: ValueRef<'_>) -> Option<Value> {
    parse_number(argument.as_str().ok()?)
}

/// Registers the functions that rewritten queries call.
pub(crate) fn register_functions(connection: &Connection, shared: &Arc<Shared>, is_audit: bool) -> Result<()> {
    let state = shared.clone();
    connection.create_scalar_function(CONVERT, 2, PURE, move |call| {
        let kind = call.get_raw(0).as_str().ok().and_then(ColumnType::parse);
        let converted = match kind.zip(value::sought(call.get_raw(1))).map(|(kind, value)| comparand(kind, &value)) {
            Some(Ok(converted)) => converted,
            Some(Err(mismatch)) if state.request().is_ok_and(|request| request.env.is_strict) => {
                let message = format!("{}; write the time as text, such as '2024-06-01'", mismatch.message);
                return Err(rusqlite::Error::UserFunctionError(message.into()));
            }
            Some(Err(mismatch)) => {
                state.request().iter().for_each(|request| request.env.report.note_mismatch(mismatch.clone()));
                None
            }
            None => None,
        };
        Ok(converted_or_argument(converted, call, 1))
    })?;
    connection.create_scalar_function(NUMBER_IF, 2, PURE, |call| {
        let is_number = matches!(call.get_raw(1), ValueRef::Integer(_) | ValueRef::Real(_));
        Ok(converted_or_argument(is_number.then(|| spelled_number(call.get_raw(0))).flatten(), call, 0))
    })?;
    connection.create_scalar_function(PLAIN_NUMBER, 1, PURE, |call| {
        let is_plain = |text: &&str| value::is_number_as_text(ddb_model::ValueRef::Text(text));
        Ok(converted_or_argument(call.get_raw(0).as_str().ok().filter(is_plain).and_then(parse_number), call, 0))
    })?;
    let state = shared.clone();
    connection.create_scalar_function(DECIMAL_AS_TEXT, 1, PURE, move |call| {
        if matches!(call.get_raw(0), ValueRef::Real(number) if number.fract() == 0.0) {
            state.request()?.env.report.warn(WHOLE_DECIMAL.into());
        }
        Ok(converted_or_argument(None, call, 0))
    })?;
    midnight::register(connection)?;
    crate::values::untyped::register(connection)?;
    if is_audit { audit::register_functions(connection, shared) } else { Ok(()) }
}
