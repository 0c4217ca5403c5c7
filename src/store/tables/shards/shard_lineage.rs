//! Stores what tells the history of a shard from that of an older copy: catalog ids and sync points. Since edition 4.
//!
//! The id of a catalog version is a hash of the previous id, the change and its time, so two histories share no id after
//! they have parted. Main keeps the ids since the oldest version that a shard has confirmed; other shards keep their own.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::batch::Batch;
use crate::tables::catalog::Catalog;
use crate::tables::keys;
use crate::tables::records::{decode, encode};
use crate::{StoreError, View};
use ddb_model::{MAIN, Reason, ShardId, ShardMap, SyncPoint};

/// The most catalog ids that one change removes.
const MAX_TRIMMED_IDS: u64 = 256;

#[derive(Default, Serialize, Deserialize)]
struct Lineage {
    /// The versions whose ids are stored.
    stored: Range<u64>,
    /// Main no longer checks the ids of versions before this one.
    horizon: u64,
    /// The previous and the latest sync point of each shard.
    sync_points: BTreeMap<ShardId, [SyncPoint; 2]>,
}

impl Lineage {
    fn load(batch: &Batch<'_>) -> Result<Lineage, StoreError> {
        Ok(batch.look(&keys::lineage(), |record| decode(batch.file(), record))?.unwrap_or_default())
    }

    fn save(&self, batch: &mut Batch<'_>) -> Result<(), StoreError> {
        batch.put_aside(keys::lineage(), encode(batch.file(), self)?);
        Ok(())
    }

    /// The sync points between the groups that main and `shard` have in `map`; number 0 stands for none.
    fn sync_points(&self, map: &ShardMap, shard: ShardId) -> [SyncPoint; 2] {
        let [main, other] = [MAIN, shard].map(|id| map.group_id(id).unwrap_or_default().as_bytes());
        let pair_id = xxh3_64_with_seed(other, xxh3_64(main));
        let stored = self.sync_points.get(&shard).filter(|[_, latest]| latest.pair_id == pair_id);
        stored.copied().unwrap_or([SyncPoint { pair_id, ..SyncPoint::default() }; 2])
    }

    /// Stores the id of a new version, removes ids before the horizon, and saves.
    fn push_id(mut self, batch: &mut Batch<'_>, version: u64, id: u64) -> Result<(), StoreError> {
        let Range { start, end } = self.stored;
        let first = if end == version { self.horizon.clamp(start, start + MAX_TRIMMED_IDS) } else { version };
        (start..first.min(end)).for_each(|old| batch.delete(keys::catalog_id(old)));
        batch.put_aside(keys::catalog_id(version), encode(batch.file(), &id)?);
        self.stored = first..version + 1;
        self.save(batch)
    }
}

/// Gives the version that `change` has just made its id, in main. After a recovery, any earlier version counts as its
/// ancestor: the id of main's group then tells the histories apart.
pub(super) fn assign_catalog_id(
    catalog: &Catalog,
    batch: &mut Batch<'_>,
    change: &impl Serialize,
) -> Result<(), StoreError> {
    let Some(local) = catalog.shard.as_ref().filter(|local| local.id == MAIN && catalog.edition.assigns_catalog_ids())
    else {
        return Ok(());
    };
    let (map, mut lineage) = (&local.map, Lineage::load(batch)?);
    let is_recovery =
        map.shards.get(&MAIN).is_some_and(|main| main.changed == map.revision && main.changed > map.since);
    let others = map.active().filter(|shard| *shard != MAIN && !is_recovery);
    let confirmed = others.map(|shard| lineage.sync_points(map, shard)[1].catalog_version).min();
    lineage.horizon = lineage.horizon.max(confirmed.unwrap_or(map.version)).min(map.version);
    let previous: Option<u64> = batch.look(&keys::catalog_id(map.version - 1), |id| decode(batch.file(), id))?;
    let id = xxh3_64(&encode(batch.file(), &(previous, catalog.counters.now_ms, change))?);
    lineage.push_id(batch, map.version, id)
}

impl WriteExecutor<'_, '_> {
    /// Stores the id of the version that this shard has just adopted.
    pub(super) fn store_catalog_id(&mut self, version: u64, id: u64) -> Result<(), ApplyError> {
        Ok(Lineage { horizon: version, ..Lineage::load(self.batch)? }.push_id(self.batch, version, id)?)
    }

    pub(super) fn store_sync_point(&mut self, shard: ShardId, point: SyncPoint) -> Result<(), ApplyError> {
        let local = self.catalog.shard.as_ref().filter(|local| local.recovered_as.is_none());
        let mut lineage = Lineage::load(self.batch)?;
        let [_, latest] = lineage.sync_points(&local.ok_or(Reason::CatalogChanged {})?.map, shard);
        if (point.pair_id, point.number) != (latest.pair_id, latest.number + 1) {
            return Err(Reason::CatalogChanged {}.into());
        }
        lineage.sync_points.insert(shard, [latest, point]);
        Ok(lineage.save(self.batch)?)
    }
}

impl View {
    fn lineage(&self) -> Result<Lineage, StoreError> {
        let snapshot = self.snapshot();
        Ok(snapshot.look(&keys::lineage(), |record| decode(snapshot.file(), record))?.unwrap_or_default())
    }

    /// The id of a version of the catalog, if this shard has it.
    pub fn catalog_id(&self, version: u64) -> Result<Option<u64>, StoreError> {
        self.snapshot().look(&keys::catalog_id(version), |id| decode(self.snapshot().file(), id))
    }

    /// The version of the catalog before which main no longer checks ids.
    pub fn catalog_horizon(&self) -> Result<u64, StoreError> {
        Ok(self.lineage()?.horizon)
    }

    /// The previous and the latest sync point of a shard; number 0 stands for none.
    pub fn sync_points(&self, shard: ShardId) -> Result<[SyncPoint; 2], StoreError> {
        let lineage = self.lineage()?;
        Ok(self.shard().map(|local| lineage.sync_points(&local.map, shard)).unwrap_or_default())
    }
}
