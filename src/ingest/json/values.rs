//! The values of JSON that are spelled for their columns, because JSON has one kind of number and no dates.

use std::collections::HashMap;

use crate::options::{Options, Target};
use crate::values::{Decimal, Word, spelled_as_declared};
use ddb_model::{Code, ColumnProfile, ColumnType, Failure, Meaning};

/// No integer of 64 bits has more digits.
const MAX_DIGITS: usize = 19;

/// Converts the values of one file.
pub(super) struct JsonValues {
    target: Target,
    options: Options,
    /// The columns by name, each with its type and its profile.
    columns: HashMap<Vec<u8>, (ColumnType, Option<ColumnProfile>)>,
}

impl JsonValues {
    pub(super) fn new(target: &Target, options: &Options) -> JsonValues {
        let profiles: HashMap<&str, &ColumnProfile> =
            target.profiles().iter().map(|profile| (profile.name.as_str(), profile)).collect();
        let column = |(name, kind): &(String, ColumnType)| {
            (name.clone().into_bytes(), (*kind, profiles.get(name.as_str()).copied().cloned()))
        };
        let columns = target.columns.iter().map(column).collect();
        JsonValues { target: target.clone(), options: options.clone(), columns }
    }

    /// Whether any text may be a date that has to be converted.
    pub(super) fn reads_dates(&self) -> bool {
        self.options.dates.is_some()
    }

    pub(super) fn is_integer(&self, column: &[u8]) -> bool {
        matches!(self.columns.get(column), Some((ColumnType::Int, _)))
    }

    /// The JSON that a column needs for a value; `None` if that is the value itself.
    ///
    /// # Errors
    /// It is a time in the user's format that its column cannot take.
    pub(super) fn convert(&self, column: &[u8], value: &[u8]) -> Result<Option<String>, Failure> {
        let Some(&(kind, ref profile)) = self.columns.get(column) else { return Ok(None) };
        let Ok(value) = std::str::from_utf8(value) else { return Ok(None) };
        if !value.starts_with('"') {
            let is_respelled = kind == ColumnType::Int && has_fraction_or_exponent(value.as_bytes());
            return Ok(is_respelled.then(|| exact_integer(value)).flatten().map(|number| number.to_string()));
        }
        let Some(form) = &self.options.dates else { return Ok(None) };
        let profile = profile.as_ref();
        let takes_times = matches!(kind, ColumnType::Date | ColumnType::Timestamp)
            || profile.is_some_and(|profile| profile.meaning.is_time() || profile.meaning == Meaning::Integer);
        let text = serde_json::from_str::<String>(value).ok();
        let Some(text) = text.filter(|text| takes_times && form.read(text.trim()).is_some()) else { return Ok(None) };
        match spelled_as_declared(&text, true, kind, profile, &mut Decimal::Point, &self.options) {
            Ok(Word::Made(time)) => Ok(Some(serde_json::Value::from(time).to_string())),
            Ok(Word::Same | Word::Null) => Ok(None),
            Err(hint) => {
                let name = String::from_utf8_lossy(column);
                Err(Failure { hint, ..Failure::new(Code::TypeMismatch, self.target.misfit(&name, kind, &text)) })
            }
        }
    }
}

/// Whether a value is a number that is not written as an integer.
pub(crate) fn has_fraction_or_exponent(value: &[u8]) -> bool {
    matches!(value.first(), Some(b'0'..=b'9' | b'-')) && memchr::memchr3(b'.', b'e', b'E', value).is_some()
}

/// The integer that a number such as `3.0` or `1.5e3` is. It goes by the digits, which a float could round.
pub(crate) fn exact_integer(number: &str) -> Option<i64> {
    serde_json::from_str::<serde_json::Number>(number).ok()?;
    let (mantissa, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = format!("{whole}{fraction}");
    let significant = digits.trim_end_matches('0');
    if significant.trim_start_matches('-').is_empty() {
        return Some(0);
    }
    let shift = i64::from(exponent.parse::<i32>().ok()?) + whole.len() as i64 - significant.len() as i64;
    let zeros = usize::try_from(shift).ok().filter(|zeros| *zeros <= MAX_DIGITS)?;
    format!("{significant}{}", "0".repeat(zeros)).parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_numbers_are_read_by_their_digits() {
        for (number, expected) in [
            ("3.0", Some(3)),
            ("-300.00", Some(-300)),
            ("-0.0", Some(0)),
            ("1.5e3", Some(1_500)),
            ("1200E-2", Some(12)),
            ("0.05e+2", Some(5)),
            ("9007199254740993.0", Some(9_007_199_254_740_993)),
            ("3.5", None),
            ("3.0000000000000000001", None),
            ("1e19", None),
            ("1e999999999", None),
            ("3.", None),
        ] {
            assert_eq!(exact_integer(number), expected, "{number}");
        }
    }
}
