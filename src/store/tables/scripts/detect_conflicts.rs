//! Detects conflicts when an SQL transaction commits: whether what it has read is still unchanged.
//!
//! A changed row gets the revision of its write. So a part of a table is unchanged if it has as many rows as before,
//! and none of them has a later revision.

use ddb_model::{Guard, Ids, Reason, RowKey, Seen, SeenPart, Table};

use crate::error::StoreError;
use crate::read::bounds;
use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::indexes::row_of;
use crate::tables::keys;
use crate::tables::records::{digest_if_later, row_revision};
use ddb_mutants::{Mutant, on};

impl WriteExecutor<'_, '_> {
    /// Whether everything that a script read of a table at `revision` is unchanged.
    pub(super) fn is_unchanged(&self, seen: &Seen, revision: u64) -> Result<bool, StoreError> {
        let table = self.catalog.tables.get(&seen.table).map(|entry| &entry.table);
        let (Some(table), Some(id)) = (table, seen.id) else { return Ok(table.is_none() && seen.id.is_none()) };
        if table.id != id || table.revision > revision {
            return Ok(false);
        }
        for key in &seen.there {
            if self.row_revision(table, key)?.is_none_or(|own| own > revision) {
                return Ok(false);
            }
        }
        for key in &seen.absent {
            if self.row_revision(table, key)?.is_some() {
                return Ok(false);
            }
        }
        for part in &seen.parts {
            if !self.is_range_unchanged(table, part, revision)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Refuses a script of `revision` unless all its guards hold.
    pub(crate) fn check_guards(&mut self, guards: &[Guard], revision: u64) -> Result<(), ApplyError> {
        for guard in guards.iter().filter(|_| !on(Mutant::GuardNotChecked)) {
            match self.holds(guard, revision) {
                Ok(true) => {}
                Ok(false) | Err(ApplyError::Rejected(_)) => return Err(Reason::ReadChanged {}.into()),
                Err(fatal) => return Err(fatal),
            }
        }
        Ok(())
    }

    fn holds(&mut self, guard: &Guard, revision: u64) -> Result<bool, ApplyError> {
        Ok(match guard {
            // The batch begins with the script's own log entry, so all replicas see the same changes in it.
            Guard::Schemas(fingerprint) => {
                self.batch.snapshot.summary.fingerprint == *fingerprint && !self.catalog.has_changed_schemas()
            }
            Guard::UserVersion(version) => {
                self.load(ddb_model::USER_VERSION)?.and_then(|view| view.header_value()).unwrap_or(0) == *version
            }
            // `attempts::commit` checks it before the script begins.
            Guard::Attempt { .. } => true,
            Guard::UnusedId { table, id } => {
                let table = self.table(table)?;
                table.ids() == Ids::Int && self.next_id(&table)? <= *id
            }
            Guard::Row { table, key, digest } => {
                let (key, file) = (keys::row(self.table(table)?.id, key), self.batch.file());
                self.batch.look(&key, |record| digest_if_later(file, record, revision))? == Some(Some(*digest))
            }
        })
    }

    fn is_range_unchanged(&self, table: &Table, part: &SeenPart, revision: u64) -> Result<bool, StoreError> {
        let prefix = part.index.map_or_else(|| keys::rows(table.id), |index| keys::index(table.id, index));
        let (from, to) = bounds(&prefix, &part.range);
        // All changes in this batch are later, as it begins with the script's own log entry (`Write::starts_batch`).
        if self.batch.changed(&from, &to).next().is_some() {
            return Ok(false);
        }
        let mut pairs = self.batch.snapshot.range(from, to)?;
        let mut rows = 0;
        while pairs.advance()? {
            rows += 1;
            let own = match part.index {
                None => Some(row_revision(self.batch.file(), pairs.value())?),
                Some(_) => match row_of(pairs.key().to_vec(), pairs.value()) {
                    Some(key) => self.row_revision(table, &key)?,
                    None => return Err(StoreError::damaged(self.batch.file(), "an entry in it makes no sense")),
                },
            };
            if rows > part.rows || own.is_none_or(|own| own > revision) {
                return Ok(false);
            }
        }
        Ok(rows == part.rows)
    }

    pub(super) fn row_revision(&self, table: &Table, key: &RowKey) -> Result<Option<u64>, StoreError> {
        let file = self.batch.file();
        self.batch.look(&keys::row(table.id, key), |record| row_revision(file, record))
    }
}
