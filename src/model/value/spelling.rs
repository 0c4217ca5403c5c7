//! The spellings that people and other programs use for values, such as `yes` and `2024-06-01 10:00 UTC`.
//!
//! Writes, filters, literals and parameters are all normalized here, so a spelling means the same in each. That happens
//! before a write is proposed. Apply only knows the normal forms and `value_from_text`, so spellings may be added here.

mod typed_time;

pub use typed_time::{TypedTime, time_of_day, timestamp};

use super::value_from_text;
use crate::{ColumnType, Value, instant, is_date, utc};

/// The value that a text means in a column of type `kind`; `None` if it means none, or the type has only one spelling.
pub fn parse(kind: ColumnType, text: &str) -> Option<Value> {
    let text = text.trim();
    match kind {
        ColumnType::Exact(_) => parse(kind.for_commands(), text),
        ColumnType::Int => value_from_text::whole_number(text).map(Value::Int),
        ColumnType::Float | ColumnType::Decimal(_) => value_from_text::number(text).map(Value::Float),
        ColumnType::Bool => value_from_text::boolean(text).map(Value::Bool),
        ColumnType::Timestamp if instant(text).is_some() => Some(Value::Text(text.replacen(' ', "T", 1))),
        ColumnType::Timestamp => timestamp(text).or_else(|| from_millis_text(text)).map(Value::Text),
        ColumnType::Date => value_from_text::date(&timestamp(text)?).map(Value::Text),
        ColumnType::Any | ColumnType::Text | ColumnType::Json | ColumnType::Variant | ColumnType::Bytes => None,
    }
}

/// The timestamp for milliseconds since 1970. `None` before March 1973, as such numbers may be seconds.
pub fn from_millis(millis: i64) -> Option<String> {
    utc(i128::from(millis) * 1_000_000).filter(|_| matches!(millis, 0 | 100_000_000_000..))
}

/// As `from_millis`, unless the digits can be a date and time, as in `20240601103000`.
pub(crate) fn from_millis_text(text: &str) -> Option<String> {
    let millis = value_from_text::whole_number(text)?;
    let is_compact_time = matches!(text.len(), 12 | 14)
        && matches!(&text[..2], "19" | "20")
        && is_date(&[&text[..4], &text[4..6], &text[6..8]].join("-"));
    from_millis(millis).filter(|_| !is_compact_time)
}
