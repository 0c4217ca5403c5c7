//! What a cursor builds where the store has no fitting index: a hash index for a join.

use rusqlite::Result;

use super::Cursor;
use crate::limits::Reservation;
use crate::plan::{ReadPlan, RowsToRead, Sought};
use crate::vtab::join_key::JoinKey;
use ddb_model::{RowKey, Value};
use ddb_store::StoreError;

/// The most memory for one hash index, so that the rest of the query has some.
const MAX_INDEX_BYTES: usize = 64 << 20;

/// The memory for a row besides its key and values, with room for the list to grow.
const ENTRY_BYTES: usize = 48;

/// The hash index of a cursor. It is built when the same rows are about to be read a second time.
#[derive(Default)]
pub(super) enum HashIndex {
    #[default]
    Unused,
    ReadOnce(RowsToRead),
    /// The keys of these rows, sorted by hash, and otherwise as they were read.
    Built {
        reach: RowsToRead,
        entries: Vec<(u64, RowKey)>,
        _memory: Reservation,
    },
    TooLarge,
}

fn combine(hash: u64, next: u64) -> u64 {
    hash.rotate_left(17) ^ next
}

impl Cursor {
    /// Reads all rows of `reach`, unless `each` returns false; returns whether it has.
    pub(super) fn read_all(
        &mut self,
        reach: RowsToRead,
        plan: &ReadPlan,
        mut each: impl FnMut(&Cursor) -> Result<bool, StoreError>,
    ) -> Result<bool> {
        // Later lookups have other values, so neither shards nor the read set get filters.
        let tests = std::mem::take(&mut self.tests);
        self.begin(reach, plan, plan.walk)?;
        let mut is_complete = true;
        while is_complete && self.step()? {
            self.examined += 1;
            self.look(self.examined as u32)?;
            is_complete = each(self).map_err(|error| self.noted(error))?;
        }
        self.note_reads();
        self.tests = tests;
        Ok(is_complete)
    }

    /// The rows of `reach` that may match the plan's join columns; `None` if all of them have to be read.
    pub(super) fn probe(
        &mut self,
        reach: &RowsToRead,
        plan: &ReadPlan,
        values: &[Sought],
    ) -> Result<Option<Vec<RowKey>>> {
        if plan.hashed.is_empty() {
            return Ok(None);
        }
        let (table, now_ms) = (self.source.table.clone(), self.source.env.now_ms);
        let keys =
            || plan.hashed.iter().map(|(column, argument)| (JoinKey::new(&table, *column, now_ms), &values[*argument]));
        match &self.hash_index {
            HashIndex::Built { reach: indexed, .. } if indexed == reach => {}
            HashIndex::ReadOnce(read) if read == reach => {
                self.hash_index = self.build(reach, plan, &keys().map(|(key, _)| key).collect::<Vec<_>>())?;
            }
            HashIndex::TooLarge => {}
            _ => self.hash_index = HashIndex::ReadOnce(reach.clone()),
        }
        let HashIndex::Built { entries, .. } = &self.hash_index else { return Ok(None) };
        let mut hash = 0;
        for (key, sought) in keys() {
            hash = match sought {
                Sought::One(Some(Value::Null)) => return Ok(Some(Vec::new())),
                Sought::One(Some(value)) => combine(hash, key.of_value(value)),
                _ => return Ok(None),
            };
        }
        let bucket = entries[entries.partition_point(|(other, _)| *other < hash)..].iter();
        Ok(Some(bucket.take_while(|(other, _)| *other == hash).map(|(_, key)| key.clone()).collect()))
    }

    fn build(&mut self, reach: &RowsToRead, plan: &ReadPlan, keys: &[JoinKey]) -> Result<HashIndex> {
        let (mut entries, mut memory, mut bytes) = (Vec::new(), self.source.env.budget.empty(), 0_usize);
        let fits = self.read_all(reach.clone(), plan, |Cursor { rows, .. }| {
            let hash = keys.iter().try_fold(0, |hash, key| key.of_row(rows).map(|next| combine(hash, next)))?;
            let key = rows.key();
            bytes += ENTRY_BYTES + key.0.len();
            entries.push((hash, key));
            Ok(bytes <= MAX_INDEX_BYTES && memory.grow_to(bytes.next_multiple_of(4_096)).is_ok())
        })?;
        if !fits {
            return Ok(HashIndex::TooLarge);
        }
        entries.sort_by_key(|(hash, _)| *hash);
        Ok(HashIndex::Built { reach: reach.clone(), entries, _memory: memory })
    }
}
