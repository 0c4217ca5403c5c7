//! Finds the `k` rows that are nearest to a vector. It reads the whole table, and keeps the best so far in a max-heap.

use std::collections::BinaryHeap;
use std::sync::Arc;

use super::distance::distance;
use super::lookup::{FoundIndex, find_vector_indexes, rowid_column};
use crate::errors::{SqlError, bad, ended};
use crate::limits::Reservation;
use crate::plan::{ReadPlan, RowsToRead};
use crate::query::Request;
use crate::values::value;
use ddb_model::{
    Code, DIMENSION_BYTES, Failure, KeyRange, RowIdPlan, Table, ValueRef, excerpt, suggestion, vector_blob,
};
use ddb_mutants::{Mutant, on};
use ddb_store::{RowCursor, View};

/// The number of rows between two checks whether the query has to end.
const CHECK_INTERVAL: u64 = 64;

/// A row, ordered by its distance and then by its rowid.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Neighbor {
    /// The bits of the distance, which sort as it does, because it is not negative. Null comes last.
    rank: u64,
    pub(super) rowid: i64,
}

/// The arguments of a search.
#[derive(PartialEq, Eq)]
pub(super) struct Search {
    pub(super) index: String,
    pub(super) vector: Vec<u8>,
    pub(super) k: usize,
}

impl Search {
    /// The nearest rows, the nearest first. They count against `memory`.
    pub(super) fn run(&self, request: &Request, memory: &mut Reservation) -> Result<Vec<Neighbor>, SqlError> {
        let index = find_index(&request.view, &self.index)?;
        check_dimensions(&self.vector, &index)?;
        let FoundIndex { table, definition, .. } = &index;
        let no_rowid = || bad(&format!("vector index(search): table \"{}\" has no rowid", table.name));
        let rowid = rowid_column(table).ok_or_else(no_rowid)?;
        let column = table.place_of(definition.column).ok_or_else(|| Failure::internal("an index has no column"))?;
        request.note_table(table);
        if let Some(reads) = request.env.reads.as_ref().filter(|_| !on(Mutant::SearchNotRecorded)) {
            reads.begin(table, &RowsToRead::Rows(RowIdPlan::Scan));
            reads.add_whole(table);
        }
        if self.k == 0 {
            return Ok(Vec::new());
        }
        let mut heap = BinaryHeap::new();
        scan(request, table, |row| {
            let vector = match row.value(column)? {
                ValueRef::Null => return Ok(()),
                value => vector_blob(value).map_err(|error| bad(&error.to_string()))?,
            };
            // The rows of a new index may still be being checked.
            check_dimensions(&vector, &index)?;
            let ValueRef::Int(rowid) = value::of(row, rowid)? else { return Err(no_rowid().into()) };
            let rank = distance(definition.metric, &vector, &self.vector).map_or(u64::MAX, f64::to_bits);
            debug_assert!(rank == u64::MAX || f64::from_bits(rank).is_sign_positive());
            let neighbor = Neighbor { rank, rowid };
            if heap.len() < self.k {
                heap.push(neighbor);
                memory.grow_to(heap.capacity() * size_of::<Neighbor>())?;
            } else if let Some(mut farthest) = heap.peek_mut().filter(|farthest| neighbor < **farthest) {
                *farthest = neighbor;
            }
            Ok(())
        })?;
        Ok(heap.into_sorted_vec())
    }
}

/// Only the tables that the reader may see count, so the error does not tell whether there are others.
fn find_index(view: &View, name: &str) -> Result<FoundIndex, Failure> {
    let mut found = find_vector_indexes(view.shown(), name);
    let shown = excerpt(name, 200);
    if let [first, second, ..] = &found[..] {
        let (first, second) = (&first.table.name, &second.table.name);
        return Err(bad(&format!("tables \"{first}\" and \"{second}\" both have a vector index \"{shown}\""))
            .hint("drop one of them with: ddb table index TABLE drop NAME"));
    }
    found.pop().ok_or_else(|| {
        let withheld = find_vector_indexes(view.withheld_tables(), name).pop();
        if let Some(refusal) = withheld.and_then(|index| view.refusal_if_withheld(&index.table.name)) {
            return refusal;
        }
        let names = view.shown().flat_map(|table| table.vector_indexes()).map(|(index, _)| index.name.as_str());
        let failure = Failure::new(Code::IndexNotFound, format!("there is no vector index \"{shown}\""));
        Failure { hint: suggestion(name, names), ..failure }
    })
}

fn check_dimensions(vector: &[u8], index: &FoundIndex) -> Result<(), Failure> {
    let (found, expected) = (vector.len() / DIMENSION_BYTES, index.definition.dimensions as usize);
    if found == expected {
        return Ok(());
    }
    Err(bad(&format!("vector index(search): dimensions are different: {found} != {expected}")))
}

/// Visits each row of a table.
fn scan(
    request: &Request,
    table: &Arc<Table>,
    mut visit: impl FnMut(&RowCursor) -> Result<(), SqlError>,
) -> Result<(), SqlError> {
    let Request { view, gate, env } = request;
    debug_assert!(env.remote.is_none(), "a search runs in the shard of its table");
    let mut cursor = view.cursor(table);
    cursor.scan(&KeyRange::default())?;
    let mut rows = 0_u64;
    while cursor.advance()? {
        if rows.is_multiple_of(CHECK_INTERVAL) && gate.ended().is_some() {
            return Err(ended(gate).into());
        }
        rows += 1;
        visit(&cursor)?;
    }
    gate.scans.note(table, &Arc::new(ReadPlan::default()), rows);
    Ok(())
}
