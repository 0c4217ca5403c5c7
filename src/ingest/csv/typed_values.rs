//! The fields of a workbook or an SQLite table as JSON, which keeps their types.

use ddb_model::{ColumnType, Value};

/// The value of a field if the source has types: without quotes it is a number or a boolean if the column's type allows
/// it, and JSON stays text.
pub(super) fn exact(word: Option<&str>, quoted: bool, kind: ColumnType) -> Value {
    let Some(word) = word else { return Value::Null };
    let exact = match kind {
        ColumnType::Text
        | ColumnType::Timestamp
        | ColumnType::Date
        | ColumnType::Variant
        | ColumnType::Exact(_)
        | ColumnType::Bytes => None,
        ColumnType::Any if quoted => None,
        ColumnType::Any
        | ColumnType::Json
        | ColumnType::Int
        | ColumnType::Float
        | ColumnType::Bool
        | ColumnType::Decimal(_) => Value::parse_json(word).ok(),
    };
    exact.unwrap_or_else(|| Value::Text(word.into()))
}

pub(super) fn write_json(out: &mut Vec<u8>, value: &Value) {
    let mut json = String::new();
    value.write_json(&mut json);
    out.extend_from_slice(json.as_bytes());
}
