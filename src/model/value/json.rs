//! A strict parser for one JSON value.
//!
//! It refuses what JSON parsers treat differently and what would change the value: repeated keys, integers beyond 64
//! bits, and floats that overflow or underflow to zero. An array or object keeps its text without white space.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error as _, MapAccess, SeqAccess, Visitor};

use crate::Value;

/// Parses JSON text into a value. The error says what is wrong and where. Replicas use it, so its rules never change.
pub(crate) fn parse(text: &str) -> Result<Value, String> {
    parse_with(text, |token| number(token).map(drop))
}

/// As `parse`, but an array or object may have integers of any size, since it keeps their digits.
pub(super) fn parse_input(text: &str) -> Result<Value, String> {
    parse_with(text, |token| if token.contains(['.', 'e', 'E']) { number(token).map(drop) } else { Ok(()) })
}

/// Checks a number within an array or object.
type CheckNumber = fn(&str) -> Result<(), String>;

fn parse_with(text: &str, check_number: CheckNumber) -> Result<Value, String> {
    let text = text.trim_matches([' ', '\t', '\r', '\n']);
    let said = |error: serde_json::Error| error.to_string();
    Ok(match text.as_bytes().first() {
        Some(b'"') => Value::Text(serde_json::from_str(text).map_err(said)?),
        Some(b'{' | b'[') => {
            let mut reader = serde_json::Deserializer::from_str(text);
            Strict.deserialize(&mut reader).and_then(|()| reader.end()).map_err(said)?;
            Value::Json(compact(text, check_number)?)
        }
        Some(b'-' | b'0'..=b'9') => number(text)?,
        _ => match serde_json::from_str::<Option<bool>>(text).map_err(said)? {
            Some(truth) => Value::Bool(truth),
            None => Value::Null,
        },
    })
}

fn number(text: &str) -> Result<Value, String> {
    let float: f64 = serde_json::from_str(text).map_err(|error| error.to_string())?;
    if vanishes(text, float) {
        return Err(format!("the number {} is too small for a float", short(text)));
    }
    if text.contains(['.', 'e', 'E']) {
        return Ok(Value::Float(float));
    }
    text.parse().map(Value::Int).map_err(|_| format!("the integer {} does not fit in 64 bits", short(text)))
}

/// Converts an integer beyond 64 bits to a float if its digits are the ones that programs write for that float:
/// JavaScript writes 1e19 as 10000000000000000000.
pub(super) fn large(text: &str) -> Option<Value> {
    let text = text.trim_matches([' ', '\t', '\r', '\n']);
    let float: f64 = text.parse().ok()?;
    (text.ends_with(|c: char| c.is_ascii_digit()) && float.to_string() == text).then_some(Value::Float(float))
}

/// Whether a number other than zero becomes zero as a float.
pub(super) fn vanishes(text: &str, float: f64) -> bool {
    let digits = text.split(['e', 'E']).next().unwrap_or_default();
    float == 0.0 && digits.contains(|c: char| matches!(c, '1'..='9'))
}

fn short(text: &str) -> &str {
    text.get(..40).unwrap_or(text)
}

/// Removes white space between tokens and checks numbers; `text` must be valid JSON.
fn compact(text: &str, check_number: CheckNumber) -> Result<String, String> {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let length = match first {
            ' ' | '\t' | '\r' | '\n' => {
                rest = &rest[1..];
                continue;
            }
            '"' => string_length(rest),
            '-' | '0'..='9' => {
                let end = rest.find([',', ']', '}', ' ', '\t', '\r', '\n']).unwrap_or(rest.len());
                check_number(&rest[..end])?;
                end
            }
            other => other.len_utf8(),
        };
        out.push_str(&rest[..length]);
        rest = &rest[length..];
    }
    Ok(out)
}

/// The length of the string literal at the start of `text`, including quotes.
fn string_length(text: &str) -> usize {
    let mut escaped = false;
    for (at, byte) in text.bytes().enumerate().skip(1) {
        match byte {
            _ if escaped => escaped = false,
            b'\\' => escaped = true,
            b'"' => return at + 1,
            _ => {}
        }
    }
    text.len()
}

/// Visits any JSON value and refuses repeated keys, without building anything.
struct Strict;

impl<'de> DeserializeSeed<'de> for Strict {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, reader: D) -> Result<(), D::Error> {
        reader.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Strict {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_bool<E>(self, _: bool) -> Result<(), E> {
        Ok(())
    }

    fn visit_i64<E>(self, _: i64) -> Result<(), E> {
        Ok(())
    }

    fn visit_u64<E>(self, _: u64) -> Result<(), E> {
        Ok(())
    }

    fn visit_f64<E>(self, _: f64) -> Result<(), E> {
        Ok(())
    }

    fn visit_str<E>(self, _: &str) -> Result<(), E> {
        Ok(())
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        while items.next_element_seed(Strict)?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<(), A::Error> {
        let mut seen = std::collections::HashSet::new();
        while let Some(key) = entries.next_key::<String>()? {
            if let Some(key) = seen.replace(key) {
                return Err(A::Error::custom(format_args!("the key {key:?} is given twice")));
            }
            entries.next_value_seed(Strict)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_keep_every_digit_and_the_order_of_keys() {
        assert_eq!(parse("9223372036854775807"), Ok(Value::Int(i64::MAX)));
        assert_eq!(parse("-9223372036854775808"), Ok(Value::Int(i64::MIN)));
        assert_eq!(parse(" 0.1 "), Ok(Value::Float(0.1)));
        assert_eq!(parse("0.0e7"), Ok(Value::Float(0.0)));
        assert_eq!(parse("null"), Ok(Value::Null));
        let text = r#" { "b" : [ 1 , 2.50 ] , "a" : " x \" , y " } "#;
        assert_eq!(parse(text), Ok(Value::Json(r#"{"b":[1,2.50],"a":" x \" , y "}"#.into())));
    }

    #[test]
    fn a_large_whole_number_is_a_float_if_it_keeps_its_digits() {
        for (text, float) in [("10000000000000000000", 1e19), (" -18000000000000000000 ", -1.8e19)] {
            assert_eq!(Value::parse_json(text), Ok(Value::Float(float)));
        }
        for text in ["9223372036854775808", "10000000000000000001", "1e400", "inf", "[1e-400]"] {
            assert!(Value::parse_json(text).is_err(), "{text}");
        }
        assert_eq!(Value::parse_json("[ 18446744073709551615 ]"), Ok(Value::Json("[18446744073709551615]".into())));
        // Entries of the log have this text as a word for a json column, and it was refused.
        assert!(parse("10000000000000000000").is_err());
    }

    #[test]
    fn what_would_change_is_refused() {
        for bad in [
            "9223372036854775808",
            "18446744073709551616",
            "1e400",
            "1e-400",
            "[-0.5E-999]",
            "[18446744073709551616]",
            r#"{"a":1,"a":2}"#,
            r#"[{"a":{"b":1,"b":1}}]"#,
            r#""\ud800""#,
            "[1",
            "nul",
            "",
            "01",
            "[1]x",
            "NaN",
        ] {
            assert!(parse(bad).is_err(), "{bad}");
        }
        assert!(parse(&"[".repeat(100_000)).is_err());
    }
}
