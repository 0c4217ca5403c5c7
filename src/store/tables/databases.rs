//! The list of named databases in the store of `default`, and the state that their stores take over from it.

use ddb_model::{Applied, DatabaseList, DatabaseStep, Effect, History, Reason};

use super::apply::{Outcome, raise_edition};
use super::batch::Batch;
use super::catalog::Catalog;
use super::change_log::history;
use super::keys;
use super::records::{decode, encode};
use crate::error::StoreError;

pub(crate) fn list(batch: &Batch<'_>) -> Result<DatabaseList, StoreError> {
    Ok(batch.look(&keys::databases(), |record| decode(batch.file(), record))?.unwrap_or_default())
}

/// Changes only the list. `Stores` makes the stores follow it.
pub(super) fn apply(catalog: &Catalog, batch: &mut Batch<'_>, step: &DatabaseStep) -> Result<Outcome, StoreError> {
    let mut list = list(batch)?;
    let result = match step {
        DatabaseStep::Create(_) if catalog.shard.is_some() => Err(Reason::ShardsBesideDatabases {}),
        step => list.apply(step, catalog.counters.now_ms),
    };
    if let Err(reason) = result {
        return Ok(Err(reason.into()));
    }
    batch.put(keys::databases(), encode(batch.file(), &list)?);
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
    new_edition: Option<u32>,
    /// The keys of `keys::user_created` that it has changed, and whether each exists now.
    users: Vec<(Vec<u8>, bool)>,
}

impl ClusterChanges {
    /// `None` if it means nothing.
    pub(crate) fn of(catalog: &Catalog, batch: &Batch<'_>) -> Result<Option<ClusterChanges>, StoreError> {
        let (from, to) = ([keys::USER_CREATED], keys::end(&[keys::USER_CREATED]));
        let users = batch.changed(&from, &to).map(|key| Ok((key.to_vec(), batch.look(key, |_| Ok(()))?.is_some())));
        let users: Vec<_> = users.collect::<Result<_, StoreError>>()?;
        let new_edition = Some(catalog.edition).filter(|edition| *edition > batch.snapshot.tip.edition);
        Ok((new_edition.is_some() || !users.is_empty()).then_some(ClusterChanges { new_edition, users }))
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
        Ok(())
    }
}
