//! Estimates the disk space that restoring the tables of a backup takes.

use std::collections::BTreeMap;

use super::restore_options::RestoreOptions;
use ddb_backup::Held;
use ddb_model::{Distribution, Index, ShardId, Table, Value};

pub(super) const MIB: u64 = 1 << 20;
/// A larger pair gets a page of its own, whose size is a power of two.
const SHARED_PAGE_BYTES: u64 = 2 << 10;
/// The least and the most log that a large restore leaves between two checkpoints, on a disk that is getting full.
const MIN_LOG_BYTES: u64 = 8 * MIB;
const MAX_LOG_BYTES: u64 = 24 * MIB;
/// What the store adds at least to the row key and the values of a row, or of an index entry.
const PAIR_BYTES: u64 = 16;

/// The bytes of rows and of index entries, if they filled their pages.
#[derive(Clone, Copy, Default)]
pub(super) struct Size {
    rows: u64,
    indexes: u64,
}

impl Size {
    /// A low estimate of the disk space for restoring them.
    pub(super) fn least(self) -> u64 {
        self.rows + self.indexes + (self.rows / 4).min(MIN_LOG_BYTES)
    }

    /// A high estimate. Index entries arrive out of order, so their pages split, and each checkpoint copies them.
    pub(super) fn most(self) -> u64 {
        self.rows + self.rows / 4 + 4 * self.indexes + self.rows.min(MAX_LOG_BYTES)
    }
}

/// The size of each table in a backup.
#[derive(Default)]
pub(super) struct TableSizes(BTreeMap<String, Size>);

fn value_bytes(value: &Value) -> u64 {
    match value {
        Value::Null => 0,
        Value::Text(text) | Value::Json(text) => 3 + text.len() as u64,
        Value::Bytes(bytes) => 3 + bytes.len() as u64,
        Value::Int(number) => 3 + u64::from(number.unsigned_abs().max(1).ilog2() / 7),
        Value::Float(_) => 10,
        Value::Bool(_) | Value::Decimal(_) => 3,
    }
}

fn pair_bytes(content: u64) -> u64 {
    let bytes = PAIR_BYTES + content;
    if bytes > SHARED_PAGE_BYTES { bytes.next_power_of_two() } else { bytes }
}

/// The columns of each index that has an entry for every row.
fn indexed_places(table: &Table) -> Vec<Vec<usize>> {
    let is_complete = |index: &&Index| table.index_expression(index).is_none_or(|own| own.filter.is_none());
    let places = |index: &Index| index.columns.iter().filter_map(|id| table.place_of(*id)).collect();
    table.indexes.iter().filter(is_complete).map(places).collect()
}

impl TableSizes {
    pub(super) fn add(&mut self, part: &Held) {
        let Held::Rows(table, rows) = part else { return };
        let indexes = indexed_places(table);
        let total = self.0.entry(table.name.clone()).or_default();
        for (key, values) in rows {
            let key_bytes = key.0.len() as u64;
            total.rows += pair_bytes(key_bytes + values.iter().map(value_bytes).sum::<u64>());
            for places in &indexes {
                let indexed: u64 = places.iter().filter_map(|place| values.get(*place)).map(value_bytes).sum();
                total.indexes += pair_bytes(key_bytes + indexed.min(ddb_model::MAX_INDEXED_BYTES as u64));
            }
        }
    }

    pub(super) fn total(&self) -> u64 {
        self.0.values().map(|size| size.rows + size.indexes).sum()
    }

    /// `targets` has the shards of the restored tables, by their new names.
    pub(super) fn by_shard(
        &self,
        targets: &BTreeMap<String, Distribution>,
        options: &RestoreOptions,
    ) -> BTreeMap<ShardId, Size> {
        let mut totals = BTreeMap::new();
        for (table, size) in &self.0 {
            let Some(name) = options.name(table) else { continue };
            let target = targets.get(name).copied().unwrap_or_default();
            let parts = target.shards().count() as u64;
            for shard in target.shards() {
                let total: &mut Size = totals.entry(shard).or_default();
                total.rows += size.rows / parts;
                total.indexes += size.indexes / parts;
            }
        }
        totals
    }
}

pub(super) fn mib(bytes: u64) -> u64 {
    bytes.div_ceil(MIB)
}
