//! The named databases of a cluster, which the store of `default` lists in every shard.
//!
//! A copy, a move and the restore of a lost database all fill a *draft*: a database with an id of its own, which no client
//! can name. One write then gives the draft its name.

use std::collections::BTreeSet;

use rpds::{RedBlackTreeMapSync, RedBlackTreeSetSync};
use serde::{Deserialize, Serialize};

use super::database::{MAX_NAME_BYTES, matches_database};
use super::database_step::DatabaseStep;
use crate::{MAIN, MAX_SHARD, Reason, ShardId, excerpt};

/// Stands for one store of a database, in the log and in the names of files. No other ever gets the same one.
pub type DatabaseId = u32;

/// The id of `default`.
pub const DEFAULT_DATABASE_ID: DatabaseId = 0;

/// The most databases of a cluster, with `default` and the dropped ones.
pub const MAX_DATABASES: usize = 10_000;

/// How long a dropped database is kept.
pub(super) const RETENTION_MS: u64 = 7 * 24 * 3_600_000;

/// Only the name of a draft begins with it. The name that the draft will get follows, and then this again.
const DRAFT: char = '#';

/// Whether the shard of a database serves it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Availability {
    /// It does.
    Served,
    /// It has stopped, so that a move can copy the last changes.
    Switching,
    /// The shard was given up, or recovered without it.
    Lost,
}

/// A database other than `default`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedDatabase {
    /// Its id, which changes with each move.
    pub id: DatabaseId,
    /// Its name.
    pub name: String,
    /// When it was created, in milliseconds since 1970.
    pub created_ms: u64,
    /// When it was dropped, if it is.
    pub dropped_ms: Option<u64>,
    /// When it is dropped by itself, if ever.
    pub expires_ms: Option<u64>,
    /// The id that it had before its first move.
    pub first_id: DatabaseId,
    /// When it got its id. An older copy of main may give the same id to another database.
    pub added_ms: u64,
    /// The database from which its draft was filled, if it did not begin empty.
    pub source: Option<DatabaseId>,
    /// Its shard.
    pub shard: ShardId,
    /// Whether that serves it.
    pub availability: Availability,
    /// With shards: the lowest revision that no earlier database of its name has had.
    pub first_revision: u64,
}

/// The list as main sends it to a shard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseRecords {
    /// As in `DatabaseList`.
    pub last_id: DatabaseId,
    /// In the order of their ids.
    pub databases: Vec<NamedDatabase>,
}

/// What a shard changes to get from one list to a later one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseUpdate {
    /// As in `DatabaseList`.
    pub last_id: DatabaseId,
    /// The databases that differ; `None` removes one.
    pub databases: Vec<(DatabaseId, Option<NamedDatabase>)>,
}

/// The named databases, with the dropped ones. Clones share their data, so a change costs little however many there are.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DatabaseList {
    /// The id of the newest database, which may have been purged.
    pub last_id: DatabaseId,
    /// The shard that has this copy of the list.
    pub here: ShardId,
    by_id: RedBlackTreeMapSync<DatabaseId, NamedDatabase>,
    by_name: RedBlackTreeMapSync<String, DatabaseId>,
    /// The dropped ones, by the time of their drop.
    dropped: RedBlackTreeSetSync<(u64, DatabaseId)>,
    /// The others that expire, by that time.
    expiring: RedBlackTreeSetSync<(u64, DatabaseId)>,
    /// For each shard, how many it has, and how many were lost with it.
    counts: [(u32, u32); MAX_SHARD as usize + 1],
    /// Those that were added, changed or removed since `take_changed`.
    changed: BTreeSet<DatabaseId>,
}

/// The name of a draft that no other has, if `unique` is.
pub(crate) fn draft_name(name: &str, unique: &str) -> String {
    format!("{DRAFT}{name}{DRAFT}{unique}")
}

impl NamedDatabase {
    /// An empty database in main.
    pub fn new(id: DatabaseId, name: String, created_ms: u64) -> NamedDatabase {
        NamedDatabase {
            id,
            name,
            created_ms,
            dropped_ms: None,
            expires_ms: None,
            first_id: id,
            added_ms: created_ms,
            source: None,
            shard: MAIN,
            availability: Availability::Served,
            first_revision: 0,
        }
    }

    /// Whether it is not complete.
    pub fn is_draft(&self) -> bool {
        self.name.starts_with(DRAFT)
    }

    /// Whether it is the draft of a move, which only takes the pieces of that.
    pub fn is_incoming(&self) -> bool {
        self.is_draft() && self.first_id != self.id
    }

    /// Its name, or the one that it gets when it is complete.
    pub fn final_name(&self) -> &str {
        self.name.split(DRAFT).nth(1).unwrap_or(&self.name)
    }

    /// Whether it is neither dropped nor a draft.
    pub fn is_live(&self) -> bool {
        self.dropped_ms.is_none() && !self.is_draft()
    }

    /// Whether its data is gone.
    pub fn is_lost(&self) -> bool {
        self.availability == Availability::Lost
    }

    /// Whether this shard has its store.
    pub fn is_in(&self, shard: ShardId) -> bool {
        self.shard == shard && !self.is_lost()
    }

    /// Refuses a request to a dropped database.
    ///
    /// # Errors
    /// It is dropped.
    pub fn check_not_dropped(&self) -> Result<(), Reason> {
        self.dropped_ms.map_or(Ok(()), |_| Err(Reason::DatabaseDropped { database: self.name.clone() }))
    }

    /// Refuses a request to a database that no shard serves.
    ///
    /// # Errors
    /// It is dropped or lost.
    pub fn check_exists(&self) -> Result<(), Reason> {
        self.check_not_dropped()?;
        if self.is_lost() {
            return Err(Reason::DatabaseLost { database: self.name.clone(), shard: self.shard.into() });
        }
        Ok(())
    }

    /// Refuses a request that this shard cannot run now.
    ///
    /// # Errors
    /// As `check_exists`; it is moving, or in another shard.
    pub fn check_served_in(&self, shard: ShardId) -> Result<(), Reason> {
        self.check_exists()?;
        let is_served = self.shard == shard && self.availability == Availability::Served && !self.is_incoming();
        is_served.then_some(()).ok_or_else(|| Reason::DatabaseMoving { database: self.final_name().into() })
    }
}

impl DatabaseRecords {
    /// The update from this list to `next`; `None` if they are equal.
    pub fn update_to(&self, next: &DatabaseRecords) -> Option<DatabaseUpdate> {
        let [old, new] = [self, next].map(|list| list.databases.iter().map(|database| (&database.id, database)));
        let databases = crate::shard::differences(old, new);
        (self.last_id != next.last_id || !databases.is_empty())
            .then_some(DatabaseUpdate { last_id: next.last_id, databases })
    }
}

impl DatabaseList {
    /// The list of these databases in a shard.
    pub fn new(DatabaseRecords { last_id, databases }: DatabaseRecords, here: ShardId) -> DatabaseList {
        let mut list = DatabaseList { last_id, here, ..DatabaseList::default() };
        databases.into_iter().for_each(|database| list.insert(database));
        list.changed.clear();
        list
    }

    /// All of it, for another shard.
    pub fn to_records(&self) -> DatabaseRecords {
        DatabaseRecords { last_id: self.last_id, databases: self.iter().cloned().collect() }
    }

    /// All, in the order of their ids.
    pub fn iter(&self) -> impl Iterator<Item = &NamedDatabase> {
        self.by_id.values()
    }

    /// Those whose stores are in this shard.
    pub fn stored(&self) -> impl Iterator<Item = &NamedDatabase> {
        self.iter().filter(|database| database.is_in(self.here))
    }

    /// Their number.
    pub fn len(&self) -> usize {
        self.by_id.size()
    }

    /// Whether the cluster has only `default`.
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// The number of stores in a shard.
    pub fn count_in(&self, shard: ShardId) -> usize {
        self.counts.get(usize::from(shard)).map_or(0, |(stored, _)| *stored as usize)
    }

    /// The number of lost databases.
    pub fn lost_count(&self) -> usize {
        self.counts.iter().map(|(_, lost)| *lost as usize).sum()
    }

    /// The database with this id.
    pub fn get(&self, id: DatabaseId) -> Option<&NamedDatabase> {
        self.by_id.get(&id)
    }

    /// The database with this name.
    ///
    /// # Errors
    /// There is none.
    pub fn find(&self, name: &str) -> Result<&NamedDatabase, Reason> {
        let found = self.by_name.get(name).and_then(|id| self.get(*id));
        found.ok_or_else(|| Reason::DatabaseNotFound { database: excerpt(name, 80) })
    }

    /// Those whose names begin so, by name.
    fn starting_with(&self, head: String) -> impl Iterator<Item = &NamedDatabase> {
        let from = self.by_name.range(head.clone()..);
        from.take_while(move |(name, _)| name.starts_with(&head)).filter_map(|(_, id)| self.get(*id))
    }

    /// Those that match a pattern, by name.
    pub fn matching<'l>(&'l self, pattern: &'l str) -> impl Iterator<Item = &'l NamedDatabase> {
        let head = pattern.strip_suffix('%').unwrap_or(pattern).into();
        let found = self.starting_with(head).take_while(move |database| matches_database(pattern, &database.name));
        found.filter(|database| !database.is_draft())
    }

    /// Those that are not complete.
    pub fn drafts(&self) -> impl Iterator<Item = &NamedDatabase> {
        self.starting_with(DRAFT.into())
    }

    /// Whether the source of a draft is gone, whose rows must not stay behind in that after a purge.
    pub fn has_lost_source(&self, draft: &NamedDatabase) -> bool {
        draft.source.is_some_and(|source| source != DEFAULT_DATABASE_ID && self.get(source).is_none())
    }

    /// The steps that drop the databases whose time has come.
    pub fn due_for_drop(&self, now_ms: u64) -> impl Iterator<Item = (&NamedDatabase, DatabaseStep)> {
        let due = self.expiring.iter().take_while(move |(expires_ms, _)| *expires_ms <= now_ms);
        due.filter_map(|&(expires_ms, id)| Some((self.get(id)?, DatabaseStep::DropExpired { id, expires_ms })))
    }

    /// The dropped ones, with the times of their drops, the earliest first.
    pub fn dropped(&self) -> impl Iterator<Item = (&NamedDatabase, u64)> {
        self.dropped.iter().filter_map(|(dropped_ms, id)| Some((self.get(*id)?, *dropped_ms)))
    }

    /// The steps that remove the databases whose retention is over at this time.
    pub fn expired(&self, now_ms: u64) -> impl Iterator<Item = (&NamedDatabase, DatabaseStep)> {
        let due = self.dropped().take_while(move |(_, dropped_ms)| dropped_ms.saturating_add(RETENTION_MS) <= now_ms);
        due.map(|(database, dropped_ms)| (database, DatabaseStep::Expire { id: database.id, dropped_ms }))
    }

    /// Takes over the changes of main.
    pub fn adopt(&mut self, update: &DatabaseUpdate) {
        self.last_id = update.last_id;
        // A name may pass from one id to another.
        update.databases.iter().for_each(|(id, _)| self.remove(*id));
        update.databases.iter().filter_map(|(_, database)| database.clone()).for_each(|database| self.insert(database));
    }

    /// Adds a database of another copy of the list, unless this one has known it: its ids end with `last_known`. Returns false
    /// if another database has its id or its name.
    pub fn keep(&mut self, database: &NamedDatabase, last_known: DatabaseId) -> bool {
        match self.get(database.id) {
            Some(own) => own.added_ms == database.added_ms,
            None if database.id <= last_known => true,
            None if self.find(&database.name).is_ok() => false,
            None => {
                self.insert(database.clone());
                true
            }
        }
    }

    /// Adds as dropped a live database of another copy of the list, whose id this one has used and freed. That may have been its
    /// purge, but after a fork of the history it was another database's. Returns false if no name is free for it.
    pub fn keep_as_dropped(&mut self, database: &NamedDatabase, now_ms: u64) -> bool {
        let identity = |own: &NamedDatabase| (own.first_id, own.created_ms);
        let namesake = self.find(&database.name).ok();
        let has_moved = namesake.is_some_and(|own| identity(own) == identity(database) && own.id > database.id);
        if self.get(database.id).is_some() || !database.is_live() || has_moved {
            return true;
        }
        let mut kept = NamedDatabase { dropped_ms: Some(now_ms), ..database.clone() };
        if namesake.is_some() {
            let suffix = format!("-recovered-{}", kept.id);
            kept.name.truncate(MAX_NAME_BYTES - suffix.len());
            kept.name += &suffix;
            kept.first_id = kept.id;
        }
        let is_free = self.find(&kept.name).is_err();
        if is_free {
            self.insert(kept);
        }
        is_free
    }

    /// Whether `take_changed` has any.
    pub fn has_changed(&self) -> bool {
        !self.changed.is_empty()
    }

    /// The databases that were added, changed or removed since the last call.
    pub fn take_changed(&mut self) -> BTreeSet<DatabaseId> {
        std::mem::take(&mut self.changed)
    }

    /// The id for a new database.
    pub(crate) fn next_id(&self) -> Result<DatabaseId, Reason> {
        self.last_id.checked_add(1).ok_or(Reason::TooManyDatabases { most: MAX_DATABASES as u64 })
    }

    fn count_of(&mut self, database: &NamedDatabase) -> &mut u32 {
        let (stored, lost) = &mut self.counts[usize::from(database.shard)];
        if database.is_lost() { lost } else { stored }
    }

    fn insert(&mut self, database: NamedDatabase) {
        debug_assert!(self.get(database.id).is_none() && self.find(&database.name).is_err());
        if let Some(dropped_ms) = database.dropped_ms {
            self.dropped.insert_mut((dropped_ms, database.id));
        } else if let Some(expires_ms) = database.expires_ms {
            self.expiring.insert_mut((expires_ms, database.id));
        }
        *self.count_of(&database) += 1;
        self.last_id = self.last_id.max(database.id);
        self.changed.insert(database.id);
        self.by_name.insert_mut(database.name.clone(), database.id);
        self.by_id.insert_mut(database.id, database);
    }

    pub(crate) fn remove(&mut self, id: DatabaseId) {
        let Some(database) = self.get(id).cloned() else { return };
        if let Some(dropped_ms) = database.dropped_ms {
            self.dropped.remove_mut(&(dropped_ms, id));
        } else if let Some(expires_ms) = database.expires_ms {
            self.expiring.remove_mut(&(expires_ms, id));
        }
        *self.count_of(&database) -= 1;
        self.changed.insert(id);
        self.by_name.remove_mut(&database.name);
        self.by_id.remove_mut(&id);
    }

    /// Adds a database, or replaces the one with its id.
    pub(crate) fn put(&mut self, database: NamedDatabase) {
        self.remove(database.id);
        self.insert(database);
    }
}
