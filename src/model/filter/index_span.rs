//! Spans of values in an index on a column of an exact table, in SQLite's order: numbers, texts, blobs.

use super::search_index_plan::{beginning, end};
use crate::schema::{BLOB, NULL, NUMBER, encode_value};
use crate::{ColumnType, KeyRange, MAX_INDEXED_BYTES, Value};

/// The encoded values from one on, and before another.
#[derive(Clone, Debug)]
pub struct IndexSpan {
    from: Vec<u8>,
    to: Vec<u8>,
}

impl IndexSpan {
    /// All values but null.
    pub fn not_null() -> IndexSpan {
        IndexSpan { from: vec![NUMBER], to: vec![NULL] }
    }

    /// The texts that may spell a number.
    pub fn numeric_texts() -> IndexSpan {
        IndexSpan { from: beginning("\t").0, to: beginning("9").1 }
    }

    /// The values that equal this one, which may be null.
    pub fn point(value: &Value, nocase: bool) -> IndexSpan {
        let mut from = Vec::new();
        encode_value(ColumnType::Variant, nocase, value, &mut from);
        IndexSpan { to: end(from.clone()), from }
    }

    /// The values that the index cannot order against a long one.
    fn around_long(value: &Value, nocase: bool) -> Option<IndexSpan> {
        let (class, bytes): (&[u8], _) = match value {
            Value::Text(text) => (&[], text.as_bytes()),
            Value::Bytes(bytes) => (&[BLOB], &bytes[..]),
            _ => return None,
        };
        let start = bytes.get(..MAX_INDEXED_BYTES)?;
        let (from, to) =
            if nocase && class.is_empty() { beginning(start.to_ascii_lowercase()) } else { beginning(start) };
        Some(IndexSpan { from, to }.after(class))
    }

    /// Leaves out the values below a bound, or with `is_upper` those above it.
    pub fn narrow(&mut self, bound: &Value, nocase: bool, is_upper: bool, is_inclusive: bool) {
        let long = IndexSpan::around_long(bound, nocase);
        let is_inclusive = is_inclusive || long.is_some();
        let IndexSpan { from, to } = long.unwrap_or_else(|| IndexSpan::point(bound, nocase));
        match if is_upper == is_inclusive { to } else { from } {
            key if is_upper && key < self.to => self.to = key,
            key if !is_upper && key > self.from => self.from = key,
            _ => {}
        }
    }

    fn after(&self, prefix: &[u8]) -> IndexSpan {
        IndexSpan { from: [prefix, &self.from].concat(), to: [prefix, &self.to].concat() }
    }

    /// Its entries among those that begin with the encoded values of earlier columns; `None` if it is empty.
    pub fn entries(&self, prefix: &[u8]) -> Option<KeyRange> {
        let IndexSpan { from, to } = self.after(prefix);
        (from < to).then_some(KeyRange { from, to: Some(to) })
    }
}
