//! The functions and collations by which SQL compares untyped values as filters do, and numeric ids as their keys sort.
//! `coercion/untyped_comparison` and `coercion/untyped_order` put them into a query.

use std::borrow::Cow;
use std::cmp::Ordering;

use rusqlite::functions::Context;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, Result};

use super::value;
use crate::functions::{Output, PURE};
use ddb_model::{NumericId, Value, compare_numbers, compare_untyped, integer_id, untyped_number};

/// `f(rule, x)` is the number that `x` counts as, or else `x`, without its case if that is ignored.
pub(crate) const NORMALIZE: &str = "_ddb_normalize";
/// `f(rule, x, y)` is -1, 0 or 1.
pub(crate) const COMPARE: &str = "_ddb_compare";
/// `f(rule, x, low, high)` is `x BETWEEN low AND high`.
pub(crate) const BETWEEN: &str = "_ddb_between";
/// `f(rule, x, y)` is `nullif(x, y)`.
pub(crate) const NULL_IF: &str = "_ddb_null_if";
/// `f(rule, x)` is a blob that sorts as `x` should, and from which `DECODE` gets `x` back.
pub(crate) const ENCODE: &str = "_ddb_encode";
pub(crate) const DECODE: &str = "_ddb_decode";

/// The collation of numeric ids. Only the same texts are equal in it.
pub(crate) const ID_COLLATION: &str = "_ddb_ids";
/// The collation in which texts that spell numbers come first, by their values.
pub(crate) const UNTYPED_COLLATION: &str = "_ddb_untyped";

/// The first byte of an encoded value.
const NUMBER: u8 = 0;
const TEXT: u8 = 1;
const FOLDED_TEXT: u8 = 2;
const BLOB: u8 = 3;

/// Which texts count as numbers, and how they compare with the others.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rule {
    /// Those that JSON would read as one. Beside another text, a number counts as its own text.
    Untyped,
    /// The same in a column that ignores case.
    NoCase,
    /// Integers as ddb prints them, which come before all other ids.
    Id,
    /// None, and a number counts as its text. So an untyped value equals an untyped id.
    Text,
}

impl Rule {
    /// The beginning of a call of one of these functions.
    pub(crate) fn call(self, function: &str) -> String {
        format!("{function}({}, ", self as u8)
    }

    fn of(call: &Context<'_>) -> Rule {
        let is_named = |rule: &Rule| call.get_raw(0) == ValueRef::Integer(*rule as i64);
        [Rule::NoCase, Rule::Id, Rule::Text].into_iter().find(is_named).unwrap_or(Rule::Untyped)
    }

    fn number(self, value: ValueRef<'_>) -> Option<Value> {
        match value {
            ValueRef::Integer(number) => Some(Value::Int(number)),
            ValueRef::Real(number) => Some(Value::Float(number)),
            _ if self == Rule::Text => None,
            _ if self == Rule::Id => integer_id(value.as_str().ok()?).map(Value::Int),
            _ => untyped_number(value.as_str().ok()?),
        }
    }

    fn text(self, bytes: &[u8]) -> Cow<'_, str> {
        let text = String::from_utf8_lossy(bytes);
        if self == Rule::NoCase { text.to_ascii_lowercase().into() } else { text }
    }

    /// The order of a text that is no number beside a number.
    fn text_with_number(self, text: &[u8], number: &Value, spelling: ValueRef<'_>) -> Ordering {
        let text = self.text(text);
        match (spelling, number) {
            _ if self == Rule::Id => NumericId::new(&text).cmp(&NumericId::Integer(0)),
            _ if self == Rule::Text => text.as_ref().cmp(&value::text_of(number).unwrap_or_default()),
            (ValueRef::Text(spelling), _) => text.cmp(&self.text(spelling)),
            (_, Value::Float(number)) if !number.is_finite() => Ordering::Greater,
            _ => compare_untyped(ddb_model::ValueRef::Text(&text), number.into()),
        }
    }

    /// `None` beside a null.
    fn compare(self, left: ValueRef<'_>, right: ValueRef<'_>) -> Option<Ordering> {
        use ValueRef::{Blob, Null, Text};
        match (left, self.number(left), right, self.number(right)) {
            (Null, ..) | (.., Null, _) => None,
            (_, Some(left), _, Some(right)) => compare_numbers((&left).into(), (&right).into()),
            (Text(text), _, _, Some(number)) => Some(self.text_with_number(text, &number, right)),
            (_, Some(number), Text(text), _) => Some(self.text_with_number(text, &number, left).reverse()),
            (Text(left), _, Text(right), _) => Some(self.text(left).cmp(&self.text(right))),
            (Blob(left), _, Blob(right), _) => Some(left.cmp(right)),
            (Blob(_), ..) => Some(Ordering::Greater),
            _ => Some(Ordering::Less),
        }
    }

    fn normalize(self, value: ValueRef<'_>) -> Output {
        match (self.number(value), value) {
            (Some(number), _) if self == Rule::Text => Output::Text(value::text_of(&number).unwrap_or_default().into()),
            (Some(number), _) => value::bound((&number).into()).into(),
            (None, ValueRef::Text(text)) if self == Rule::NoCase => Output::Text(text.to_ascii_lowercase()),
            (None, value) => value.into(),
        }
    }

    /// A number is followed by the encoding of what spells it, and a folded text by a zero and the text itself.
    fn encode(self, value: ValueRef<'_>) -> Option<Vec<u8>> {
        let original = match value {
            ValueRef::Null => return None,
            ValueRef::Integer(number) => [&b"i"[..], &number.to_be_bytes()].concat(),
            ValueRef::Real(number) => [&b"r"[..], &number.to_be_bytes()].concat(),
            ValueRef::Text(text) => [&[TEXT], text].concat(),
            ValueRef::Blob(bytes) => [&[BLOB], bytes].concat(),
        };
        Some(match (self.number(value), value) {
            (Some(number), _) => [&[NUMBER][..], &number_key(&number), &original].concat(),
            (None, ValueRef::Text(text)) if self == Rule::NoCase => {
                [&[FOLDED_TEXT][..], &text.to_ascii_lowercase(), &[0], text].concat()
            }
            (None, _) => original,
        })
    }
}

const NUMBER_KEY_BYTES: usize = 10;

/// Bytes that sort as numbers do: the nearest float, and then how far an integer is from that.
fn number_key(number: &Value) -> [u8; NUMBER_KEY_BYTES] {
    let (nearest, rest) = match *number {
        Value::Int(number) => (number as f64, (i128::from(number) - number as f64 as i128) as i16),
        // Without the sign of a zero.
        Value::Float(number) => (number + 0.0, 0),
        _ => (0.0, 0),
    };
    let bits = if nearest < 0.0 { !nearest.to_bits() } else { nearest.to_bits() | 1 << 63 };
    let mut key = [0; NUMBER_KEY_BYTES];
    key[..8].copy_from_slice(&bits.to_be_bytes());
    key[8..].copy_from_slice(&(rest.cast_unsigned() ^ 1 << 15).to_be_bytes());
    key
}

fn decode(encoded: &[u8]) -> Option<ValueRef<'_>> {
    let (first, rest) = encoded.split_first()?;
    match *first {
        NUMBER => decode(rest.get(NUMBER_KEY_BYTES..).filter(|original| original.first() != Some(&NUMBER))?),
        b'i' => Some(ValueRef::Integer(i64::from_be_bytes(rest.try_into().ok()?))),
        b'r' => Some(ValueRef::Real(f64::from_be_bytes(rest.try_into().ok()?))),
        TEXT => Some(ValueRef::Text(rest)),
        FOLDED_TEXT => rest.get(rest.len() / 2 + 1..).map(ValueRef::Text),
        _ => Some(ValueRef::Blob(rest)),
    }
}

/// Registers the collation with which tables declare their numeric ids.
pub(crate) fn register_id_collation(connection: &Connection) -> Result<()> {
    connection.create_collation(ID_COLLATION, |left, right| NumericId::new(left).cmp(&NumericId::new(right)))
}

/// Registers what rewritten queries use.
pub(crate) fn register(connection: &Connection) -> Result<()> {
    let compare = |call: &Context<'_>, other: usize| Rule::of(call).compare(call.get_raw(1), call.get_raw(other));
    connection.create_scalar_function(NORMALIZE, 2, PURE, |call| Ok(Rule::of(call).normalize(call.get_raw(1))))?;
    connection.create_scalar_function(COMPARE, 3, PURE, move |call| Ok(compare(call, 2).map(|order| order as i8)))?;
    connection.create_scalar_function(BETWEEN, 4, PURE, move |call| {
        Ok(match (compare(call, 2).map(Ordering::is_ge), compare(call, 3).map(Ordering::is_le)) {
            (Some(false), _) | (_, Some(false)) => Some(false),
            (low, high) => low.and(high),
        })
    })?;
    connection.create_scalar_function(NULL_IF, 3, PURE, move |call| {
        Ok(if compare(call, 2) == Some(Ordering::Equal) { Output::Null } else { call.get_raw(1).into() })
    })?;
    connection.create_scalar_function(ENCODE, 2, PURE, |call| Ok(Rule::of(call).encode(call.get_raw(1))))?;
    connection.create_scalar_function(DECODE, 1, PURE, |call| {
        Ok(call.get_raw(0).as_blob().ok().and_then(decode).map_or(Output::Null, Output::from))
    })?;
    connection.create_collation(UNTYPED_COLLATION, |left, right| {
        let key = |text: &str| Rule::Untyped.encode(ValueRef::Text(text.as_bytes()));
        key(left).cmp(&key(right))
    })
}
