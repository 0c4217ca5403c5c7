//! Detects conflicts of a transaction that has read too many rows to check each: the changes since its revision are
//! compared with the ranges and filters of its reads. So the cost depends on what others wrote, not on what it read.

use std::collections::BTreeMap;
use std::sync::Arc;

use ddb_model::{Condition, RangeRead, Reason, Row, RowKey, Table};

use crate::error::StoreError;
use crate::history::Records;
use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::change_log::{Logged, Record, take};
use crate::tables::records::RowRecord;

/// The most bytes of change records that are compared. It is part of edition 3.
const MAX_COMPARED_BYTES: usize = 16 << 20;

/// The reads of one table, with their filters bound.
struct TableReads<'r> {
    table: Arc<Table>,
    reads: Vec<(&'r RangeRead, Vec<Condition>)>,
}

impl WriteExecutor<'_, '_> {
    /// Refuses the write if a change after `revision` concerns one of the reads. The schemas of their tables must be those
    /// of that revision.
    pub(crate) fn check_range_reads(&self, reads: &[RangeRead], revision: u64) -> Result<(), ApplyError> {
        if self.catalog.history.is_none_or(|history| revision < history.oldest) {
            return Err(Reason::ReadTooOld {}.into());
        }
        let mut tables: BTreeMap<u32, TableReads<'_>> = BTreeMap::new();
        for read in reads {
            let table = self.table(&read.table).map_err(|_| Reason::ReadChanged {})?;
            let conditions = read.filters.iter().filter_map(|filter| filter.bind(&table).ok()).collect();
            tables
                .entry(table.id)
                .or_insert_with(|| TableReads { table, reads: Vec::new() })
                .reads
                .push((read, conditions));
        }
        let (file, mut bytes) = (self.batch.file(), 0);
        let mut check = |record: Record<'_>| -> Result<(), ApplyError> {
            bytes += record.bytes.len();
            if bytes > MAX_COMPARED_BYTES {
                return Err(Reason::ReadTooOld {}.into());
            }
            for change in record.changes(file)? {
                let is_conflict = match change {
                    Logged::Table { table, .. } => tables.contains_key(&table),
                    Logged::KeyChange { .. } => false,
                    Logged::Row(row) => match tables.get(&row.table) {
                        Some(own) => own.covers(file, row.key, row.before)? || own.covers(file, row.key, row.after)?,
                        None => false,
                    },
                };
                if is_conflict {
                    return Err(Reason::ReadChanged {}.into());
                }
            }
            Ok(())
        };
        let mut stored = Records::new(self.batch.snapshot, revision)?;
        while let Some(record) = stored.next()? {
            check(record)?;
        }
        // The records of this batch are not in its snapshot yet.
        let mut staged = self.catalog.log.records().map_or(&[][..], |(_, records)| records);
        while let Some(record) = take(file, &mut staged)? {
            if record.head.revision > revision {
                check(record)?;
            }
        }
        Ok(())
    }
}

impl TableReads<'_> {
    /// Whether one of the reads would find the row with this record.
    fn covers(&self, file: &str, key: &[u8], record: Option<&[u8]>) -> Result<bool, StoreError> {
        let mut candidates =
            self.reads.iter().filter(|(read, _)| read.index.is_some() || read.contains(key)).peekable();
        let Some(record) = record.filter(|_| candidates.peek().is_some()) else { return Ok(false) };
        let (table, key) = (&self.table, RowKey(key.to_vec()));
        let RowRecord { revision, values } = RowRecord::read(file, table, record)?;
        let row = Row { id: key.id(table), values, revision };
        let is_in_index = |read: &RangeRead, id: u32| {
            let index = table.indexes.iter().find(|index| index.id == id);
            index
                .and_then(|index| index.entry(table, &key, &row.values).ok())
                .is_none_or(|entry| entry.is_some_and(|entry| read.contains(&entry.key)))
        };
        Ok(candidates.any(|(read, conditions)| {
            Condition::all_pass(conditions, &row) && read.index.is_none_or(|id| is_in_index(read, id))
        }))
    }
}
