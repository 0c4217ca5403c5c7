//! A hash under which all values meet that SQLite may find equal, whatever the affinity: 7, 7.0 and `'07'`.

use rusqlite::types::{ToSqlOutput, ValueRef};
use xxhash_rust::xxh3::xxh3_64;

use crate::plan::VtabColumn;
use crate::values::{moment, value};
use ddb_model::{ColumnType, Table, Value};
use ddb_store::{RowCursor, StoreError};

/// Hashes the values of one column, and those that it is compared with.
#[derive(Clone, Copy)]
pub(crate) struct JoinKey {
    column: VtabColumn,
    kind: ColumnType,
    is_nocase: bool,
    now_ms: u64,
}

impl JoinKey {
    pub(crate) const NULL: u64 = 0;

    pub(crate) fn new(table: &Table, column: VtabColumn, now_ms: u64) -> JoinKey {
        JoinKey { column, kind: column.kind(table), is_nocase: column.is_nocase(table), now_ms }
    }

    pub(crate) fn of_row(&self, row: &RowCursor) -> Result<u64, StoreError> {
        Ok(self.of_output(&value::shown(self.kind, value::of(row, self.column)?)))
    }

    pub(crate) fn of_value(&self, value: &Value) -> u64 {
        self.of_output(&value::given(value))
    }

    fn of_output(&self, output: &ToSqlOutput<'_>) -> u64 {
        let value = match output {
            ToSqlOutput::Borrowed(value) => *value,
            ToSqlOutput::Owned(value) => value.into(),
            _ => ValueRef::Null,
        };
        match value {
            ValueRef::Null => JoinKey::NULL,
            ValueRef::Integer(number) => of_number(number as f64),
            ValueRef::Real(number) => of_number(number),
            ValueRef::Blob(bytes) => xxh3_64(bytes),
            // SQLite may stop at a NUL.
            ValueRef::Text(bytes) => {
                self.of_text(String::from_utf8_lossy(bytes).split('\0').next().unwrap_or_default())
            }
        }
    }

    fn of_text(&self, text: &str) -> u64 {
        // A midnight may equal its date.
        let is_midnight = self.kind != ColumnType::Timestamp && text.get(11..16) == Some("00:00");
        let text = text.get(..10).filter(|_| is_midnight).unwrap_or(text);
        match text.trim().parse() {
            _ if self.kind == ColumnType::Timestamp => xxh3_64(moment::key(text, self.now_ms).as_bytes()),
            Ok(number) => of_number(number),
            Err(_) if self.is_nocase => xxh3_64(text.to_ascii_lowercase().as_bytes()),
            Err(_) => xxh3_64(text.as_bytes()),
        }
    }
}

/// Only the first digits of a fraction count, as its last ones may change on the way to or from a text.
fn of_number(number: f64) -> u64 {
    let is_integer = number.fract() == 0.0 && number.abs() < 1e19;
    xxh3_64(&(if is_integer { number } else { f64::from(number as f32) } + 0.0).to_le_bytes())
}
