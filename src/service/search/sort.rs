//! Sorting the results of a search, within a limit of rows and memory.
//!
//! Only the sort keys are kept. Once it is known which rows to return, they are read again from the same view.

use std::collections::BinaryHeap;
use std::sync::Arc;
use std::task::Poll;

use super::matching_rows::MatchingRows;
use crate::request::{TimeSlice, store_failure};
use ddb_memory::{Priority, admit};
use ddb_model::{Code, Failure, Order, RowKey, SortPosition, Table};
use ddb_store::View;

/// The most rows that are sorted.
const MAX_ROWS: usize = 100_000;

/// The most memory for sort keys, in bytes.
const MAX_BYTES: usize = 32 << 20;

/// Sort keys up to this size need no admission by the node's budget.
const UNCOUNTED_BYTES: usize = 256 << 10;

/// The last position of the previous page.
pub(crate) enum PageEnd {
    /// With whole texts.
    Row(SortPosition),
    /// As the cursor has it.
    Cursor(SortPosition),
}

impl PageEnd {
    /// Reads the texts that a cursor has cut, if its row is still here and has them.
    pub(crate) fn read(
        view: &View,
        table: &Arc<Table>,
        order: &Order,
        cursor: SortPosition,
    ) -> Result<PageEnd, Failure> {
        let row = view.row(table, cursor.key()).map_err(store_failure)?;
        let position = row.map(|row| order.standing(cursor.key(), &row));
        Ok(position.filter(|own| own.for_cursor() == cursor).map_or(PageEnd::Cursor(cursor), PageEnd::Row))
    }

    fn is_before(&self, position: &SortPosition) -> Result<bool, Failure> {
        match self {
            PageEnd::Row(last) => Ok(position > last),
            PageEnd::Cursor(cursor) => position.is_after(cursor),
        }
    }
}

/// A running sort.
pub(crate) struct Sort {
    order: Order,
    rows: MatchingRows,
    /// Rows up to this position were returned before.
    after: Option<PageEnd>,
    /// The number of rows needed: those to return, and one that tells whether there are more.
    capacity: Option<usize>,
    /// The first rows in order so far; the last of them on top.
    found: BinaryHeap<SortPosition>,
    bytes: usize,
    done: bool,
}

impl Sort {
    pub(crate) fn new(order: Order, rows: MatchingRows, after: Option<PageEnd>, limit: Option<u64>) -> Sort {
        let capacity = limit.and_then(|limit| usize::try_from(limit).ok()?.checked_add(1));
        Sort { order, rows, after, capacity, found: BinaryHeap::new(), bytes: 0, done: false }
    }

    /// Runs until the time slice is over or all rows were read.
    pub(crate) fn slice(&mut self) -> Result<(), Failure> {
        let before = self.bytes.max(UNCOUNTED_BYTES);
        for _ in TimeSlice::new().steps() {
            match self.rows.step()? {
                Poll::Ready(Some((key, row))) => self.insert(self.order.standing(&key, &row))?,
                Poll::Ready(None) => {
                    self.done = true;
                    break;
                }
                Poll::Pending => {}
            }
        }
        if self.bytes > before { admit(Priority::Low, self.bytes - before) } else { Ok(()) }
    }

    fn insert(&mut self, standing: SortPosition) -> Result<(), Failure> {
        if let Some(after) = &self.after
            && !after.is_before(&standing)?
        {
            return Ok(());
        }
        let full = self.capacity.is_some_and(|capacity| self.found.len() == capacity);
        if full && self.found.peek().is_some_and(|last| standing >= *last) {
            return Ok(());
        }
        self.bytes += standing.bytes();
        self.found.push(standing);
        if full {
            self.bytes -= self.found.pop().map_or(0, |last| last.bytes());
        }
        // One more than the limit, as the last row only tells that there are more.
        if self.found.len() > MAX_ROWS + 1 || (self.found.len() > MAX_ROWS && self.capacity.is_none()) {
            return Err(too_many(&format!("more than {MAX_ROWS} rows match")));
        }
        if self.bytes > MAX_BYTES {
            return Err(too_many(&format!("the sort keys of {} rows take too much memory", self.found.len())));
        }
        Ok(())
    }

    /// The number of rows read.
    pub(crate) fn examined(&self) -> u64 {
        self.rows.examined
    }

    /// Whether all rows were read.
    pub(crate) fn is_done(&self) -> bool {
        self.done
    }

    /// The keys of the rows in order, and how many rows were read to find them.
    pub(crate) fn finish(self) -> (Vec<RowKey>, u64) {
        let keys = self.found.into_sorted_vec().iter().map(|standing| standing.key().clone()).collect();
        (keys, self.rows.examined)
    }
}

fn too_many(why: &str) -> Failure {
    Failure::new(Code::TooLarge, format!("the rows cannot be sorted: {why}"))
        .hint(format!("add limit= (at most {MAX_ROWS}) and go on with the cursor, or narrow the search by a filter"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_model::{ColumnSpec, Filter, Row, Value};
    use ddb_store::Examined;

    /// Sorts rows 0 to `rows`; row n has the number n mod 10 and a text of this length.
    fn sort(
        rows: u64,
        order: &str,
        filter: Option<&str>,
        limit: Option<u64>,
        long: usize,
    ) -> Result<Vec<u64>, Failure> {
        let specs = ["n:int", "x:text"].map(|word| ColumnSpec::parse(word).unwrap());
        let table = Table::declare(1, "t", &specs, 1).unwrap();
        let order = Order::parse(&table, order)?.unwrap();
        let conditions = filter.iter().map(|text| Filter::parse(text).unwrap().bind(&table).unwrap()).collect();
        let row = move |n: u64| {
            let values = vec![Value::Int((n % 10) as i64), Value::Text("x".repeat(long))];
            let row = Row { id: Value::Text(n.to_string()), values, revision: 1 };
            Ok(Examined::one((RowKey(n.to_be_bytes().to_vec()), row)))
        };
        let mut sort = Sort::new(order, MatchingRows::new(Box::new((0..rows).map(row)), conditions), None, limit);
        while !sort.is_done() {
            sort.slice()?;
        }
        let (keys, examined) = sort.finish();
        assert_eq!(examined, rows);
        Ok(keys.into_iter().map(|key| u64::from_be_bytes(key.0.try_into().unwrap())).collect())
    }

    #[test]
    fn with_a_limit_only_the_first_rows_and_one_more_are_kept() {
        assert_eq!(sort(1_000, "n", None, Some(3), 1).unwrap(), [0, 10, 20, 30]);
        assert_eq!(sort(1_000, "-n", None, Some(2), 1).unwrap(), [9, 19, 29]);
        assert_eq!(sort(1_000, "-n,-row_id", Some("n.lt=3"), Some(1), 1).unwrap(), [992, 982]);
        assert_eq!(sort(3, "-n", None, Some(7), 1).unwrap(), [2, 1, 0]);
        // However many rows there are, and however long their texts.
        assert_eq!(sort(MAX_ROWS as u64 + 2, "n", None, Some(1), 1).unwrap(), [0, 10]);
        assert_eq!(sort(1_000, "x,n", None, Some(1), 1 << 16).unwrap(), [0, 10]);
    }

    #[test]
    fn what_takes_too_much_memory_is_refused_with_the_way_out() {
        for (rows, order, limit, long) in [
            (MAX_ROWS as u64 + 1, "n", None, 1),
            (MAX_ROWS as u64 + 2, "n", Some(u64::MAX), 1),
            (80_000, "x", None, 1_000),
        ] {
            let failure = sort(rows, order, None, limit, long).unwrap_err();
            assert_eq!(failure.code, Code::TooLarge, "{rows} {order}");
            assert!(failure.hint.unwrap().starts_with("add limit="));
        }
        assert_eq!(sort(MAX_ROWS as u64, "n", None, None, 1).unwrap().len(), MAX_ROWS);
    }
}
