//! The list of named databases in the store of `default`, and the state that their stores take over from it.

use ddb_model::{AccessControl, Applied, DatabaseList, DatabaseStep, Edition, Effect, History, Reason};

use super::apply::{Outcome, raise_edition};
use super::batch::Batch;
use super::catalog::Catalog;
use super::change_log::history;
use super::grants::{self, GrantChange};
use super::records::{decode, encode};
use super::{keys, users};
use crate::error::StoreError;

pub(crate) fn list(batch: &Batch<'_>) -> Result<DatabaseList, StoreError> {
    Ok(batch.look(&keys::databases(), |record| decode(batch.file(), record))?.unwrap_or_default())
}

/// Changes the list, and ends the rights in a database that leaves it. `Stores` makes the stores follow it.
pub(super) fn apply(catalog: &mut Catalog, batch: &mut Batch<'_>, step: &DatabaseStep) -> Result<Outcome, StoreError> {
    let before = list(batch)?;
    let mut list = before.clone();
    let result = match step {
        DatabaseStep::Create(_) if catalog.shard.is_some() => Err(Reason::ShardsBesideDatabases {}),
        step => list.apply(step, catalog.counters.now_ms),
    };
    if let Err(reason) = result {
        return Ok(Err(reason.into()));
    }
    batch.put(keys::databases(), encode(batch.file(), &list)?);
    if catalog.edition.purge_ends_rights() {
        for purged in before.databases.iter().filter(|database| list.get(database.id).is_none()) {
            users::end_rights_in(catalog, batch, &purged.name)?;
        }
    }
    Ok(Ok(Applied { revision: catalog.counters.revision, effect: Effect::Built }))
}

/// Makes an empty store that of a new database, with the edition, the time and the limits of history that `default` has. Its
/// revisions follow `revision`.
pub(crate) fn initialize(
    catalog: &mut Catalog,
    batch: &mut Batch<'_>,
    default: &Catalog,
    revision: u64,
) -> Result<(), StoreError> {
    debug_assert!(catalog.tables.is_empty() && catalog.history.is_none());
    catalog.counters.revision = revision;
    catalog.counters.now_ms = default.counters.now_ms;
    raise_edition(catalog, batch, default.edition)?;
    catalog.history = default.history.map(|history| History { oldest: revision, ..history });
    history::begin_anew(catalog, batch, revision)
}

/// What a batch of `default` means for the stores of the other databases.
pub(crate) struct ClusterChanges {
    new_edition: Option<Edition>,
    /// The keys of `keys::user_created` that it has changed, and whether each exists now.
    users: Vec<(Vec<u8>, bool)>,
    grants: Vec<GrantChange>,
}

impl ClusterChanges {
    pub(crate) fn of(catalog: &Catalog, batch: &Batch<'_>) -> Result<ClusterChanges, StoreError> {
        let (from, to) = ([keys::USER_CREATED], keys::end(&[keys::USER_CREATED]));
        let users = batch.changed(&from, &to).map(|key| Ok((key.to_vec(), batch.look(key, |_| Ok(()))?.is_some())));
        let users: Vec<_> = users.collect::<Result<_, StoreError>>()?;
        let new_edition = Some(catalog.edition).filter(|edition| *edition > batch.snapshot.tip.edition);
        Ok(ClusterChanges { new_edition, users, grants: grants::changes_in(batch)? })
    }

    /// Whether they change the store of the database for which `access` decides.
    pub(crate) fn concern(&self, access: &AccessControl) -> bool {
        self.new_edition.is_some()
            || !self.users.is_empty()
            || self.grants.iter().any(|change| access.may_grant_read(&change.right))
    }

    /// Applies them to a named database, where they take no revision.
    pub(crate) fn apply(&self, catalog: &mut Catalog, batch: &mut Batch<'_>) -> Result<(), StoreError> {
        if let Some(edition) = self.new_edition {
            raise_edition(catalog, batch, edition)?;
        }
        for (key, exists) in &self.users {
            match exists {
                true => batch.put(key, encode(batch.file(), &catalog.next_revision())?),
                false => batch.delete(key),
            }
        }
        let mut grants = self.grants.iter().filter(|change| catalog.access.may_grant_read(&change.right));
        grants.try_for_each(|change| change.record(batch, catalog.counters.revision))
    }
}
