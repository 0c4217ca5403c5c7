//! Parsing of JSON objects that map column names to values: exact, ordered, without repeated names.

use std::collections::HashSet;
use std::fmt;
use std::marker::PhantomData;

use serde::de::{Deserialize, Deserializer, Error as _, MapAccess, Visitor};
use serde_json::value::RawValue;

use crate::json::without_place;
use ddb_model::{Decimal, Value, normalize_name};

/// Up to this many columns, repeated names are found by linear search.
const MAX_LINEAR_SEARCH: usize = 16;

/// The entries of an object in their original order, without repeated names. `T` is `Exact` or `String`.
pub(crate) struct Columns<T>(pub(crate) Vec<(String, T)>);

/// A value with all its digits.
pub(crate) struct Exact(pub(crate) Value);

impl<'de> Deserialize<'de> for Exact {
    fn deserialize<D: Deserializer<'de>>(reader: D) -> Result<Self, D::Error> {
        let raw = <&RawValue>::deserialize(reader)?;
        Value::parse_json(raw.get()).map(Exact).map_err(|said| D::Error::custom(without_place(&said)))
    }
}

/// A value in an imported file.
pub(crate) enum FileValue<'a> {
    /// An integer of any size, whose column decides how it is kept.
    Integer(&'a str),
    Other(Value),
}

impl<'de> Deserialize<'de> for FileValue<'de> {
    fn deserialize<D: Deserializer<'de>>(reader: D) -> Result<Self, D::Error> {
        let text = <&RawValue>::deserialize(reader)?.get();
        if text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-') {
            return Ok(FileValue::Integer(text));
        }
        Value::parse_json(text).map(FileValue::Other).map_err(|said| D::Error::custom(without_place(&said)))
    }
}

/// A value in an answer. A number keeps its places, as that of a decimal column has them: `12.50`.
pub(crate) struct Answered(pub(crate) Value);

impl<'de> Deserialize<'de> for Answered {
    fn deserialize<D: Deserializer<'de>>(reader: D) -> Result<Self, D::Error> {
        let text = <&RawValue>::deserialize(reader)?.get();
        let value = Value::parse_json(text).map_err(|said| D::Error::custom(without_place(&said)))?;
        let is_decimal = matches!(value, Value::Float(number) if (text.ends_with('0') || number.abs() < 1e-4)
            && !text.contains(['e', 'E'])
            && serde_json::to_string(&number).is_ok_and(|shortest| shortest != text));
        Ok(Answered(is_decimal.then(|| Decimal::parse(text)).flatten().map_or(value, Value::Decimal)))
    }
}

/// A row id: a string, or an integer that is converted to its decimal text.
pub(crate) struct RowId(pub(crate) String);

impl<'de> Deserialize<'de> for RowId {
    fn deserialize<D: Deserializer<'de>>(reader: D) -> Result<Self, D::Error> {
        match Exact::deserialize(reader)?.0 {
            Value::Text(text) => Ok(RowId(text)),
            Value::Int(number) => Ok(RowId(number.to_string())),
            _ => Err(D::Error::custom("row_id must be a string or an integer")),
        }
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Columns<T> {
    fn deserialize<D: Deserializer<'de>>(reader: D) -> Result<Self, D::Error> {
        reader.deserialize_map(Entries(PhantomData))
    }
}

struct Entries<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for Entries<T> {
    type Value = Columns<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object of column names and values")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Columns<T>, A::Error> {
        let mut columns: Vec<(String, T)> = Vec::new();
        let mut seen: HashSet<String> = HashSet::new();
        while let Some(name) = map.next_key::<String>()? {
            let name = if name.is_ascii() { name } else { normalize_name(&name).into_owned() };
            let twice = if columns.len() < MAX_LINEAR_SEARCH {
                columns.iter().any(|(other, _)| *other == name)
            } else {
                if seen.is_empty() {
                    seen.extend(columns.iter().map(|(other, _)| other.clone()));
                }
                !seen.insert(name.clone())
            };
            if twice {
                return Err(A::Error::custom(format_args!("column \"{}\" is given twice", name.escape_debug())));
            }
            let value = map
                .next_value()
                .map_err(|error| A::Error::custom(format_args!("column \"{}\": {error}", name.escape_debug())))?;
            columns.push((name, value));
        }
        Ok(Columns(columns))
    }
}
