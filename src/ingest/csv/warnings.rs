//! Signs that a CSV file is not what it was read as: its first line is a row, a quote swallows rows, or a second header
//! changes the order of the columns.

use crate::DateForm;
use crate::columns::amount;
use crate::input::detect_format::{Begin, HEADER_SEARCH_LINES, looks_like_row, record};
use crate::values::{is_day, moment};
use ddb_model::{Code, Failure, excerpt};
use ddb_protocol::{Dialect, Field};

/// Compares the header with the rows below it. Returns a warning if an amount stands above amounts.
///
/// # Errors
/// A date stands above dates.
pub(crate) fn compare_header_with_rows(text: &[u8], begin: &Begin) -> Result<Option<String>, Failure> {
    let (mut rest, mut rows) = (&text[begin.bytes..], Vec::new());
    while rows.len() < HEADER_SEARCH_LINES
        && let Some((fields, length, _)) = record(begin.dialect, rest)
    {
        rows.push(fields);
        rest = &rest[length..];
    }
    let stands_above = |is_name: fn(&str) -> bool, is_value: fn(&str) -> bool| {
        begin.names.iter().enumerate().find(|(at, name)| {
            let mut values = rows.iter().filter_map(|row| row.get(*at)).filter(|value| !value.is_empty()).peekable();
            is_name(name) && values.peek().is_some() && values.all(|value| is_value(value))
        })
    };
    if stands_above(is_date, is_date).is_some() {
        return Err(looks_like_row(begin));
    }
    // Plain numbers name years and quantiles.
    let is_amount = |name: &str| amount(name).is_some() && name.parse::<f64>().is_err();
    Ok(stands_above(is_amount, |value| amount(value).is_some()).map(|(_, name)| {
        let (line, name) = (begin.lines, excerpt(name, 40));
        format!(
            "line {line} was read as the header, but \"{name}\" looks like a value: --columns A,B,C reads it as a row"
        )
    }))
}

fn is_date(word: &str) -> bool {
    word.len() > 4
        && word.parse::<f64>().is_err()
        && (is_day(word, None) || moment(word, None).is_ok() || !DateForm::of(word).is_empty())
}

/// The warning for a record whose lines would each be a row if its quotes were ordinary characters.
pub(crate) fn stray_quote(dialect: Dialect, record: &[u8], columns: usize, line: u64) -> Option<String> {
    let end = if record.ends_with(b"\r") { b'\r' } else { b'\n' };
    let lines = record.strip_suffix(&[end]).unwrap_or(record).split(|byte| *byte == end);
    let fields: Vec<usize> = lines.map(|line| memchr::memchr_iter(dialect.separator, line).count() + 1).collect();
    (columns > 1 && fields.iter().all(|count| *count == columns)).then(|| {
        let count = fields.len();
        format!("the quote in line {line} joins {count} lines that look like rows: --quote none reads them as such")
    })
}

/// Refuses a record that has the names of the header in another order.
///
/// # Errors
/// The values below it would go into the wrong columns.
pub(super) fn check_not_reordered(names: &[String], record: &[u8], fields: &[Field]) -> Result<(), Failure> {
    let words = || fields.iter().map(|field| record[field.start..field.end].trim_ascii());
    let names = || names.iter().map(String::as_bytes);
    if !words().next().is_some_and(|first| names().any(|name| name == first)) || words().eq(names()) {
        return Ok(());
    }
    let (mut words, mut names): (Vec<&[u8]>, Vec<&[u8]>) = (words().collect(), names().collect());
    words.sort_unstable();
    names.sort_unstable();
    // Numbers in another order are an ordinary row.
    if words != names || names.iter().flat_map(|name| *name).all(|byte| !byte.is_ascii_alphabetic() && byte.is_ascii())
    {
        return Ok(());
    }
    Err(Failure::new(Code::BadLine, "it repeats the header with the columns in another order")
        .hint("import the parts as separate files; if it is a row, use --skip-lines 1 and --columns A,B,C"))
}
