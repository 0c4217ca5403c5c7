//! Row ids, and the key bytes by which rows sort in their table.

use serde::{Deserialize, Serialize};

use crate::{ColumnType, NumericId, Reason, Refusal, Table, Value, excerpt, integer_id};

/// The longest row id, in bytes of UTF-8.
pub const MAX_ROW_ID: usize = 512;

/// A row as returned by reads: its id, its values in column order, and the revision of its last change.
#[derive(Clone, Debug, PartialEq)]
pub struct Row {
    /// The id as a value: `Int` in a table with `id:int`, else `Text`.
    pub id: Value,
    /// One value per column, in the table's column order, including the `id` column.
    pub values: Vec<Value>,
    /// The revision of the row's last change.
    pub revision: u64,
}

/// A row id encoded as bytes that sort as ids do: text as UTF-8, integers as eight big-endian bytes with the sign bit
/// flipped. `NumericId` has the keys of a table with numeric ids.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RowKey(pub Vec<u8>);

impl RowKey {
    /// The key of the row id `text` in `table`.
    ///
    /// # Errors
    /// `bad_name` for an id that is empty, too long, or has control characters; `type_mismatch` if the table's ids are
    /// integers and this is not one.
    pub fn new(table: &Table, text: &str) -> Result<RowKey, Refusal> {
        if table.id_type() != Some(ColumnType::Int) {
            return check_row_id(text).map(|()| RowKey::of_text(table, text));
        }
        // Only the canonical spelling: otherwise "+7" and "007" would be other names of row 7.
        match integer_id(text) {
            Some(n) => Ok(RowKey::int(n)),
            None => {
                check_row_id(text)?;
                Err(Reason::RowIdNotInteger { table: table.name.clone(), row_id: text.into() }.into())
            }
        }
    }

    /// The position of any text among the keys of a table whose ids are texts.
    pub fn of_text(table: &Table, text: &str) -> RowKey {
        if table.has_numeric_ids() { NumericId::new(text).key() } else { RowKey(text.as_bytes().to_vec()) }
    }

    /// The key of the integer id `n`.
    pub fn int(n: i64) -> RowKey {
        RowKey(RowKey::int_bytes(n).to_vec())
    }

    /// The bytes of that key.
    pub fn int_bytes(n: i64) -> [u8; 8] {
        ((n as u64) ^ (1 << 63)).to_be_bytes()
    }

    /// The integer id with this key.
    pub fn number(bytes: [u8; 8]) -> i64 {
        (u64::from_be_bytes(bytes) ^ (1 << 63)) as i64
    }

    /// The row id as text, as in requests.
    pub fn text(&self, table: &Table) -> String {
        match self.id(table) {
            Value::Int(n) => n.to_string(),
            _ => self.text_id(table),
        }
    }

    fn text_id(&self, table: &Table) -> String {
        match NumericId::integer_of(&self.0) {
            Some(number) if table.has_numeric_ids() => number.to_string(),
            _ => String::from_utf8_lossy(&self.0).into_owned(),
        }
    }

    /// The row id as a value.
    pub fn id(&self, table: &Table) -> Value {
        match <[u8; 8]>::try_from(self.0.as_slice()) {
            Ok(bytes) if table.id_type() == Some(ColumnType::Int) => Value::Int(RowKey::number(bytes)),
            _ => Value::Text(self.text_id(table)),
        }
    }
}

/// The type of a table's row ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ids {
    /// Texts.
    Text,
    /// Integers: the table declares `id:int`.
    Int,
}

impl Ids {
    /// The value of the row id `text`.
    pub fn value(self, text: &str) -> Value {
        match (self, text.parse()) {
            (Ids::Int, Ok(number)) => Value::Int(number),
            _ => Value::Text(text.into()),
        }
    }
}

/// Checks a row id: 1 to 512 bytes of UTF-8 without control characters.
///
/// # Errors
/// `bad_name`, saying which rule is broken.
pub fn check_row_id(text: &str) -> Result<(), Refusal> {
    let reason: fn(String) -> Reason = if text.is_empty() {
        |_| Reason::RowIdEmpty {}
    } else if text.len() > MAX_ROW_ID {
        |row_id| Reason::RowIdTooLong { row_id }
    } else if text.chars().any(char::is_control) {
        |row_id| Reason::RowIdControl { row_id }
    } else if text == "." || text == ".." {
        // RFC 3986, section 5.2.4: clients drop these segments from a path, also percent-encoded.
        |row_id| Reason::RowIdDots { row_id }
    } else {
        return Ok(());
    };
    Err(reason(excerpt(text, 80)).into())
}
