//! The history of rows that are named by their key. The change log has rowids, so names come from the recorded rows.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use super::changes::Records;
use super::versions::Version;
use crate::tables::{Logged, LoggedRow, RowRecord};
use crate::{StoreError, View};
use ddb_model::{Changed, Row, RowChange, RowKey, RowLocator, Table, Value};

/// The changes of a revision as feeds report them: a changed name is a deletion and an insert, and the deletion of a
/// name precedes its reuse.
pub(super) fn with_names(changes: Vec<Changed>) -> Vec<Changed> {
    if !changes.iter().any(|change| matches!(change, Changed::Row(row) if row.table.has_named_rows())) {
        return changes;
    }
    // Equal keys may be spelled differently.
    let key_of = |table: &Table, row: &Row| Some((table.id, table.key_entry(&RowKey::int(0), &row.values)?.key));
    let (mut ranked, mut inserted_at) = (Vec::with_capacity(changes.len()), BTreeMap::new());
    for (position, change) in changes.into_iter().enumerate() {
        let RowChange { table, before, after, expired, .. } = match change {
            Changed::Row(row) if row.table.has_named_rows() => row,
            other => {
                ranked.push(((position, true), other));
                continue;
            }
        };
        let named = |row: Row| (table.public_id(&row).into_owned(), row);
        let change =
            |id: Value, before, after| Changed::Row(RowChange { table: table.clone(), id, before, after, expired });
        match (before.map(named), after.map(named)) {
            (Some((old, before)), Some((new, after))) if old == new => {
                ranked.push(((position, true), change(new, Some(before), Some(after))))
            }
            (before, after) => {
                if let Some((name, row)) = before {
                    let reused_at = key_of(&table, &row).and_then(|key| inserted_at.remove(&key));
                    ranked.push(((reused_at.unwrap_or(position), false), change(name, Some(row), None)));
                }
                if let Some((name, row)) = after {
                    inserted_at.extend(key_of(&table, &row).map(|key| (key, position)));
                    ranked.push(((position, true), change(name, None, Some(row))));
                }
            }
        }
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, change)| change).collect()
}

/// The key of a changed row, if one of its images belongs to `table` and has the name.
pub(super) fn name_holder(
    file: &str,
    table: &Table,
    name: &RowLocator,
    row: LoggedRow<'_>,
    image: Option<&[u8]>,
) -> Result<Option<RowKey>, StoreError> {
    let Some(image) = image.filter(|_| row.table == table.id) else { return Ok(None) };
    let key = RowKey(row.key.to_vec());
    Ok(table.is_named(&key, &RowRecord::read(file, table, image)?.values, name).then_some(key))
}

/// What a revision has done to a name.
struct NameChange {
    revision: u64,
    /// The row that had the name before, and the one that has it afterwards.
    before: Option<RowKey>,
    after: Option<RowKey>,
}

/// The last versions of a name, newest first.
pub(super) struct NameVersions<'v> {
    view: &'v View,
    table: Arc<Table>,
    changes: VecDeque<NameChange>,
    /// Whether the name is older than the history.
    pub(super) is_cut: bool,
}

impl View {
    /// Searches the history for the last `most` versions of a name before a revision, for as long as `goes_on`.
    pub(super) fn name_versions(
        &self,
        table: &Arc<Table>,
        name: &RowLocator,
        (before, most): (u64, usize),
        goes_on: impl Fn() -> bool,
    ) -> Result<NameVersions<'_>, StoreError> {
        let revisions = self.active_revisions(table)?;
        let before = before.min(revisions.end + 1);
        let (mut records, file) = (Records::new(self.snapshot(), revisions.start)?, self.snapshot().file());
        let (mut changes, mut is_cut) = (VecDeque::<NameChange>::new(), None);
        while let Some(record) = records.next()?.filter(|record| record.head.revision < before && goes_on()) {
            record.for_each(file, |change| {
                let Logged::Row(row) = change else { return Ok(()) };
                let holder = |image| name_holder(file, table, name, row, image);
                let (revision, before, after) = (record.head.revision, holder(row.before)?, holder(row.after)?);
                match changes.back_mut().filter(|last| last.revision == revision) {
                    Some(last) => {
                        (last.before, last.after) = (before.or(last.before.take()), after.or(last.after.take()))
                    }
                    None if before.is_some() || after.is_some() => {
                        changes.push_back(NameChange { revision, before, after })
                    }
                    None => {}
                }
                Ok(())
            })?;
            if changes.len() > most {
                is_cut = changes.pop_front().map(|_| false);
            }
        }
        let is_cut = is_cut.unwrap_or(changes.front().is_some_and(|first| first.before.is_some()));
        Ok(NameVersions { view: self, table: table.clone(), changes, is_cut })
    }
}

impl Iterator for NameVersions<'_> {
    type Item = Result<Version, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        let NameChange { revision, before, after } = self.changes.pop_back()?;
        let version =
            self.view.versions_from(&self.table, after.as_ref().or(before.as_ref())?, Some(revision), 0).next()?;
        Some(version.map(|version| Version { had_before: before.is_some(), row: after.and(version.row), ..version }))
    }
}
