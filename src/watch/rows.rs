//! The current rows, with which a copy begins.

use std::collections::VecDeque;
use std::sync::Arc;

use tokio::time::{Duration, Instant};

use super::selection::{Bound, Selection};
use super::shared::unreadable;
use ddb_model::{Code, Failure, RowKey, Table};
use ddb_protocol::{close_rows, open_rows, write_table_row};
use ddb_store::{StoreError, View};

/// The most rows of a line, and the size in bytes at which it is closed.
const LINE_ROWS: u64 = 1_000;
const LINE_BYTES: usize = 64 << 10;

/// How long one line may take to write.
const SLICE: Duration = Duration::from_millis(20);

/// The most time for all rows, because the view prevents the space of old data from being freed.
const MAX_DURATION: Duration = Duration::from_secs(600);

/// An iterator over the rows of some tables.
pub(super) struct Rows {
    view: View,
    tables: VecDeque<Arc<Table>>,
    /// The last row of the first table that was sent.
    after: Option<RowKey>,
    first: bool,
    until: Instant,
}

impl Rows {
    /// All selected rows in `view`.
    pub(super) fn new(view: View, selection: &Selection) -> Result<Rows, Failure> {
        let tables = view.tables().map_err(unreadable)?;
        let tables = tables.into_iter().map(|(table, _)| table).filter(|table| selection.has(&table.name)).collect();
        Ok(Rows { view, tables, after: None, first: true, until: Instant::now() + MAX_DURATION })
    }

    /// The revision of the rows.
    pub(super) fn revision(&self) -> u64 {
        self.view.revision()
    }

    /// The next line, or `None` after the last one.
    pub(super) async fn next(mut self, selection: Arc<Selection>) -> Result<(Rows, Option<Vec<u8>>), Failure> {
        if Instant::now() >= self.until {
            let message = "the rows were not read within ten minutes";
            return Err(Failure::new(Code::Timeout, message));
        }
        let work = move || {
            let line = self.line(&selection)?;
            Ok((self, line))
        };
        let done = ddb_world::spawn_blocking(work).await;
        done.map_err(|error| Failure::internal(format!("the read was interrupted: {error}")))?
    }

    /// All lines. Only the first part of a snapshot begins the copy.
    pub(super) fn into_lines(
        mut self,
        selection: Selection,
        is_first: bool,
    ) -> impl Iterator<Item = Result<Vec<u8>, Failure>> {
        self.first = is_first;
        std::iter::from_fn(move || self.line(&selection).transpose())
    }

    fn line(&mut self, selection: &Selection) -> Result<Option<Vec<u8>>, Failure> {
        let (mut out, mut rows) = (Vec::new(), 0);
        if selection.events {
            out.extend_from_slice(b"data: ");
        }
        open_rows(&mut out);
        let until = Instant::now() + SLICE;
        while let Some(table) = self.tables.front().cloned() {
            let bound = selection.bind(&table)?;
            let is_whole = self.table(&bound, &mut out, &mut rows, until).map_err(unreadable)?;
            bound.check()?;
            if !is_whole {
                break;
            }
            self.tables.pop_front();
            self.after = None;
        }
        if rows == 0 && self.tables.is_empty() && !self.first {
            return Ok(None);
        }
        close_rows(&mut out, std::mem::take(&mut self.first));
        out.extend_from_slice(if selection.events { b"\n\n" } else { b"\n" });
        Ok(Some(out))
    }

    /// Appends rows of a table; returns whether those were the last ones.
    fn table(&mut self, bound: &Bound, out: &mut Vec<u8>, rows: &mut u64, until: Instant) -> Result<bool, StoreError> {
        for (looked, found) in (1_u64..).zip(self.view.scan(&bound.table, self.after.as_ref())) {
            let (key, row) = found?;
            if bound.passes(&row) {
                if *rows > 0 {
                    out.push(b',');
                }
                write_table_row(out, &bound.table, &row, bound.shown.as_deref());
                *rows += 1;
            }
            self.after = Some(key);
            let is_late = looked % 64 == 0 && Instant::now() >= until;
            if *rows >= LINE_ROWS || out.len() >= LINE_BYTES || (is_late && *rows > 0) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
