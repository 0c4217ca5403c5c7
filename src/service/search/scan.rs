//! Turns the rows of a search or an export into its answer, in slices of limited size and time.

use std::sync::Arc;
use std::task::Poll;

use super::export::ExportFormat;
use super::matching_rows::MatchingRows;
use super::merged_rows::{MergedRows, Placed};
use crate::observe::Trace;
use crate::request::{CHUNK_BYTES, TimeSlice};
use ddb_model::{CheckedFilters, Failure, Order, Table};
use ddb_protocol::{Explain, RowShape, append_warnings, encode_cursor, encode_ordered_cursor, write_row};

/// The initial capacity of a piece.
const INITIAL_CAPACITY: usize = 4 << 10;

/// Where the rows come from, in the order of the answer.
pub(crate) enum RowSource {
    Local(MatchingRows),
    Merged(MergedRows),
}

/// How the rows are encoded.
#[derive(Clone)]
pub(crate) enum Encoding {
    Page(RowShape),
    Export(ExportFormat),
}

/// A search, bound to its table.
pub(crate) struct Plan {
    pub(crate) table: Arc<Table>,
    /// The id of the table in cursors.
    pub(crate) cursor_id: u32,
    /// False if the rows come by rank.
    pub(crate) has_cursor: bool,
    /// The order of the rows, unless it is that of their ids.
    pub(crate) order: Option<Order>,
    /// The positions of the columns to return; `None` for all.
    pub(crate) columns: Option<Vec<usize>>,
    /// The most rows to return.
    pub(crate) limit: Option<u64>,
    /// The access path, if the answer is to explain it.
    pub(crate) explain: Option<String>,
    /// Whether the rows had to be sorted.
    pub(crate) is_sorted: bool,
    /// The memory of the keys of its rows.
    pub(crate) key_bytes: usize,
    /// Whether only the number of rows is requested.
    pub(crate) count: bool,
    /// A warning that is known before any row is read.
    pub(crate) warning: Option<String>,
    /// The filters, which may find a reason for another in the rows of this shard.
    pub(crate) checked: Arc<CheckedFilters>,
    pub(crate) revision: u64,
}

/// A running search.
pub(crate) struct Scan {
    pub(crate) plan: Plan,
    pub(crate) rows: RowSource,
    encoding: Encoding,
    /// The number of rows returned.
    count: u64,
    /// The cursor of the last row that may be returned.
    last: Option<String>,
    opened: bool,
    pub(crate) done: bool,
}

impl Scan {
    pub(crate) fn new(plan: Plan, rows: RowSource, encoding: Encoding) -> Scan {
        Scan { plan, rows, encoding, count: 0, last: None, opened: false, done: false }
    }

    /// Runs until a piece is full, the time slice is over, a shard has to send more rows, or the search is done.
    pub(crate) fn slice(&mut self) -> Result<Vec<u8>, Failure> {
        self.run(TimeSlice::new())
    }

    /// As `slice`, for a few rows only, because this thread must not block for long.
    pub(crate) fn run_inline(&mut self) -> Result<Vec<u8>, Failure> {
        self.run(TimeSlice::inline())
    }

    /// Records how many rows were read and returned.
    pub(crate) fn record(&self, trace: &Trace) {
        trace.set_rows(self.examined(), self.count);
    }

    fn examined(&self) -> u64 {
        match &self.rows {
            RowSource::Local(rows) => rows.examined,
            RowSource::Merged(rows) => rows.examined,
        }
    }

    fn run(&mut self, slice: TimeSlice) -> Result<Vec<u8>, Failure> {
        let mut out = Vec::with_capacity(INITIAL_CAPACITY);
        match &self.encoding {
            _ if std::mem::replace(&mut self.opened, true) => {}
            Encoding::Page(shape) => shape.open(&mut out),
            Encoding::Export(format) => out.extend(format.head(&self.plan.table)),
        }
        for _ in slice.steps() {
            let next = match &mut self.rows {
                _ if self.done || out.len() >= CHUNK_BYTES => break,
                RowSource::Local(rows) => match rows.step()? {
                    Poll::Ready(next) => next.map(|(key, row)| (key, row, None)),
                    Poll::Pending => continue,
                },
                RowSource::Merged(rows) if rows.is_waiting() => break,
                RowSource::Merged(rows) => rows.pop(),
            };
            match next {
                Some(row) if self.plan.limit != Some(self.count) => self.add(&mut out, row),
                // If there is one row more than requested, there is a next page.
                next => self.close(&mut out, next.is_some()),
            }
        }
        self.plan.checked.failure().map_or(Ok(out), Err)
    }

    fn add(&mut self, out: &mut Vec<u8>, (key, row, position): Placed) {
        let plan = &self.plan;
        match self.encoding {
            Encoding::Export(format) => format.write_row(out, &plan.table, &row),
            Encoding::Page(_) if plan.count => {}
            Encoding::Page(_) => {
                out.extend((self.count > 0).then_some(b','));
                write_row(out, &plan.table, &row, plan.columns.as_deref());
            }
        }
        self.count += 1;
        if plan.has_cursor && plan.limit == Some(self.count) {
            self.last = Some(match &plan.order {
                Some(order) => encode_ordered_cursor(
                    plan.cursor_id,
                    order,
                    &position.unwrap_or_else(|| order.standing(&key, &row)),
                ),
                None => encode_cursor(plan.cursor_id, &key),
            });
        }
    }

    fn close(&mut self, out: &mut Vec<u8>, has_more: bool) {
        self.done = true;
        let Encoding::Page(shape) = &self.encoding else { return };
        if let RowSource::Merged(rows) = &self.rows {
            self.count += rows.counted;
        }
        let explain = self.plan.explain.take().map(|access| Explain {
            access,
            sorted: self.plan.is_sorted,
            rows_examined: self.examined(),
            rows_returned: self.count,
        });
        shape.close(out, self.count, self.last.as_deref().filter(|_| has_more), self.plan.revision, explain.as_ref());
        let of_rows = match &mut self.rows {
            RowSource::Local(_) => self.plan.checked.warning(),
            RowSource::Merged(rows) => rows.warning.take(),
        };
        append_warnings(out, &Vec::from_iter(self.plan.warning.take().into_iter().chain(of_rows)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::INLINE_LIMIT;
    use ddb_model::{ColumnSpec, Filter, Row, RowKey, Value};
    use ddb_protocol::{Page, decode, decode_cursor};
    use ddb_store::{Examined, StoreError};

    fn scan(rows: u64, filters: &[&str], limit: Option<u64>, note: &str) -> Scan {
        let specs = ["id:int", "even:bool", "note"].map(|word| ColumnSpec::parse(word).unwrap());
        let table = Table::declare(1, "t", &specs, 1).unwrap();
        let (keys, note) = (table.clone(), note.to_string());
        let row = move |n: u64| {
            let id = Value::Int(n as i64);
            let values = vec![id.clone(), Value::Bool(n.is_multiple_of(2)), Value::Text(note.clone())];
            Ok(Examined::one((RowKey::new(&keys, &n.to_string()).unwrap(), Row { id, values, revision: n })))
        };
        let conditions = filters.iter().map(|text| Filter::parse(text).unwrap().bind(&table).unwrap()).collect();
        let plan = Plan {
            has_cursor: true,
            cursor_id: table.id,
            table: table.into(),
            order: None,
            columns: None,
            limit,
            explain: Some("scan".into()),
            count: false,
            is_sorted: false,
            key_bytes: 0,
            warning: None,
            checked: Arc::default(),
            revision: 99,
        };
        let rows = MatchingRows::new(Box::new((1..=rows).map(row)), conditions);
        Scan::new(plan, RowSource::Local(rows), Encoding::Page(RowShape::Page))
    }

    fn chunks(mut scan: Scan) -> Vec<Vec<u8>> {
        let mut chunks = Vec::new();
        while !scan.done {
            chunks.push(scan.slice().unwrap());
        }
        chunks
    }

    #[test]
    fn a_page_with_a_successor_has_a_cursor_and_the_last_has_none() {
        for (rows, limit, columns, more) in
            [(5, Some(3), 3, true), (3, Some(3), 3, false), (0, Some(3), 0, false), (5, None, 5, false)]
        {
            let page: Page = decode(&chunks(scan(rows, &[], limit, "x")).concat()).unwrap();
            assert_eq!((page.rows.len(), page.count, page.cursor.is_some()), (columns, columns as u64, more), "{rows}");
            assert_eq!(page.revision, 99);
            if let Some(cursor) = page.cursor {
                let table = scan(0, &[], None, "").plan.table;
                assert_eq!(decode_cursor(1, &cursor), Ok(RowKey::new(&table, "3").unwrap()));
            }
        }
    }

    #[test]
    fn filters_are_anded_and_rows_that_fail_do_not_count() {
        let page: Page = decode(&chunks(scan(9, &["even=true", "note=x"], Some(2), "x")).concat()).unwrap();
        assert_eq!(page.rows.iter().map(|row| row.revision).collect::<Vec<_>>(), [2, 4]);
        assert!(page.cursor.is_some());
        let explain = page.explain.unwrap();
        assert_eq!((explain.access.as_str(), explain.rows_examined, explain.rows_returned), ("scan", 6, 2));
        let page: Page = decode(&chunks(scan(9, &["even=true", "note=y"], Some(2), "x")).concat()).unwrap();
        assert_eq!((page.count, page.cursor), (0, None));
    }

    #[test]
    fn a_large_answer_comes_in_pieces_of_bounded_size() {
        let note = "n".repeat(1_000);
        let chunks = chunks(scan(1_000, &[], None, &note));
        assert!(chunks.len() > 10, "{}", chunks.len());
        assert!(chunks.iter().all(|chunk| chunk.len() < CHUNK_BYTES + 2_000));
        let page: Page = decode(&chunks.concat()).unwrap();
        assert_eq!(page.count, 1_000);
    }

    #[test]
    fn an_inline_scan_reads_few_rows_whether_they_pass_or_not() {
        let mut scan = scan(1_000, &["note=y"], None, "x");
        scan.run_inline().unwrap();
        assert!(!scan.done && (1..=u64::from(INLINE_LIMIT.0)).contains(&scan.examined()), "{}", scan.examined());
    }

    #[test]
    fn a_row_that_cannot_be_read_is_a_failure_and_not_an_end() {
        let mut scan = scan(3, &[], None, "x");
        let broken = std::iter::once(Err(StoreError::Damaged { file: "f".into(), what: "w".into() }));
        scan.rows = RowSource::Local(MatchingRows::new(Box::new(broken), Vec::new()));
        assert!(scan.slice().is_err());
        assert!(!scan.done);
    }
}
