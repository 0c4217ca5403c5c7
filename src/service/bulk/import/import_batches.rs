//! Splits the lines of an import into batches of rows. Batches only depend on the lines, so the same file gives the same
//! batches.

use super::import_lines::Lines;
use ddb_model::{Code, Failure, OnConflict, PutRow, Thresholds, Write};
use ddb_protocol::{APPEND_HINT, RowReader};

/// The size of a batch, in rows and in bytes of lines.
const BATCH_ROWS: usize = 1_000;
const BATCH_BYTES: usize = 256 << 10;

/// The same if bad lines may be left out: if the store refuses a batch, the rest of it is proposed again.
const SMALL_ROWS: usize = 100;
const SMALL_BYTES: usize = 32 << 10;

/// The batches of a stream of lines.
pub(super) struct Batches<'a> {
    columns: Vec<String>,
    pub(super) lines: Lines<'a>,
    reader: RowReader,
    on_conflict: OnConflict,
    max_errors: usize,
    /// The columns that a row without an id has to have, by position.
    pub(super) required_key: Vec<usize>,
    /// The errors of lines left out of the last batch.
    pub(super) bad_lines: Vec<Failure>,
    /// The row that did not fit into the last batch, with its size.
    pending: Option<(PutRow, usize)>,
    /// The line number of the first row of the last batch.
    pub(super) first_line: u64,
}

impl<'a> Batches<'a> {
    pub(super) fn new(lines: Lines<'a>, reader: RowReader, on_conflict: OnConflict, max_errors: usize) -> Batches<'a> {
        Batches {
            columns: reader.columns(),
            lines,
            reader,
            on_conflict,
            max_errors,
            required_key: Vec::new(),
            bad_lines: Vec::new(),
            pending: None,
            first_line: 0,
        }
    }

    /// The lines of the last batch whose numbers became row ids.
    pub(super) fn take_numbered_lines(&mut self) -> Vec<u64> {
        self.reader.take_numbered_lines(self.pending.as_ref().map_or(u64::MAX, |(row, _)| row.line))
    }

    /// Refuses a row that has neither an id nor the required key.
    fn check_key(&self, row: PutRow) -> Result<PutRow, Failure> {
        let is_missing = |place: &&usize| !row.cells.iter().any(|(column, _)| *column as usize == **place);
        let Some(place) = self.required_key.iter().find(is_missing).filter(|_| row.row_id.is_empty()) else {
            return Ok(row);
        };
        let message =
            format!("it has no row id, and column \"{}\" of the primary key is missing", self.columns[*place]);
        Err(Failure::new(Code::BadLine, message).hint(APPEND_HINT).at_line(row.line))
    }

    /// The write of the next batch into `table`.
    pub(super) async fn next(&mut self, table: &str) -> Result<Option<Write>, Failure> {
        let mut rows: Vec<PutRow> = Vec::new();
        let mut bytes = 0;
        self.first_line =
            self.pending.as_ref().map_or(self.lines.first_line.unwrap_or(self.lines.line), |(row, _)| row.line);
        if let Some((row, size)) = self.pending.take() {
            rows.push(row);
            bytes = size;
        }
        let (max_rows, max_bytes) =
            if self.max_errors > 0 { (SMALL_ROWS, SMALL_BYTES) } else { (BATCH_ROWS, BATCH_BYTES) };
        while rows.len() < max_rows.min(Thresholds::current().batch_rows) {
            let Some((line, record)) = self.lines.next().await? else { break };
            if rows.is_empty() && self.bad_lines.is_empty() {
                self.first_line = line;
            }
            let skippable = self.reader.is_ready() && self.bad_lines.len() < self.max_errors;
            let row =
                match self.reader.read(line, &record).and_then(|row| row.map(|row| self.check_key(row)).transpose()) {
                    Ok(Some(row)) => row,
                    Ok(None) => continue,
                    Err(failure) if skippable => {
                        self.bad_lines.push(failure);
                        continue;
                    }
                    Err(failure) => return Err(failure),
                };
            if bytes + record.len() > max_bytes && !rows.is_empty() {
                self.pending = Some((row, record.len()));
                break;
            }
            bytes += record.len();
            rows.push(row);
        }
        if rows.is_empty() {
            return Ok(None);
        }
        let (columns, on_conflict) = (self.columns.clone(), self.on_conflict);
        Ok(Some(Write::PutRows { table: table.into(), columns, rows, on_conflict }))
    }
}
