//! The versions of a row, newest first: each change has the revision of the previous one.

use std::sync::Arc;

use ddb_model::{Refusal, Row, RowKey, Table};

use super::changes::Records;
use super::past_schemas::schema_at;
use crate::StoreError;
use crate::read::View;
use crate::tables::{Logged, LoggedRow, RowRecord, decode, keys, row_revision};

/// A row as written by a revision.
pub struct Version {
    /// The revision.
    pub revision: u64,
    /// When it was written, in milliseconds since 1970, UTC.
    pub at_ms: u64,
    /// The user who wrote it; empty without logins.
    pub by: String,
    /// The table with its columns at that revision.
    pub table: Arc<Table>,
    /// Whether the row existed before.
    pub had_before: bool,
    /// The row; `None` if it was deleted.
    pub row: Option<Row>,
}

/// A position in the versions of a row, from which the next page is read without the newer ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VersionCursor {
    /// The revision of the last version that was read.
    pub revision: u64,
    /// The row's last deletion before it, or 0; `None` if that is not known.
    pub deleted: Option<u64>,
}

/// The versions of a row.
pub struct Versions {
    view: View,
    table: u32,
    key: RowKey,
    /// The revision of the next version; `None` after the last one that is known.
    next: Option<u64>,
    /// The row's last deletion before the versions that were read, or 0.
    deleted: u64,
    /// Whether there may be older versions that are no longer available.
    pub is_cut: bool,
}

impl View {
    /// The row that has a primary key, or else the last that had it. `None` if the reader's history knows none.
    pub fn last_row_with_key(
        &self,
        table: &Arc<Table>,
        key: &str,
    ) -> Result<Result<Option<String>, Refusal>, StoreError> {
        let key = &table.normalize_key(key);
        let live = self.resolve_key(table, key)?;
        let (Ok(None), Ok(entries)) = (&live, table.key_entries(key)) else { return Ok(live) };
        let (revisions, rights) = (self.active_revisions(table)?, self.readable_past()?);
        let (mut records, file, mut last) =
            (Records::new(self.snapshot(), revisions.start)?, self.snapshot().file(), None);
        while let Some(record) = records.next()?.filter(|record| record.head.revision <= revisions.end) {
            record.for_each(file, |change| {
                // A row may not fit a type that its table got later.
                if let Logged::Row(LoggedRow { table: id, key, before: Some(before), .. }) = change
                    && id == table.id
                    && let Ok(row) = RowRecord::read(file, table, before)
                    && let key = RowKey(key.to_vec())
                    && let Some(entry) = table.key_entry(&key, &row.into_row(table, &key).values)
                    && entries.iter().any(|wanted| wanted.key == entry.key)
                    && rights.has(&schema_at(self.snapshot(), id, record.head.revision)?.name, record.head.revision)
                {
                    last = Some(key.text(table));
                }
                Ok(())
            })?;
        }
        Ok(Ok(last))
    }

    pub(super) fn versions_from(&self, table: &Table, key: &RowKey, revision: Option<u64>, deleted: u64) -> Versions {
        let mut versions =
            Versions { view: self.clone(), table: table.id, key: key.clone(), next: None, deleted, is_cut: false };
        versions.go_to(revision);
        versions
    }

    /// The versions of a row, newest first; with a cursor, those before its revision.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn versions(&self, table: &Table, key: &RowKey, cursor: Option<VersionCursor>) -> Result<Versions, StoreError> {
        let snapshot = self.snapshot();
        let file = snapshot.file();
        let now = snapshot.look(&keys::row(table.id, key), |record| row_revision(file, record))?;
        let tombstone = snapshot.look(&keys::tombstone(table.id, &key.0), |record| decode::<u64>(file, record))?;
        let start = |revision, deleted| self.versions_from(table, key, revision, deleted);
        if let Some(VersionCursor { revision, deleted }) = cursor
            && let Some(deleted) = deleted.or(Some(tombstone.unwrap_or(0))).filter(|deleted| *deleted < revision)
        {
            let mut versions = start(Some(revision), deleted);
            if versions.read()?.is_some() {
                return Ok(versions);
            }
        }
        let mut versions = start(now.max(tombstone), tombstone.unwrap_or(0));
        while versions.next.zip(cursor).is_some_and(|(next, cursor)| next >= cursor.revision) {
            versions.read()?;
        }
        Ok(versions)
    }
}

impl Versions {
    fn go_to(&mut self, revision: Option<u64>) {
        let (oldest, revision) = (self.view.oldest(), revision.filter(|revision| *revision > 0));
        self.is_cut = revision.is_some_and(|revision| revision <= oldest);
        self.next = revision.filter(|revision| *revision > oldest);
    }

    /// Whether there is another version.
    pub fn has_more(&self) -> bool {
        self.next.is_some()
    }

    /// The row's last deletion before the versions that were read, or 0: for a `VersionCursor`.
    pub fn last_deletion(&self) -> u64 {
        self.deleted
    }

    fn read(&mut self) -> Result<Option<Version>, StoreError> {
        let Some(revision) = self.next else { return Ok(None) };
        let snapshot = self.view.snapshot().clone();
        let (file, mut records) = (snapshot.file(), Records::new(&snapshot, revision - 1)?);
        while let Some(record) = records.next()?.filter(|record| record.head.revision == revision) {
            let own = record.iter(file).find_map(|change| match change {
                Ok(Logged::Row(row)) if row.table == self.table && row.key == self.key.0 => Some(Ok(row)),
                other => other.err().map(Err),
            });
            let Some(LoggedRow { before, after, tombstone, .. }) = own.transpose()? else { continue };
            let table = schema_at(&snapshot, self.table, revision)?;
            let read = |record| RowRecord::read(file, &table, record).map(|row| row.into_row(&table, &self.key));
            let (row, before) = (after.map(read).transpose()?, before.map(|old| row_revision(file, old)).transpose()?);
            // Each deletion names the one before it.
            self.deleted = tombstone.unwrap_or(self.deleted);
            self.go_to(before.or(Some(self.deleted)).filter(|earlier| *earlier < revision));
            let (at_ms, by) = (record.head.at_ms, record.head.by.to_string());
            return Ok(Some(Version { revision, at_ms, by, table, had_before: before.is_some(), row }));
        }
        // The row was restored, and its revision did not write it: its earlier versions are unknown.
        (self.next, self.is_cut) = (None, true);
        Ok(None)
    }
}

impl Iterator for Versions {
    type Item = Result<Version, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read().transpose()
    }
}
