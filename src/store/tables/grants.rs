//! When each right of a user was granted, which is where that user's past begins. Since edition 8.
//!
//! The time of a grant is a revision, so no clock can move it. Revisions belong to a store, and each database and shard
//! therefore records its own when it learns of the grant. A right without a record counts from the start: it is older than
//! edition 8, or than the database. Backups need no records, since the history begins anew with a whole restore.

use std::collections::BTreeSet;

use ddb_model::Right;

use super::batch::Batch;
use super::catalog::Catalog;
use super::keys;
use super::records::{decode, encode};
use crate::engine::Snapshot;
use crate::error::StoreError;

/// A right that a user has got or lost.
pub(super) struct GrantChange {
    user: String,
    pub(super) right: Right,
    is_held: bool,
}

impl GrantChange {
    /// Stores it, with the last revision whose changes a new right does not open.
    pub(super) fn record(&self, batch: &mut Batch<'_>, revision: u64) -> Result<(), StoreError> {
        let key = key(batch.file(), &self.user, &self.right)?;
        match self.is_held {
            true => batch.put(key, encode(batch.file(), &revision)?),
            false => batch.delete(key),
        }
        Ok(())
    }
}

fn key(file: &str, user: &str, right: &Right) -> Result<Vec<u8>, StoreError> {
    Ok([vec![keys::GRANT], encode(file, &(user, right))?].concat())
}

/// Records how `rights` differ from those that the user has in the catalog.
pub(super) fn record_changes(
    catalog: &Catalog,
    batch: &mut Batch<'_>,
    user: &str,
    rights: &BTreeSet<Right>,
    revision: u64,
) -> Result<(), StoreError> {
    if !catalog.edition.records_grants() {
        return Ok(());
    }
    let none = BTreeSet::new();
    let before = catalog.access.users.get(user).map_or(&none, |user| &user.rights);
    before.symmetric_difference(rights).try_for_each(|right| {
        GrantChange { user: user.into(), right: right.clone(), is_held: rights.contains(right) }.record(batch, revision)
    })
}

/// The changes that a batch has recorded.
pub(super) fn changes_in(batch: &Batch<'_>) -> Result<Vec<GrantChange>, StoreError> {
    let (from, to) = ([keys::GRANT], keys::end(&[keys::GRANT]));
    let change = |key: &[u8]| {
        let (user, right) = decode(batch.file(), &key[from.len()..])?;
        Ok(GrantChange { user, right, is_held: batch.look(key, |_| Ok(()))?.is_some() })
    };
    batch.changed(&from, &to).map(change).collect()
}

/// The revision after which a user has held one of its own rights.
pub(crate) fn granted_at(snapshot: &Snapshot, user: &str, right: &Right) -> Result<u64, StoreError> {
    let file = snapshot.file();
    Ok(snapshot.look(&key(file, user, right)?, |record| decode(file, record))?.unwrap_or(0))
}
