//! The formats in which an import writes to an application's table, where the node's sample does not settle them.

use std::io::{Cursor, Read as _};

use super::args::Args;
use super::source::Input;
use crate::error::{CliError, unreadable};
use crate::rows::ROW_ID;
use ddb_client::{Client, Search};
use ddb_ingest::{Options, Reader, ShownRow, Target, clean_rows};
use ddb_model::{Cell, Filter, Meaning, Op, SAMPLE_VALUES, StoredFormat, Value};
use ddb_protocol::TableInfo;

/// How much of its file a resumed import compares with the table.
const RESUME_BYTES: u64 = 256 << 10;

/// The formats of columns, by name.
pub(super) type Formats = Vec<(String, StoredFormat)>;

/// Whether dates may take the format of their column: those read with `--dates`, and those of a workbook.
pub(super) fn converts_dates(args: &Args, inputs: &[Input<'_>]) -> bool {
    args.reading.dates.is_some() || inputs.iter().any(|input| input.source.as_ref().is_none_or(|source| source.sheet))
}

/// The values of one column that are not null.
async fn fetch(client: &Client, column: &str, search: Search) -> Result<Vec<Value>, CliError> {
    let search = Search { columns: vec![column.into()], ..search };
    let rows = client.search(&search).next().await?.map(|page| page.rows).unwrap_or_default();
    let values = rows.into_iter().flat_map(|row| row.data).map(|(_, value)| value);
    Ok(values.filter(|value| *value != Value::Null).take(SAMPLE_VALUES).collect())
}

/// The formats that the interrupted run of an import has written. Others may have changed the sample since.
pub(super) async fn of_earlier_run(
    client: &Client,
    table: &TableInfo,
    target: &Target,
    inputs: &mut [Input<'_>],
    args: &Args,
) -> Result<Formats, CliError> {
    let converts_dates = converts_dates(args, inputs);
    let rows = peek_rows(target, inputs, args)?;
    let key = if table.primary_key.is_empty() { vec![ROW_ID.to_string()] } else { table.primary_key.clone() };
    let word_in = |row: &ShownRow, column: &str| row.iter().find(|(name, _)| name == column)?.1.clone();
    let mut formats = Vec::new();
    for profile in target.profiles() {
        let is_converted = |word: &String| match profile.meaning {
            Meaning::Timestamp | Meaning::Date => converts_dates,
            Meaning::Uuid => profile.applies_to(&Cell::Text(word.clone())),
            meaning => meaning == Meaning::Boolean,
        };
        let first = rows.iter().find_map(|row| Some((row, word_in(row, &profile.name).filter(is_converted)?)));
        let Some((row, word)) = first else { continue };
        let filter = |column: &String| Some(Filter { column: column.clone(), op: Op::Eq, text: word_in(row, column)? });
        let Some(filters) = key.iter().map(filter).collect::<Option<Vec<_>>>() else { continue };
        let search = Search { table: table.name.clone(), filters, limit: Some(1), ..Search::default() };
        // The import itself reports a key that does not fit.
        let stored = fetch(client, &profile.name, search).await.unwrap_or_default();
        let is_as_written = |value: &Value| match value {
            Value::Text(text) => *text == word,
            value => Value::parse_json(&word).is_ok_and(|written| written == *value),
        };
        if !stored.iter().any(is_as_written) {
            let format = StoredFormat::of_sample(profile.meaning, &stored);
            formats.extend(format.map(|format| (profile.name.clone(), format)));
        }
    }
    Ok(formats)
}

/// The rows at the beginning of the first file, which is put back.
fn peek_rows(target: &Target, inputs: &mut [Input<'_>], args: &Args) -> Result<Vec<ShownRow>, CliError> {
    let Some(Input { file, source: Some(source), .. }) = inputs.first_mut() else { return Ok(Vec::new()) };
    let mut seen = Vec::new();
    source.text.by_ref().take(RESUME_BYTES).read_to_end(&mut seen).map_err(|error| unreadable(file, &error))?;
    let mut reader = Reader::new(target.clone(), Options { numbered: true, ..args.options(source) });
    let is_readable = reader.push(&seen).is_ok() && (seen.len() as u64 == RESUME_BYTES || reader.push(&[]).is_ok());
    let rest = std::mem::replace(&mut source.text, Box::new(std::io::empty()));
    source.text = Box::new(Cursor::new(seen).chain(rest));
    let Some(format) = reader.format().filter(|_| is_readable) else { return Ok(Vec::new()) };
    let clean = reader.take();
    let lines = [reader.head(), &clean.bytes].concat();
    Ok(clean_rows(format, &lines).collect())
}
