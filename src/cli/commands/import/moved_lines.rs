//! Finds lines that have moved since an earlier import numbered them, so that `--on-conflict` would match wrong rows.
//!
//! A line has moved if it is the only one with its values, and the only row with those has another number. A line that
//! merely differs from its row may have been edited. Each piece is compared with the rows in its own range.

use std::collections::{BTreeMap, BTreeSet};

use crate::error::CliError;
use crate::print::value_text;
use ddb_client::{Client, Import, Piece, Search};
use ddb_ingest::{ShownRow, clean_rows};
use ddb_model::spelling::timestamp;
use ddb_model::{Filter, OnConflict, Op, Value};
use ddb_protocol::LineFormat;

/// How many rows are read beyond the number of lines, as lines may have been removed.
const EXTRA_ROWS: u64 = 1_000;

/// The values of a line or row that are not null, with their columns, sorted and in one spelling.
type Values = Vec<(String, String)>;

/// A row of the table.
struct StoredRow {
    /// Its values in the columns that the file has.
    shared: Values,
    /// Those in the other columns.
    others: Values,
}

/// The new and the old number of a moved line, if merging the piece would lose, repeat or mix up rows.
pub(super) async fn find(
    client: &Client,
    import: &Import,
    piece: &Piece,
    is_last: bool,
) -> Result<Option<(u64, u64)>, CliError> {
    // Refused lines are not records, so those after them cannot be numbered.
    if !piece.refused.is_empty() {
        return Ok(None);
    }
    let mut columns = BTreeSet::new();
    let mut lines = BTreeMap::new();
    for (number, line) in line_numbers(piece).into_iter().zip(clean_rows(piece.format, &piece.body)) {
        columns.extend(line.iter().map(|(name, _)| name.clone()));
        lines.insert(number, values(line));
    }
    let search = Search {
        table: import.table.clone(),
        filters: vec![Filter::new("row_id", Op::Ge, &format!("{:010}", piece.first_line))?],
        limit: Some(lines.len() as u64 + EXTRA_ROWS),
        ..Search::default()
    };
    match stored_rows(client, &search, &columns).await {
        Ok(rows) => Ok(harmful_move(&lines, &rows, import.on_conflict, is_last)),
        Err(error) if error.is_outage() => Err(error),
        // The user may lack the right to read, and the table may have no such ids.
        Err(_) => Ok(None),
    }
}

fn harmful_move(
    lines: &BTreeMap<u64, Values>,
    rows: &BTreeMap<u64, StoredRow>,
    on_conflict: OnConflict,
    is_last: bool,
) -> Option<(u64, u64)> {
    let in_file = unique_numbers(lines.iter());
    let in_table = unique_numbers(rows.iter().map(|(number, row)| (number, &row.shared)));
    let skips_new_line = lines.iter().any(|(number, line)| rows.contains_key(number) && !in_table.contains_key(line));
    let others = |number: u64| rows.get(&number).map_or(&[][..], |row| row.others.as_slice());
    let is_harmful = |new: u64, old: u64| match on_conflict {
        OnConflict::Skip => skips_new_line || !rows.contains_key(&new),
        OnConflict::Update if rows.contains_key(&new) && others(new) != others(old) => true,
        _ => is_last && !lines.contains_key(&old),
    };
    let mut matches = lines.values().filter_map(|line| in_file.get(line)?.zip(*in_table.get(line)?));
    matches.find(|&(new, old)| new != old && is_harmful(new, old))
}

/// The number that has these values; `None` if several have them.
fn unique_numbers<'a>(all: impl Iterator<Item = (&'a u64, &'a Values)>) -> BTreeMap<&'a Values, Option<u64>> {
    let mut numbers: BTreeMap<&Values, Option<u64>> = BTreeMap::new();
    for (number, values) in all {
        let is_first = !numbers.contains_key(values);
        numbers.insert(values, is_first.then_some(*number));
    }
    numbers
}

/// The line on which each record of a piece begins.
fn line_numbers(piece: &Piece) -> Vec<u64> {
    let is_csv = piece.format == LineFormat::Csv;
    let lines = piece.body.split(|byte| *byte == b'\n').skip(usize::from(is_csv));
    let mut numbers = Vec::new();
    let mut in_quotes = false;
    for (number, line) in (piece.first_line..).zip(lines) {
        if !in_quotes && !matches!(line, [] | [b'\r']) {
            numbers.push(number);
        }
        in_quotes = is_csv && ends_in_quotes(line, in_quotes);
    }
    numbers
}

/// Whether a line of CSV ends inside a quoted field. A quote within an unquoted field, as in `5" nail`, is text.
fn ends_in_quotes(line: &[u8], mut in_quotes: bool) -> bool {
    let mut in_unquoted_field = false;
    for byte in line {
        match byte {
            b'"' if !in_unquoted_field => in_quotes = !in_quotes,
            b',' => in_unquoted_field = false,
            _ => in_unquoted_field = !in_quotes,
        }
    }
    in_quotes
}

/// The rows whose ids are numbers. `columns` are those of the file.
async fn stored_rows(
    client: &Client,
    search: &Search,
    columns: &BTreeSet<String>,
) -> Result<BTreeMap<u64, StoredRow>, CliError> {
    // A warning would be about a filter that the user has not written.
    let client = client.linearizable().warning(|_| ());
    let mut pages = client.search(search);
    let mut rows = BTreeMap::new();
    while let Some(page) = pages.next().await? {
        for row in page.rows {
            let Ok(number) = value_text(&row.id).parse::<u64>() else { continue };
            let given = row.data.into_iter().filter(|(name, value)| name != "id" && *value != Value::Null);
            let texts = given.map(|(name, value)| (name, Some(value_text(&value))));
            let (shared, others): (ShownRow, ShownRow) = texts.partition(|(name, _)| columns.contains(name));
            rows.insert(number, StoredRow { shared: values(shared), others: values(others) });
        }
    }
    Ok(rows)
}

fn values(row: ShownRow) -> Values {
    let mut values: Values = row.into_iter().filter_map(|(name, text)| Some((name, canonical(text?)))).collect();
    values.sort();
    values
}

/// One spelling for the numbers, times and truth values that a table may store in another.
fn canonical(text: String) -> String {
    match text.parse::<f64>() {
        Ok(number) if text.contains('.') => number.to_string(),
        _ if text.eq_ignore_ascii_case("true") || text.eq_ignore_ascii_case("false") => text.to_ascii_lowercase(),
        _ => timestamp(&text).unwrap_or(text),
    }
}
