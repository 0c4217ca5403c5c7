//! Conversion of a text in a file to a value of its column's type, as every release of ddb reads it.

use std::borrow::Cow;

use super::decimal::{Decimal, check_whole, has_thousands, number};
use super::timestamps::{day, moment};
use crate::options::Options;
use ddb_model::{
    ColumnProfile, ColumnType, Meaning, StoredFormat, Value, ValueRef, relative_time, shell_option, spelling,
    stored_instant, value_from_text,
};

/// Words that often stand for no value.
const NULL_WORDS: [&str; 21] = [
    "NULL", "null", "nil", "NA", "N/A", "n/a", "NaN", "nan", "None", "(null)", "-", "--", "?", ".", "#N/A", "#DIV/0!",
    "#VALUE!", "#REF!", "#NAME?", "#NUM!", "#NULL!",
];

/// A time from which spans of any length can be subtracted.
const MOST_MS: u64 = 1 << 47;

/// Whether a text often stands for no value.
pub(crate) fn may_mean_null(word: &str) -> bool {
    NULL_WORDS.contains(&word.trim())
}

/// The hint for a text that does not fit and may stand for no value.
pub(crate) fn null_hint(word: &str) -> Option<String> {
    may_mean_null(word).then(|| format!("{} reads it as null", shell_option("null", word)))
}

/// How a text is written as a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Word<'a> {
    /// Unchanged.
    Same,
    /// As null.
    Null,
    /// As this text.
    Made(Cow<'a, str>),
}

/// The timestamp in a text that only looks like ISO 8601, by the user's format. Date cells of a sheet have no format.
fn day_first_time(word: &str, quoted: bool, options: &Options) -> Option<String> {
    let form = options.dates.as_ref().filter(|form| form.contradicts_iso() && (quoted || !options.sheet))?;
    form.read(word.trim()).map(|(time, _)| time)
}

/// Converts `word` to a value of this type.
///
/// # Errors
/// It does not fit, with a hint if there is one.
pub(crate) fn spelled<'a>(
    word: &'a str,
    quoted: bool,
    kind: ColumnType,
    decimal: &mut Decimal,
    options: &Options,
) -> Result<Word<'a>, Option<String>> {
    let texts =
        matches!(kind, ColumnType::Variant | ColumnType::Any | ColumnType::Text | ColumnType::Json | ColumnType::Bytes);
    // A quoted text is not null if the column can hold text. In a source with types all texts are quoted.
    let may_be_null = !quoted || !texts;
    let is_null = || options.null.iter().any(|null| null == word);
    if may_be_null && (word.is_empty() || word == "\\N") || (may_be_null || options.typed) && is_null() {
        return Ok(if word.is_empty() && !quoted { Word::Same } else { Word::Null });
    }
    if matches!(kind, ColumnType::Date | ColumnType::Timestamp)
        && let Some(time) = day_first_time(word, quoted, options)
    {
        let date = if kind == ColumnType::Date { day(&time, None)? } else { None };
        return Ok(Word::Made(date.unwrap_or(time).into()));
    }
    // If a comma may be the decimal separator, a point tells something about the column.
    if texts || is_plain(word.as_bytes(), kind) && (decimal.is_point() || !word.contains('.')) {
        return Ok(Word::Same);
    }
    let trimmed = word.trim();
    if trimmed.is_empty() {
        return Ok(Word::Null);
    }
    let made = |made: Option<String>| made.map_or(Word::Same, |made| Word::Made(made.into()));
    let plain = match kind {
        ColumnType::Exact(_)
        | ColumnType::Variant
        | ColumnType::Any
        | ColumnType::Text
        | ColumnType::Json
        | ColumnType::Bytes => {
            return Ok(Word::Same);
        }
        ColumnType::Bool => {
            Cow::Borrowed(if value_from_text::boolean(trimmed).ok_or(None)? { "true" } else { "false" })
        }
        // Nodes know what now and +30m mean.
        ColumnType::Timestamp if relative_time(trimmed, MOST_MS).is_some() => trimmed.into(),
        ColumnType::Timestamp => return moment(word, options.dates.as_ref()).map(made),
        ColumnType::Date => return day(word, options.dates.as_ref()).map(made),
        ColumnType::Int => {
            check_whole(trimmed, *decimal)?;
            whole(&number(trimmed, decimal)?)?.into()
        }
        ColumnType::Float => exact(number(trimmed, decimal)?)?,
        ColumnType::Decimal(_) => number(trimmed, decimal)?,
    };
    Ok(if plain == word { Word::Same } else { Word::Made(plain) })
}

/// As `spelled`, for a column that an application may have declared. A misfit stays as it is.
pub(crate) fn spelled_as_declared<'a>(
    word: &'a str,
    quoted: bool,
    kind: ColumnType,
    profile: Option<&ColumnProfile>,
    decimal: &mut Decimal,
    options: &Options,
) -> Result<Word<'a>, Option<String>> {
    let Some(profile) = profile else { return spelled(word, quoted, kind, decimal, options) };
    match spelled(word, quoted, kind, decimal, options) {
        Ok(Word::Same) => {}
        Err(hint) if profile.meaning == Meaning::Integer => {
            let time = match spelled(word, quoted, ColumnType::Timestamp, decimal, options) {
                Ok(Word::Made(time)) => time,
                _ => word.into(),
            };
            return Err(profile.refuse_for_integer(&time, None).map_or(hint, |refusal| refusal.hint));
        }
        other => return other,
    }
    let mut seen = *decimal;
    let converted = match profile.meaning {
        Meaning::Number => match number(word.trim(), &mut seen) {
            Ok(number) if number.parse().is_ok_and(f64::is_finite) => {
                *decimal = seen;
                (number != word.trim()).then(|| number.into_owned())
            }
            // The column would read it as a fraction.
            Err(hint) if has_thousands(word.trim()) && word.trim().parse::<f64>().is_ok() => return Err(hint),
            _ => None,
        },
        // A date cell has no spelling of its own.
        Meaning::TimeOfDay if options.sheet && !quoted => profile.respell_time(word),
        Meaning::Timestamp | Meaning::Date
            if options.sheet && !quoted && stored_instant(ValueRef::Text(word)).is_some() =>
        {
            Some(word.into())
        }
        Meaning::Timestamp if let Some(time) = day_first_time(word, quoted, options) => Some(time),
        Meaning::Date if let Some(time) = day_first_time(word, quoted, options) => {
            Some(value_from_text::date(&time).unwrap_or(time))
        }
        // Without a format no time is changed, so that an export comes back as it was.
        _ if options.dates.is_none() || stored_instant(ValueRef::Text(word)).is_some() => None,
        Meaning::Timestamp => moment(word, options.dates.as_ref()).ok().flatten(),
        Meaning::Date => day(word, options.dates.as_ref()).ok().flatten(),
        _ => None,
    };
    converted.map_or(Ok(Word::Same), |made| in_column_format(made, profile, options))
}

/// A converted value; if it is a time, in the format of its column.
fn in_column_format(made: String, profile: &ColumnProfile, options: &Options) -> Result<Word<'static>, Option<String>> {
    // Without `--dates` this is a date cell of a workbook, which stays text in a column without a format.
    let needs_format =
        profile.meaning.is_time() && options.dates.is_some() || profile.format == Some(StoredFormat::Numbers);
    if let Some(refusal) = needs_format.then(|| profile.refuse_without_format(&made, None)).flatten() {
        return Err(Some(format!("{}; {}", refusal.message, refusal.hint.unwrap_or_default())));
    }
    Ok(Word::Made(profile.time_format().and_then(|format| format.convert(&made)).unwrap_or(made).into()))
}

/// Converts a text typed by a person to a value of this type.
///
/// # Errors
/// Why it does not fit, if there is more to say than its type.
pub fn plain_word(word: &str, kind: ColumnType) -> Result<String, Option<String>> {
    match spelled(word, false, kind, &mut Decimal::Point, &Options::default()) {
        Ok(Word::Made(made)) => Ok(made.into_owned()),
        Ok(Word::Same) => Ok(word.into()),
        Ok(Word::Null) => Err(None),
        Err(_) if let Some(Value::Text(time)) = spelling::parse(kind, word) => Ok(time),
        // The options are those for files.
        Err(hint) => {
            let why = hint.iter().filter_map(|hint| hint.split("--").next());
            let why = why.map(|why| why.trim_end().trim_end_matches("use").trim_end_matches([' ', ';']));
            Err(why.filter(|why| !why.is_empty()).map(String::from).next())
        }
    }
}

/// Whether a text is certain to need no conversion. Most texts are.
pub(crate) fn is_plain(word: &[u8], kind: ColumnType) -> bool {
    let digits = |word: &[u8]| !word.is_empty() && word.iter().all(u8::is_ascii_digit);
    match kind {
        ColumnType::Int => {
            let number = word.strip_prefix(b"-").unwrap_or(word);
            digits(number) && number.len() <= 18 && (number[0] != b'0' || word.len() == 1)
        }
        ColumnType::Float | ColumnType::Decimal(_) => {
            let word = word.strip_prefix(b"-").unwrap_or(word);
            let point = word.iter().position(|byte| *byte == b'.').unwrap_or(word.len());
            let (whole, rest) = word.split_at(point);
            digits(whole)
                && word.len() <= 15
                && (whole[0] != b'0' || whole.len() == 1)
                && (rest.is_empty() || digits(&rest[1..]))
        }
        ColumnType::Bool => word == b"true" || word == b"false",
        // The node checks whether the date exists.
        ColumnType::Timestamp => {
            matches!(word, [_, _, _, _, b'-', _, _, b'-', _, _, b'T', _, _, b':', _, _, b':', .., b'Z'])
        }
        ColumnType::Date => matches!(word, [_, _, _, _, b'-', _, _, b'-', b'0'..=b'9', b'0'..=b'9']),
        ColumnType::Exact(_)
        | ColumnType::Variant
        | ColumnType::Any
        | ColumnType::Text
        | ColumnType::Json
        | ColumnType::Bytes => false,
    }
}

/// A normalized integer: `3` for `003` and `3.0`.
fn whole(word: &str) -> Result<String, Option<String>> {
    value_from_text::whole_number(word).map(|number| number.to_string()).ok_or_else(|| {
        let why = if word.contains(['e', 'E']) {
            "spreadsheets write long numbers this way and lose digits: format the column as a number"
        } else {
            "it is not a whole number; a float column takes it"
        };
        let is_number = word.contains(['.', 'e', 'E']) && word.parse().is_ok_and(f64::is_finite);
        is_number.then(|| why.into())
    })
}

/// A number that a float can represent.
fn exact(word: Cow<'_, str>) -> Result<Cow<'_, str>, Option<String>> {
    let rounded = match value_from_text::number(&word) {
        Some(number) if !is_rounded_integer(&word, number) => return Ok(word),
        None if word.parse::<i128>().is_err() => None,
        _ => word.parse::<f64>().ok(),
    };
    Err(rounded.map(|number| format!("a float would keep it as {number}; a text column keeps all digits")))
}

/// Whether `word` is an integer with a point or an exponent, and `number` does not have its digits. Floats above 2^53
/// skip integers.
fn is_rounded_integer(word: &str, number: f64) -> bool {
    if number.abs() < 2_f64.powi(53) {
        return false;
    }
    let digits = |text: &str| {
        let digits: String =
            text.chars().take_while(|c| !matches!(c, 'e' | 'E')).filter(char::is_ascii_digit).collect();
        digits.trim_matches('0').to_string()
    };
    let written = digits(word);
    let is_integer = written.len() <= format!("{:.0}", number.abs()).len();
    is_integer
        && written != digits(&format!("{number:.*e}", written.len() - 1))
        && written != digits(&format!("{number:e}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said(word: &str, kind: ColumnType, decimal: &mut Decimal) -> Result<String, Option<String>> {
        match spelled(word, false, kind, decimal, &Options::default())? {
            Word::Same => Ok(word.into()),
            Word::Null => Ok("null".into()),
            Word::Made(made) => Ok(made.into()),
        }
    }

    #[test]
    fn words_that_can_mean_one_thing_become_values() {
        for (kind, pairs) in [
            (
                ColumnType::Bool,
                &[("TRUE", "true"), ("f", "false"), ("Yes", "true"), ("0", "false"), ("\\N", "null")][..],
            ),
            (ColumnType::Int, &[(" 7 ", "7"), ("3.0", "3"), ("007", "7"), ("-0", "0"), ("+5", "5"), ("12", "12")]),
            (
                ColumnType::Float,
                &[("1", "1"), (" 2.50", "2.50"), ("1e5", "1e5"), ("10000000000000000000", "10000000000000000000")],
            ),
            (ColumnType::Float, &[("1e23", "1e23"), ("9.9999999999999992e22", "9.9999999999999992e22")]),
            (ColumnType::Date, &[("2001-02-03", "2001-02-03"), (" 2001-02-03 00:00:00", "2001-02-03"), ("", "")]),
            (ColumnType::Text, &[(" 007 ", " 007 "), ("NULL", "NULL"), ("\\N", "null")]),
        ] {
            for (word, wanted) in pairs {
                assert_eq!(said(word, kind, &mut Decimal::Point).as_deref(), Ok(*wanted), "{word}");
            }
        }
    }

    #[test]
    fn what_could_mean_two_things_is_refused_with_the_cause() {
        for (word, kind, hint) in [
            ("1,999", ColumnType::Int, "is it 1999 or 1.999? use --decimal . or --decimal ,"),
            ("1.087.863", ColumnType::Int, "--decimal , reads it as 1087863"),
            ("1,999.99", ColumnType::Float, "--decimal . reads it as 1999.99"),
            ("9007199254740993", ColumnType::Float, "a float would keep it as 9007199254740992"),
            ("9007199254740993.0", ColumnType::Float, "a float would keep it as 9007199254740992"),
            ("9.007199254740993e15", ColumnType::Float, "a float would keep it as 9007199254740992"),
            ("3.5", ColumnType::Int, "it is not a whole number"),
            ("1E+12", ColumnType::Int, "spreadsheets write long numbers this way"),
            ("1.5E+12", ColumnType::Int, "spreadsheets write long numbers this way"),
            ("03/02/2001", ColumnType::Date, "day or month first?"),
            ("2001-02-03 04:05", ColumnType::Date, "it has a time"),
        ] {
            let why = said(word, kind, &mut Decimal::Point).unwrap_err().unwrap();
            assert!(why.starts_with(hint), "{word}: {why}");
        }
        for (word, kind) in [
            ("maybe", ColumnType::Bool),
            ("x", ColumnType::Int),
            ("NaN", ColumnType::Float),
            ("1e999", ColumnType::Float),
        ] {
            assert_eq!(said(word, kind, &mut Decimal::Point), Err(None), "{word}");
        }
    }

    #[test]
    fn a_typed_word_that_does_not_fit_is_explained_without_the_options_for_files() {
        for (word, kind, why) in [
            ("1,999", ColumnType::Int, Some("is it 1999 or 1.999?")),
            ("05/03/2024", ColumnType::Timestamp, Some("day or month first?")),
            ("5/19/2006", ColumnType::Date, None),
            ("soon", ColumnType::Date, Some("a date is written as 2024-03-05")),
            ("x", ColumnType::Int, None),
        ] {
            assert_eq!(plain_word(word, kind), Err(why.map(String::from)), "{word}");
        }
    }

    #[test]
    fn the_first_comma_or_point_tells_what_the_column_has() {
        let float = |words: &[&str], mut decimal| -> Vec<Option<String>> {
            words.iter().map(|word| said(word, ColumnType::Float, &mut decimal).ok()).collect()
        };
        let some = |word: &str| Some(word.to_string());
        assert_eq!(
            float(&["7", "12,50", "1.5", "-0,5"], Decimal::Open),
            [some("7"), some("12.50"), None, some("-0.5")]
        );
        assert_eq!(float(&["1.5", "12,50"], Decimal::Open), [some("1.5"), None]);
        let whole = |word: &str, mut decimal| said(word, ColumnType::Int, &mut decimal);
        let thousands = Err(Some("is it 1000 or 1.000? use --decimal , or --decimal .".into()));
        assert_eq!(whole("1.000", Decimal::Open), thousands, "a point may separate thousands");
        assert_eq!(whole("1.000", Decimal::Comma), Ok("1000".into()));
        assert_eq!((whole("1.000", Decimal::Point), whole("3.0", Decimal::Open)), (Ok("1".into()), Ok("3".into())));
        let words = ["1,234.50", "1,234", "12.5", "1,23"];
        assert_eq!(float(&words, Decimal::SaidPoint), [some("1234.50"), some("1234"), some("12.5"), None]);
        let words = ["1.234,50", "1.234", "12,5", "1.23"];
        assert_eq!(float(&words, Decimal::Comma), [some("1234.50"), some("1234"), some("12.5"), None]);
    }
}
