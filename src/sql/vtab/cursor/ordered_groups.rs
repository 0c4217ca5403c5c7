//! Returns rows in an order that no single walk of an index gives, and reads only as many as SQLite takes.
//!
//! For each term that the index has, the cursor finds the next value, and descends into the group of rows with that value. A
//! group whose remaining terms the index lacks is sorted, a bounded page at a time.

use std::cmp::Ordering;

use rusqlite::Result;

use super::Cursor;
use crate::limits::Reservation;
use crate::plan::{ReadPlan, RowsToRead, SortTerm, compare_rows, index_columns, index_walk, unfixed};
use crate::values::value;
use ddb_model::{KeyRange, Row, RowKey, Value, Walk, equality_range};
use ddb_store::StoreError;

/// The memory for the first page of a sort with a limit, and for all others.
const FIRST_PAGE_BYTES: usize = if cfg!(test) { 1 << 10 } else { 256 << 10 };
const PAGE_BYTES: usize = if cfg!(test) { 64 << 10 } else { 64 << 20 };

/// A row's values for the terms, and its key.
type SortedRow = (Vec<Value>, RowKey);

/// Rows that the cursor has yet to return.
pub(super) enum Group {
    /// Entries that agree in this many terms, and have their nulls in the right place for the next one.
    Entries(usize, KeyRange),
    /// Rows to sort, without those up to the last one that was returned.
    Unsorted(RowsToRead, Option<SortedRow>),
}

fn bytes((values, key): &SortedRow) -> usize {
    2 * size_of::<SortedRow>() + key.0.len() + size_of_val(&values[..]) + values.iter().map(Value::size).sum::<usize>()
}

/// Keeps the first half of a page, and returns the row after it.
fn halve(
    page: &mut Vec<SortedRow>,
    memory: &mut Reservation,
    compare: impl Fn(&SortedRow, &SortedRow) -> Ordering,
) -> Option<SortedRow> {
    let half = page.len() / 2;
    page.select_nth_unstable_by(half, compare);
    memory.shrink_to(page[..half].iter().map(bytes).sum());
    page.drain(half..).next()
}

impl Cursor {
    /// Begins to read the next group; false at the end.
    pub(super) fn next_group(&mut self) -> Result<bool> {
        while let Some(group) = self.groups.pop() {
            let plan = self.current.clone();
            self.note_reads();
            self.there = false;
            self.look(0)?;
            let by_id = index_walk(&self.source.table, &[], 0, &plan.order);
            let is_open = match group {
                Group::Entries(depth, range) => self.descend(&plan, depth, range)?,
                Group::Unsorted(reach @ RowsToRead::Rows(_), _) if by_id.is_some() => {
                    self.begin(reach, &plan, by_id).map(|()| true)?
                }
                Group::Unsorted(reach, after) => self.sort_page(&plan, reach, after.as_ref()).map(|()| true)?,
            };
            if is_open {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Begins to read a range if one walk gives its order, and returns true. Otherwise it splits off the first group.
    fn descend(&mut self, plan: &ReadPlan, depth: usize, range: KeyRange) -> Result<bool> {
        let (table, index) =
            (plan.partial.as_ref().unwrap_or(&self.source.table).clone(), plan.index.unwrap_or_default());
        let (columns, fixed) = (
            index_columns(&table, index).unwrap_or_default(),
            plan.bounds.iter().filter(|(_, sign)| sign.is_equal()).count(),
        );
        let terms: Vec<SortTerm> = unfixed(&table, &columns[..fixed], &plan.order).skip(depth).collect();
        let reach = RowsToRead::Index(index, vec![range.clone()]);
        if let Some(walk) = index_walk(&table, &columns, fixed + depth, &terms) {
            return self.begin(reach, plan, Some(walk)).map(|()| true);
        } else if plan.indexed_terms == Some(depth) {
            self.groups.push(Group::Unsorted(reach, None));
            return Ok(false);
        }
        let is_descending = terms[0].is_descending;
        self.begin(reach, plan, is_descending.then_some(Walk::Backward))?;
        self.find()?;
        if !self.there {
            return Ok(false);
        }
        let positions = columns.iter().filter_map(|column| column.position());
        let (_, Row { values, .. }) = self.rows.row_with_terms().map_err(|error| self.noted(error))?;
        let values: Vec<Value> =
            positions.clone().take(fixed + depth + 1).map(|position| values[position].clone()).collect();
        let group = equality_range(&table, positions.clone().zip(&values));
        let rest = match is_descending {
            true => Some(KeyRange { to: Some(group.from.clone()), ..range }),
            false => group.to.clone().map(|from| KeyRange { from, ..range }),
        };
        self.groups.extend(
            rest.filter(|rest| rest.to.as_ref().is_none_or(|to| rest.from < *to))
                .map(|rest| Group::Entries(depth, rest)),
        );
        if plan.indexed_terms == Some(depth + 1) || !terms[1].has_nulls_first(&table) {
            self.groups.push(Group::Entries(depth + 1, group));
        } else {
            // Nulls come last in an index, and first in SQL.
            let nulls = equality_range(&table, positions.zip(values.iter().chain([&Value::Null])));
            let others = KeyRange { to: Some(nulls.from.clone()), ..group };
            self.groups.extend(
                if terms[1].is_descending { [nulls, others] } else { [others, nulls] }
                    .map(|range| Group::Entries(depth + 1, range)),
            );
        }
        Ok(false)
    }

    /// Begins to read the first rows of `reach` that follow `after` in the plan's order.
    fn sort_page(&mut self, plan: &ReadPlan, reach: RowsToRead, after: Option<&SortedRow>) -> Result<()> {
        let table = self.source.table.clone();
        let now_ms = self.source.env.now_ms;
        let compare = |left: &SortedRow, right: &SortedRow| {
            compare_rows(&table, &plan.order, &left.0, &right.0, now_ms).then_with(|| left.1.cmp(&right.1))
        };
        let may_stop = after.is_none() && self.source.env.hints().limit.is_some();
        let mut max_bytes = if may_stop { FIRST_PAGE_BYTES } else { ddb_memory::scaled(PAGE_BYTES) };
        let mut page = Vec::new();
        let mut memory = self.source.env.budget.empty();
        // The first row that is left to a later page.
        let mut end: Option<SortedRow> = None;
        // A covering index need not have the columns that order ties.
        self.begin(reach.clone(), &ReadPlan { covered: None, ..plan.clone() }, None)?;
        for found in 1_u32.. {
            self.find()?;
            if !self.there {
                break;
            }
            self.look(found)?;
            let read = |term: &SortTerm| value::of(&self.rows, term.column).map(|value| term.sort_key(&table, value));
            let values: Result<Vec<Value>, StoreError> = plan.order.iter().map(read).collect();
            let row = (values.map_err(|error| self.noted(error))?, self.rows.key());
            if after.is_some_and(|after| compare(&row, after).is_le())
                || end.as_ref().is_some_and(|end| compare(&row, end).is_ge())
            {
                continue;
            }
            match memory.grow(bytes(&row)) {
                Ok(()) => {}
                // Smaller pages only take longer.
                Err(_) if memory.bytes() > FIRST_PAGE_BYTES && page.len() > 2 => max_bytes = memory.bytes() / 2,
                Err(failure) => return Err(self.failed(failure)),
            }
            page.push(row);
            if memory.bytes() > max_bytes && page.len() > 1 {
                end = halve(&mut page, &mut memory, compare);
            }
        }
        self.note_reads();
        page.sort_unstable_by(compare);
        self.groups.extend(end.map(|_| Group::Unsorted(reach, page.last().cloned())));
        let mut keys: Vec<RowKey> = page.into_iter().map(|(_, key)| key).collect();
        keys.shrink_to_fit();
        memory.shrink_to(keys.iter().map(|key| 2 * size_of::<RowKey>() + key.0.len()).sum());
        self.memory = memory;
        self.rows.look_up(keys);
        Ok(())
    }
}
