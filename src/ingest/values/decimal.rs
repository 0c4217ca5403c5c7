//! Numbers as people write them: which of comma and point is the decimal separator, and which separates thousands.

use std::borrow::Cow;

use crate::options::Options;
use ddb_model::{Code, Failure, excerpt};

/// Other marks between thousands: spaces, and the apostrophes of Switzerland.
const MARKS: [char; 6] = [' ', '\u{a0}', '\u{202f}', '\u{2009}', '\'', '’'];

/// The decimal separator of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Decimal {
    /// A point.
    Point,
    /// A point, as the user said; commas may separate thousands.
    SaidPoint,
    /// A comma, as the user said; points may separate thousands.
    Comma,
    /// A comma, according to the values so far; `thousands` if each of them could also be a separator of thousands.
    SeenComma { thousands: bool },
    /// The same for a point.
    SeenPoint { thousands: bool },
    /// A point, for lack of any sign: tabs and `|` separate the fields of either kind of number.
    AssumedPoint { thousands: bool },
    /// Unknown: the first value with either decides.
    Open,
}

impl Decimal {
    /// What is known before the first number.
    pub(crate) fn of(options: &Options, separator: u8) -> Decimal {
        match options.decimal {
            Some(b',') => Decimal::Comma,
            Some(_) => Decimal::SaidPoint,
            None if separator == b';' => Decimal::Open,
            None if matches!(separator, b'\t' | b'|') => Decimal::AssumedPoint { thousands: false },
            None => Decimal::Point,
        }
    }

    /// Whether the decimal separator is certainly a point.
    pub(crate) fn is_point(self) -> bool {
        matches!(self, Decimal::Point | Decimal::SaidPoint | Decimal::SeenPoint { thousands: false })
    }

    /// Whether a point is read as the decimal separator, even where it could separate thousands.
    pub(crate) fn takes_point(self) -> bool {
        self.is_point() || matches!(self, Decimal::AssumedPoint { .. })
    }

    /// Whether there were numbers with a separator, and in each it could also separate thousands.
    pub(crate) fn is_ambiguous(self) -> bool {
        use Decimal::{AssumedPoint, SeenComma, SeenPoint};
        matches!(self, SeenComma { thousands: true } | SeenPoint { thousands: true } | AssumedPoint { thousands: true })
    }

    fn is_said(self) -> bool {
        matches!(self, Decimal::Comma | Decimal::SaidPoint)
    }
}

/// Whether a point separates thousands in a text such as `1.234`, or might do so.
pub(crate) fn has_thousands(word: &str) -> bool {
    let digits = |group: &str| group.bytes().all(|byte| byte.is_ascii_digit());
    let mut groups = word.trim_start_matches(['-', '+']).split('.');
    let first = groups.next().unwrap_or_default();
    let begins = (1..=3).contains(&first.len()) && !first.starts_with('0') && digits(first);
    begins && word.contains('.') && groups.all(|group| group.len() == 3 && digits(group))
}

/// Refuses an integer with a point that may separate thousands, if nothing else tells.
///
/// # Errors
/// The two values that it may have.
pub(super) fn check_whole(word: &str, decimal: Decimal) -> Result<(), Option<String>> {
    if decimal.takes_point() || decimal.is_said() || !has_thousands(word) {
        return Ok(());
    }
    Err(Some(format!("is it {} or {word}? use --decimal , or --decimal .", word.replace('.', ""))))
}

/// A number with a decimal point and no other separators.
///
/// # Errors
/// It may have several values, with a hint.
pub(crate) fn number<'a>(word: &'a str, decimal: &mut Decimal) -> Result<Cow<'a, str>, Option<String>> {
    if word.contains(MARKS) {
        return spaced(word, decimal).map(Cow::Owned);
    }
    let Some(comma) = word.find(',') else { return pointed(word, decimal) };
    if matches!(decimal, Decimal::Open | Decimal::SeenComma { thousands: true }) && !word.contains('.') {
        *decimal = Decimal::SeenComma { thousands: has_thousands(&word.replace(',', ".")) };
    }
    match *decimal {
        Decimal::SeenComma { .. } if !word.contains('.') && !word[comma + 1..].contains(',') => {
            Ok(word.replace(',', ".").into())
        }
        Decimal::Comma => {
            let whole = if word[..comma].contains('.') { grouped(&word[..comma], '.')? } else { word[..comma].into() };
            Ok(format!("{whole}.{}", &word[comma + 1..]).into())
        }
        Decimal::SaidPoint => {
            let whole = word.find('.').unwrap_or(word.len());
            Ok(format!("{}{}", grouped(&word[..whole], ',')?, &word[whole..]).into())
        }
        _ => {
            let plain = word.replace(',', "");
            let hint = if word.find('.').is_some_and(|point| point < comma) {
                format!("--decimal , reads it as {}", word.replace('.', "").replace(',', "."))
            } else if word.contains('.') || word.matches(',').count() > 1 {
                format!("--decimal . reads it as {plain}")
            } else {
                format!("is it {plain} or {}? use --decimal . or --decimal ,", word.replace(',', "."))
            };
            Err(Some(hint.chars().take(200).collect()))
        }
    }
}

/// As `number`, for a text without commas.
fn pointed<'a>(word: &'a str, decimal: &mut Decimal) -> Result<Cow<'a, str>, Option<String>> {
    if !word.contains('.') {
        return Ok(word.into());
    }
    match *decimal {
        Decimal::Comma => grouped(word, '.').map(Cow::Owned),
        _ if word.matches('.').count() > 1 && has_thousands(word) => {
            Err(Some(format!("--decimal , reads it as {}", excerpt(&word.replace('.', ""), 40))))
        }
        Decimal::AssumedPoint { .. } => {
            *decimal = if has_thousands(word) { Decimal::AssumedPoint { thousands: true } } else { Decimal::Point };
            Ok(word.into())
        }
        Decimal::SeenComma { .. } => {
            Err(Some("values above it have a decimal comma: use --decimal , or --decimal .".into()))
        }
        Decimal::Open | Decimal::SeenPoint { thousands: true } => {
            *decimal = Decimal::SeenPoint { thousands: has_thousands(word) };
            Ok(word.into())
        }
        Decimal::Point | Decimal::SaidPoint | Decimal::SeenPoint { thousands: false } => Ok(word.into()),
    }
}

/// As `number`, for a text with spaces or apostrophes: they separate thousands if the decimal separator is known.
fn spaced(word: &str, decimal: &mut Decimal) -> Result<String, Option<String>> {
    let whole = word.find([',', '.']).unwrap_or(word.len());
    let joined = grouped(&word[..whole].replace(MARKS, " "), ' ')? + &word[whole..];
    let is_number = joined.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b',' | b'.' | b'-' | b'+'));
    if !is_number || decimal.is_said() {
        return if is_number { number(&joined, decimal).map(Cow::into_owned) } else { Err(None) };
    }
    let mark = if word.contains('.') { '.' } else { ',' };
    Err(Some(format!("--decimal {mark} reads it as {}", excerpt(&joined.replace(',', "."), 40))))
}

/// An integer without the separators of its thousands.
fn grouped(word: &str, mark: char) -> Result<String, Option<String>> {
    let mut groups = word.split(mark);
    let first = groups.next().unwrap_or_default().trim_start_matches(['-', '+']);
    if first == "0" && mark != ' ' {
        return Err(Some(format!("no thousands begin with 0; --decimal {mark} reads a fraction")));
    }
    if !(1..=3).contains(&first.len()) || groups.any(|group| group.len() != 3) {
        return Err(match mark {
            ',' => Some("with --decimal . a comma only separates groups of three digits".into()),
            '.' => Some("with --decimal , a point only separates groups of three digits".into()),
            _ => None,
        });
    }
    Ok(word.replace(mark, ""))
}

/// The remark on columns whose commas were found to be decimal commas.
pub(crate) fn decimal_remark(columns: &[(&str, Decimal)]) -> Option<String> {
    let with_commas = columns.iter().filter(|(_, decimal)| *decimal == Decimal::SeenComma { thousands: false });
    let names: Vec<&str> = with_commas.map(|(name, _)| *name).collect();
    let noun = if names.len() == 1 { "column" } else { "columns" };
    (!names.is_empty())
        .then(|| format!("commas were read as decimal commas in {noun} {}", excerpt(&names.join(", "), 200)))
}

/// The error for a column whose separator has stayed ambiguous; `word` is its first number with one.
pub(crate) fn ambiguous_number(column: &str, word: &str) -> Failure {
    let word = excerpt(word.trim(), 40);
    let (mark, other) = if word.contains(',') { (',', '.') } else { ('.', ',') };
    let (whole, fraction) = (word.replace(mark, ""), word.replace(mark, "."));
    Failure::new(Code::BadLine, format!("the number \"{word}\" in column \"{column}\" is ambiguous"))
        .hint(format!("--decimal {other} reads it as {whole}, and --decimal {mark} as the fraction {fraction}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(words: &[&str], mut decimal: Decimal) -> (Vec<String>, Decimal) {
        let read = |word: &&str| match number(word, &mut decimal) {
            Ok(number) => number.into_owned(),
            Err(hint) => format!("! {}", hint.unwrap_or_default()),
        };
        (words.iter().map(read).collect(), decimal)
    }

    #[test]
    fn points_that_may_separate_thousands_are_remembered_until_one_cannot() {
        let open = Decimal::Open;
        assert_eq!(read(&["250", "1.000", "336.465"], open).1, Decimal::SeenPoint { thousands: true });
        for word in ["1.5", "0.125", "1234.567", "12.0005"] {
            assert_eq!(read(&["1.000", word, "2.000"], open).1, Decimal::SeenPoint { thousands: false }, "{word}");
        }
        let columns = [("a", Decimal::SeenPoint { thousands: true }), ("b", Decimal::SeenComma { thousands: false })];
        assert!(decimal_remark(&columns).unwrap().ends_with("decimal commas in column b"));
        assert_eq!(columns.map(|(_, decimal)| decimal.is_ambiguous()), [true, false]);
        assert_eq!(read(&["1,200", "950"], open).1, Decimal::SeenComma { thousands: true });
        assert_eq!(read(&["1,200", "2,5", "3,000"], open).1, Decimal::SeenComma { thousands: false });
        assert_eq!(read(&["1.087.863"], Decimal::Point).0, ["! --decimal , reads it as 1087863"]);
    }

    #[test]
    fn a_fraction_with_the_other_separator_has_no_thousands() {
        assert!(number("0.125", &mut Decimal::Comma).is_err());
        assert!(number("-0,125", &mut Decimal::SaidPoint).is_err());
        assert_eq!(read(&["0,125", "001.250,5"], Decimal::Comma).0, ["0.125", "001250.5"]);
    }

    #[test]
    fn spaces_separate_thousands_once_the_decimal_separator_is_said() {
        let words = ["1 200,50", "1\u{a0}234\u{202f}567", "12 34", "1 200 Fr"];
        assert_eq!(read(&words, Decimal::Comma).0, ["1200.50", "1234567", "! ", "! "]);
        assert_eq!(read(&["1'200.50", "-1 000"], Decimal::SaidPoint).0, ["1200.50", "-1000"]);
        assert_eq!(read(&["1 200,50"], Decimal::Open).0, ["! --decimal , reads it as 1200.50"]);
        assert_eq!(read(&["1.200,50"], Decimal::Point).0, ["! --decimal , reads it as 1200.50"]);
    }
}
