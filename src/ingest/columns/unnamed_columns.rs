//! Columns without a name in the header. Those with data are named after their position; the others are left out.

use super::header::Names;
use crate::input::detect_format::{Begin, record};
use crate::options::{Options, Target};
use ddb_model::{Code, Failure, excerpt};

/// The name for the unnamed column at this index.
pub(super) fn numbered_name(index: usize) -> String {
    format!("column_{}", index + 1)
}

/// Whether a value is empty or the next row number, as pandas and R write it.
fn is_filler(word: &str, next: &mut Option<i64>) -> bool {
    let number = word.parse::<i64>().ok().filter(|number| next.map_or(matches!(number, 0 | 1), |next| *number == next));
    *next = number.map(|number| number + 1).or(*next);
    word.is_empty() || number.is_some()
}

/// Refuses data in an unnamed column that is left out.
pub(crate) fn check_unnamed(word: &str, next: &mut Option<i64>, index: usize) -> Result<(), Failure> {
    if is_filler(word, next) {
        return Ok(());
    }
    let message = format!("column {} has no name in the header, and the value \"{}\"", index + 1, excerpt(word, 40));
    Err(Failure::new(Code::BadLine, message).hint(format!(
        "--map '{}=COLUMN' names it, --ignore-extra leaves it out, and --skip-lines N skips lines above the names",
        numbered_name(index)
    )))
}

/// The unnamed columns that are read, with their indexes and names: those that the table or `--map` knows, and those
/// that can be created and have data in `text`, the beginning of the file.
pub(crate) fn name_unnamed(
    (text, is_whole): (&[u8], bool),
    begin: &Begin,
    names: &Names,
    target: &Target,
    options: &Options,
) -> Vec<(usize, String)> {
    let (mut known, mut unknown): (Vec<_>, Vec<_>) = names
        .unnamed(&begin.names)
        .into_iter()
        .partition(|(_, name)| names.mapped(name).is_some() || target.position(name).is_some());
    if !(target.open || target.extends) || options.ignore_extra {
        return known;
    }
    let (mut rest, mut numbers, mut with_data) = (&text[begin.bytes..], vec![None; begin.names.len()], Vec::new());
    while !unknown.is_empty()
        && let Some((fields, length, _)) = record(begin.dialect, rest)
        && (length < rest.len() || is_whole || rest.ends_with(b"\n"))
    {
        rest = &rest[length..];
        if fields == begin.names {
            numbers.fill(None);
        } else if fields.len() >= begin.names.len() || options.pad {
            with_data.extend(unknown.extract_if(.., |(index, _)| {
                fields.get(*index).is_some_and(|word| !is_filler(word, &mut numbers[*index]))
            }));
        }
    }
    // A line that names less than half of the columns is more likely a title.
    if with_data.len() <= begin.names.iter().filter(|name| !name.is_empty()).count() {
        known.extend(with_data);
        known.sort();
    }
    known
}
