//! Comparison of values: numbers exactly, timestamps as instants, everything else, including dates, by the bytes of its
//! text.

use std::borrow::Cow;
use std::cmp::Ordering;

use serde::{Deserialize, Serialize};

use super::json::vanishes;
use super::stored_time::{TimeScale, stored_instant};
use super::time::{instant, is_date};
use crate::{ColumnType, NumericId, Value, ValueRef, decode_base64, encode_base64};

/// A number, integer or float; the two compare exactly, without rounding.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) enum Number {
    Int(i64),
    Float(f64),
}

impl Number {
    /// Parses a number as JSON writes it. Returns `None` if the number would lose digits: an integer beyond 64 bits
    /// stays text, because two of them could not be told apart, and so do `007` and `+7`.
    pub(crate) fn of_text(text: &str) -> Option<Number> {
        let digits = text.strip_prefix('-').unwrap_or(text).as_bytes();
        let begins = match digits {
            [b'0', second, ..] => matches!(second, b'.' | b'e' | b'E'),
            [first, ..] => first.is_ascii_digit(),
            [] => false,
        };
        if !begins || !digits.last().is_some_and(u8::is_ascii_digit) {
            return None;
        }
        if digits.iter().all(u8::is_ascii_digit) { text.parse().ok().map(Number::Int) } else { float(text) }
    }

    fn of_value(value: ValueRef<'_>) -> Option<Number> {
        match value {
            ValueRef::Int(n) => Some(Number::Int(n)),
            ValueRef::Float(f) => Some(Number::Float(f)),
            ValueRef::Decimal(number) => Some(Number::Float(number.to_float())),
            ValueRef::Text(text) => Number::of_text(text),
            ValueRef::Null | ValueRef::Bool(_) | ValueRef::Json(_) | ValueRef::Bytes(_) => None,
        }
    }

    /// The greatest integer that is not above this number.
    pub(crate) fn floor(self) -> i128 {
        match self {
            Number::Int(n) => n.into(),
            Number::Float(f) => f.floor() as i128,
        }
    }

    /// The least integer that is not below this number.
    pub(crate) fn ceil(self) -> i128 {
        match self {
            Number::Int(n) => n.into(),
            Number::Float(f) => f.ceil() as i128,
        }
    }
}

impl Ord for Number {
    fn cmp(&self, other: &Number) -> Ordering {
        match (*self, *other) {
            (Number::Int(a), Number::Int(b)) => a.cmp(&b),
            (Number::Int(a), Number::Float(b)) => int_with_float(a, b),
            (Number::Float(a), Number::Int(b)) => int_with_float(b, a).reverse(),
            // There is no NaN: neither JSON nor `float` produces one.
            (Number::Float(a), Number::Float(b)) => a.partial_cmp(&b).unwrap_or(Ordering::Equal),
        }
    }
}

impl PartialOrd for Number {
    fn partial_cmp(&self, other: &Number) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Number {
    fn eq(&self, other: &Number) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Number {}

/// Compares without converting the integer to a float, which would round it beyond 2^53.
fn int_with_float(int: i64, float: f64) -> Ordering {
    // As floats: one more than the largest integer, and the smallest integer.
    const END: f64 = 9_223_372_036_854_775_808.0;
    if float >= END {
        return Ordering::Less;
    }
    if float < -END {
        return Ordering::Greater;
    }
    let whole = float.trunc();
    int.cmp(&(whole as i64)).then(0.0.partial_cmp(&(float - whole)).unwrap_or(Ordering::Equal))
}

/// Parses a finite float.
fn float(text: &str) -> Option<Number> {
    let float: f64 = text.parse().ok()?;
    (float.is_finite() && !vanishes(text, float)).then_some(Number::Float(float))
}

/// The value in a filter, parsed for the column's type.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Literal {
    Number(Number),
    Bool(bool),
    Instant(i128),
    Text(String),
    Bytes(Vec<u8>),
    /// A bound for the row ids of a table with numeric ids.
    NumericId(String),
    /// For a `variant` or exact column: a number, a text or bytes, which also compares with values of the other classes.
    Variant(Box<Literal>),
    /// For a column that is declared as a time: an instant, and the number if it was written as one.
    StoredTime(i128, Option<Number>),
    /// For a column of an application: a time, and how stored values are read as such.
    Time(TimeScale, i128),
    /// For an exact `BOOLEAN`: a number, beside which `t` and `f` sort as 1 and 0.
    Truth(Box<Literal>),
    /// For a column of type `any`: everything that the text could stand for.
    Untyped {
        text: String,
        number: Option<Number>,
        json: Option<serde_json::Value>,
    },
}

impl Literal {
    /// Parses `text` for comparison with a column of type `kind`; `None` if it does not fit.
    pub(crate) fn read(kind: ColumnType, text: &str) -> Option<Literal> {
        match kind {
            ColumnType::Text => Some(Literal::Text(text.into())),
            ColumnType::Bool => text.parse().ok().map(Literal::Bool),
            ColumnType::Timestamp => instant(text).map(Literal::Instant),
            ColumnType::Date => is_date(text).then(|| Literal::Text(text.into())),
            ColumnType::Float | ColumnType::Decimal(_) => float(text).map(Literal::Number),
            ColumnType::Bytes => decode_base64(text).map(Literal::Bytes),
            ColumnType::Int => {
                // A filter may use a fraction: `.gt=1.5`. An integer beyond 64 bits is a mistake.
                let fraction = || float(text).filter(|_| text.contains(['.', 'e', 'E']));
                text.parse().ok().map(Number::Int).or_else(fraction).map(Literal::Number)
            }
            ColumnType::Any => Some(Literal::loose(text)),
            ColumnType::Exact(_) => Some(match Literal::read(kind.for_commands(), text)? {
                literal @ (Literal::Variant(_) | Literal::Untyped { .. }) => literal,
                Literal::Bool(truth) => Literal::Variant(Box::new(Literal::Number(Number::Int(truth.into())))),
                literal => Literal::Variant(Box::new(literal)),
            }),
            ColumnType::Variant => Some(Literal::Variant(Box::new(
                match super::variant::with_affinity(Value::Text(text.into())).ok()? {
                    Value::Text(text) => Literal::Text(text),
                    number => Literal::Number(Number::of_value((&number).into())?),
                },
            ))),
            // A word in JSON quotes is text, never a number.
            ColumnType::Json => match serde_json::from_str(text) {
                Ok(quoted) => Some(Literal::Text(quoted)),
                Err(_) => Some(Literal::loose(text)),
            },
        }
    }

    /// Parses `text` for comparison with stored times.
    pub(crate) fn stored_time(text: &str) -> Option<Literal> {
        let value = super::variant::with_affinity(Value::Text(text.into())).ok()?;
        Some(Literal::StoredTime(stored_instant((&value).into())?, Number::of_value((&value).into())))
    }

    fn loose(text: &str) -> Literal {
        let json = if text.starts_with(['{', '[']) { serde_json::from_str(text).ok() } else { None };
        Literal::Untyped { text: text.into(), number: Number::of_text(text), json }
    }

    /// The number or text of a literal for a `variant` column, or else itself.
    pub(crate) fn plain(&self) -> &Literal {
        if let Literal::Variant(inner) = self { inner } else { self }
    }

    /// The literal as a number, in a numeric column.
    pub(crate) fn number(&self) -> Option<Number> {
        match self {
            Literal::Number(number) => Some(*number),
            _ => None,
        }
    }

    /// Compares `value` with the literal; `None` for null and for values that are not comparable.
    pub(crate) fn compare(&self, value: ValueRef<'_>) -> Option<Ordering> {
        match (value, self) {
            (ValueRef::Null, _) => None,
            (ValueRef::Int(_) | ValueRef::Float(_), Literal::StoredTime(_, Some(number))) => {
                Some(Number::of_value(value)?.cmp(number))
            }
            (ValueRef::Text(letter @ ("t" | "f")), Literal::Truth(number)) => {
                number.compare(ValueRef::Bool(letter == "t"))
            }
            (_, Literal::Truth(number)) => number.compare(value),
            (_, Literal::Time(scale, nanos)) => Some(scale.read(value)?.cmp(nanos)),
            (_, Literal::StoredTime(nanos, _)) => Some(stored_instant(value)?.cmp(nanos)),
            (ValueRef::Int(_) | ValueRef::Float(_), Literal::Variant(inner)) => {
                inner.compare(value).or(Some(Ordering::Less))
            }
            (ValueRef::Bool(truth), Literal::Variant(_)) => self.compare(ValueRef::Int(truth.into())),
            (ValueRef::Text(_), Literal::Variant(inner)) if matches!(**inner, Literal::Bytes(_)) => {
                Some(Ordering::Less)
            }
            (_, Literal::Variant(inner)) => inner.compare(value).or(Some(Ordering::Greater)),
            (_, Literal::Untyped { text, number, .. }) => {
                match number.and_then(|number| Some((Number::of_value(value)?, number))) {
                    Some((own, number)) => Some(own.cmp(&number)),
                    None => Some(shown(value).as_ref().cmp(text)),
                }
            }
            (ValueRef::Int(own), Literal::Number(number)) => Some(Number::Int(own).cmp(number)),
            (ValueRef::Float(own), Literal::Number(number)) => Some(Number::Float(own).cmp(number)),
            (ValueRef::Decimal(own), Literal::Number(number)) => Some(Number::Float(own.to_float()).cmp(number)),
            (ValueRef::Bytes(own), Literal::Bytes(bytes)) => Some(own.cmp(bytes)),
            (ValueRef::Bool(own), Literal::Bool(word)) => Some(own.cmp(word)),
            (ValueRef::Text(own), Literal::Instant(word)) => Some(instant(own)?.cmp(word)),
            (ValueRef::Text(own), Literal::NumericId(word)) => Some(NumericId::new(own).cmp(&NumericId::new(word))),
            (ValueRef::Text(own), Literal::Text(word)) => Some(own.cmp(word.as_str())),
            _ => None,
        }
    }

    /// Whether `value` equals the literal; for arrays and objects the order of keys does not matter.
    pub(crate) fn equals(&self, value: ValueRef<'_>) -> bool {
        if let (ValueRef::Json(own), Literal::Untyped { json: Some(word), .. }) = (value, self) {
            return serde_json::from_str::<serde_json::Value>(own).is_ok_and(|own| own == *word);
        }
        self.compare(value) == Some(Ordering::Equal)
    }
}

/// Compares two numbers exactly; `None` if either is not a number, or is text.
pub fn compare_numbers(one: ValueRef<'_>, other: ValueRef<'_>) -> Option<Ordering> {
    let number = |value| if matches!(value, ValueRef::Text(_)) { None } else { Number::of_value(value) };
    Some(number(one)?.cmp(&number(other)?))
}

/// The number that a text counts as in a column of type `any`.
pub fn untyped_number(text: &str) -> Option<Value> {
    Number::of_text(text).map(|number| match number {
        Number::Int(number) => Value::Int(number),
        Number::Float(number) => Value::Float(number),
    })
}

/// Compares two values as a filter on a column of type `any` does: as numbers if both are or spell one, else as texts.
pub fn compare_untyped(one: ValueRef<'_>, other: ValueRef<'_>) -> Ordering {
    match Number::of_value(other).and_then(|other| Some((Number::of_value(one)?, other))) {
        Some((one, other)) => one.cmp(&other),
        None => shown(one).cmp(&shown(other)),
    }
}

/// The text of a value, as displayed.
pub(crate) fn shown<'v>(value: impl Into<ValueRef<'v>>) -> Cow<'v, str> {
    let scalar = |value: Value| {
        let mut text = String::new();
        value.write_json(&mut text);
        Cow::Owned(text)
    };
    match value.into() {
        ValueRef::Text(text) | ValueRef::Json(text) => Cow::Borrowed(text),
        ValueRef::Null => scalar(Value::Null),
        ValueRef::Bool(truth) => scalar(Value::Bool(truth)),
        ValueRef::Int(number) => scalar(Value::Int(number)),
        ValueRef::Float(number) => scalar(Value::Float(number)),
        ValueRef::Decimal(number) => Cow::Owned(number.to_string()),
        ValueRef::Bytes(bytes) => Cow::Owned(encode_base64(bytes)),
    }
}

/// A value as a sort key. In a column of type `any`, numbers and numeric texts come first; other values follow by the
/// bytes of their text.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum SortKey {
    Bool(bool),
    Instant(i128),
    Number(Number),
    Text(Vec<u8>),
    /// Bytes in a `variant` column, which follow all texts.
    Blob(Vec<u8>),
}

/// How the texts of a column sort.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TextOrder {
    /// Whether the case of ASCII letters is ignored.
    pub(crate) nocase: bool,
    /// Whether a long text is cut and followed by its hash, as in an index.
    pub(crate) is_indexed: bool,
}

impl SortKey {
    /// How many bytes of a text an index has, and a cursor, which has to fit into a URL.
    pub(crate) const TEXT: usize = 512;

    /// The size of the hash that follows them in an index.
    pub(crate) const HASH: usize = 32;

    /// The sort key of a text, or of bytes.
    pub(crate) fn of_text(text: &[u8], order: TextOrder) -> SortKey {
        SortKey::Text(SortKey::shortened(text, order))
    }

    fn shortened(text: &[u8], TextOrder { nocase, is_indexed }: TextOrder) -> Vec<u8> {
        let text = if nocase { Cow::Owned(text.to_ascii_lowercase()) } else { Cow::Borrowed(text) };
        if !is_indexed || text.len() <= SortKey::TEXT {
            return text.into_owned();
        }
        [&text[..SortKey::TEXT], ring::digest::digest(&ring::digest::SHA256, &text).as_ref()].concat()
    }

    /// Cuts a whole text as an index does.
    pub(crate) fn cut(&mut self) {
        if let SortKey::Text(text) | SortKey::Blob(text) = self {
            *text = SortKey::shortened(text, TextOrder { nocase: false, is_indexed: true });
        }
    }

    /// The bytes that an index keeps of a text that it cuts.
    pub(crate) fn beginning(&self) -> Option<&[u8]> {
        let (SortKey::Text(text) | SortKey::Blob(text)) = self else { return None };
        (text.len() > SortKey::TEXT).then(|| &text[..SortKey::TEXT])
    }

    /// The sort key of a value in a column of type `kind`; `None` for null.
    pub(crate) fn new(kind: ColumnType, value: &Value, order: TextOrder) -> Option<SortKey> {
        let text = |value: &Value| SortKey::of_text(shown(value).as_bytes(), order);
        let loose = |value: &Value| Number::of_value(value.into()).map_or_else(|| text(value), SortKey::Number);
        Some(match (kind, value) {
            (_, Value::Null) => return None,
            (ColumnType::Bool, Value::Bool(truth)) => SortKey::Bool(*truth),
            (ColumnType::Timestamp, Value::Text(own)) => instant(own).map_or_else(|| text(value), SortKey::Instant),
            (ColumnType::Exact(_), Value::Bool(truth)) => SortKey::Number(Number::Int((*truth).into())),
            (ColumnType::Variant | ColumnType::Exact(_), Value::Bytes(bytes)) => {
                SortKey::Blob(SortKey::shortened(bytes, TextOrder { nocase: false, ..order }))
            }
            (ColumnType::Variant | ColumnType::Exact(_), Value::Text(_)) => text(value),
            (ColumnType::Variant | ColumnType::Exact(_), _) => loose(value),
            (_, Value::Bytes(bytes)) => SortKey::of_text(bytes, TextOrder { nocase: false, ..order }),
            (ColumnType::Text | ColumnType::Date, _) => text(value),
            (ColumnType::Any | ColumnType::Int | ColumnType::Float | ColumnType::Json | ColumnType::Decimal(_), _) => {
                loose(value)
            }
            // A column of these types holds no other values.
            (ColumnType::Bool | ColumnType::Timestamp | ColumnType::Bytes, _) => loose(value),
        })
    }

    /// Approximate size in memory, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            SortKey::Blob(text) | SortKey::Text(text) => size_of::<SortKey>() + text.len(),
            SortKey::Bool(_) | SortKey::Instant(_) | SortKey::Number(_) => size_of::<SortKey>(),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_text_is_a_number_if_json_would_write_it_so_and_no_digit_is_lost() {
        for text in ["0", "-0", "7", "-7", "1.0", "0.5", "1e5", "1E-5", "-0.0e+7", "9223372036854775807"] {
            assert!(Number::of_text(text).is_some(), "{text}");
        }
        for text in [
            "",
            "-",
            "+7",
            "007",
            "01.5",
            "1.",
            ".5",
            " 7",
            "7 ",
            "1e",
            "inf",
            "NaN",
            "0x10",
            "1_000",
            "2024-01-01",
            "9223372036854775808",
            "1e400",
            "1e-400",
            "٣",
            "--1",
            "1.2.3",
        ] {
            assert!(Number::of_text(text).is_none(), "{text}");
        }
    }

    #[test]
    fn integers_and_floats_compare_beyond_what_a_float_can_hold() {
        let cmp = |int: i64, float: f64| Number::Int(int).cmp(&Number::Float(float));
        assert_eq!(cmp(9_007_199_254_740_993, 9_007_199_254_740_992.0), Ordering::Greater);
        assert_eq!(cmp(9_007_199_254_740_992, 9_007_199_254_740_992.0), Ordering::Equal);
        assert_eq!(cmp(i64::MAX, 9_223_372_036_854_775_808.0), Ordering::Less);
        assert_eq!(cmp(i64::MIN, -9_223_372_036_854_775_808.0), Ordering::Equal);
        assert_eq!(cmp(i64::MIN, -1e300), Ordering::Greater);
        assert_eq!(cmp(1, 1.5), Ordering::Less);
        assert_eq!(cmp(-1, -1.5), Ordering::Greater);
        assert_eq!(cmp(0, -0.0), Ordering::Equal);
    }

    /// Every finite float is a whole number of 2^-1074; compared digit by digit after the point.
    fn oracle(a: &str, b: &str) -> Ordering {
        let parts = |text: &str| -> (bool, String, String) {
            let (sign, text) = text.strip_prefix('-').map_or((false, text), |rest| (true, rest));
            let (whole, rest) = text.split_once('.').unwrap_or((text, ""));
            (sign, format!("{whole:0>400}"), format!("{rest:0<1100}"))
        };
        let ((a_minus, a_whole, a_rest), (b_minus, b_whole, b_rest)) = (parts(a), parts(b));
        let sizes = (a_whole + &a_rest).cmp(&(b_whole + &b_rest));
        let zero = |text: &str| !text.contains(|c: char| matches!(c, '1'..='9'));
        match (a_minus && !zero(a), b_minus && !zero(b)) {
            (false, false) => sizes,
            (true, true) => sizes.reverse(),
            (true, false) => Ordering::Less,
            (false, true) => Ordering::Greater,
        }
    }

    fn number() -> impl Strategy<Value = (Number, String)> {
        let near = prop_oneof![Just(0_i64), Just(1 << 53), Just(-(1 << 53)), Just(i64::MAX), Just(i64::MIN)];
        let ints = prop_oneof![
            any::<i64>(),
            -3..4_i64,
            (near, -3..4_i64).prop_map(|(middle, off)| middle.saturating_add(off))
        ];
        let floats = prop_oneof![
            any::<f64>().prop_filter("finite", |f| f.is_finite()),
            (-8..9_i32).prop_map(|n| f64::from(n) / 2.0),
            ints.clone().prop_map(|n| n as f64),
        ];
        prop_oneof![
            ints.prop_map(|n| (Number::Int(n), n.to_string())),
            // With so many digits every float is written exactly.
            floats.prop_map(|f| (Number::Float(f), format!("{f:.1100}"))),
        ]
    }

    proptest! {
        #[test]
        fn numbers_compare_as_their_digits_do((a, a_digits) in number(), (b, b_digits) in number()) {
            prop_assert_eq!(a.cmp(&b), oracle(&a_digits, &b_digits));
        }
    }
}
