//! Checks that SQL which writes keeps to one shard key of its hashed tables. It runs in any of their shards; if the key of its
//! first row belongs to another one, nothing that it has found counts, and it is sent there.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

use crate::plan::RowsToRead;
use ddb_model::{Code, Distribution, Failure, KeyRange, NumericId, Reason, Refusal, RowIdPlan, RowKey, Table};
use ddb_store::LocalShard;

#[derive(Default)]
struct Used {
    /// The first shard key, and the shards of its table.
    first: Option<(String, Distribution)>,
    /// A table in which other keys were needed too.
    strayed_in: Option<String>,
    /// The ids that were generated, which fit any key.
    generated: BTreeSet<String>,
}

/// The shard keys of a transaction.
pub(crate) struct ShardKeys {
    local: Arc<LocalShard>,
    used: Mutex<Used>,
}

/// The shard key of all ids in a range, if they have the same.
fn key_of_range(distribution: Distribution, KeyRange { from, to }: &KeyRange) -> Option<String> {
    if NumericId::integer_of(from).is_some() {
        return None;
    }
    let key = distribution.key_of_prefix(&String::from_utf8_lossy(from))?.to_string();
    let end = [key.as_bytes(), &[distribution.separator()? as u8 + 1]].concat();
    to.as_ref().is_some_and(|to| *to <= end).then_some(key)
}

impl ShardKeys {
    pub(crate) fn new(local: Arc<LocalShard>) -> ShardKeys {
        ShardKeys { local, used: Mutex::default() }
    }

    fn used(&self) -> MutexGuard<'_, Used> {
        self.used.lock()
    }

    fn hashed(&self, table: &Table) -> Option<Distribution> {
        Some(self.local.map.distribution(&table.name)).filter(|own| own.is_hashed())
    }

    /// Records a key; `None` stands for any.
    fn note_key(&self, table: &Table, distribution: Distribution, key: Option<&str>) {
        let mut used = self.used();
        let is_same = key.is_some_and(|key| {
            used.generated.contains(key) || used.first.get_or_insert_with(|| (key.into(), distribution)).0 == key
        });
        if !is_same {
            used.strayed_in.get_or_insert_with(|| table.name.clone());
        }
    }

    pub(crate) fn note_id(&self, table: &Table, id: &str) {
        if let Some(distribution) = self.hashed(table) {
            self.note_key(table, distribution, Some(distribution.shard_key(id)));
        }
    }

    pub(crate) fn note_row(&self, table: &Table, key: &RowKey) {
        if self.hashed(table).is_some() {
            self.note_id(table, &key.text(table));
        }
    }

    pub(crate) fn note_rows(&self, table: &Table, reach: &RowsToRead) {
        let Some(distribution) = self.hashed(table) else { return };
        match reach {
            RowsToRead::Rows(RowIdPlan::Point(keys)) => keys.iter().for_each(|key| self.note_row(table, key)),
            RowsToRead::Rows(RowIdPlan::Range(range)) if table.ids() == ddb_model::Ids::Text => {
                self.note_key(table, distribution, key_of_range(distribution, range).as_deref());
            }
            _ => self.note_key(table, distribution, None),
        }
    }

    pub(crate) fn note_generated(&self, table: &Table, id: &str) {
        self.used().generated.extend(self.hashed(table).map(|_| id.into()));
    }

    /// Forgets the keys for which a statement was refused.
    pub(crate) fn forget_stray(&self) {
        let mut used = self.used();
        used.strayed_in = None;
        used.first.take_if(|(key, shards)| shards.shard_of(key) != self.local.id);
    }

    /// Whether nothing has decided yet which shard has to run the statements.
    pub(crate) fn is_undecided(&self) -> bool {
        matches!(*self.used(), Used { first: None, strayed_in: None, .. })
    }

    /// # Errors
    /// `table_moved` with the shard that has to run the statements; `cross_shard`.
    pub(crate) fn check(&self, is_stable: impl Fn(Distribution, &str) -> bool) -> Result<(), Failure> {
        let mut used = self.used();
        let reason = match &*used {
            Used { first: Some((key, shards)), .. } if !is_stable(*shards, key) => {
                // Such a key decides nothing: another attempt may have had another one.
                *used = Used::default();
                let message = "the id of a row in a hashed table may depend on chance, the time or a generated id; nothing was written";
                return Err(Failure::new(Code::CrossShard, message)
                    .hint("give the id as a literal or parameter, or leave it out to have it generated"));
            }
            Used { first: Some((key, shards)), .. } if shards.shard_of(key) != self.local.id => {
                Reason::OtherShard { shard: shards.shard_of(key).into() }
            }
            Used { strayed_in: Some(table), .. } => Reason::SeveralShardKeys { table: table.clone() },
            _ => return Ok(()),
        };
        Err(Refusal::from(reason).into())
    }
}
