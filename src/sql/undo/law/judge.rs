//! Says what an undo has to leave, from three snapshots of the twin: each row's own earlier values, and its own later writes.

use std::collections::{BTreeMap, BTreeSet};

use super::twin::{Snapshot, Twin, TwinTable, Values};

/// What a row may become. `None` if it may be gone.
type Alternatives = Vec<Option<Values>>;

#[derive(Default)]
pub(super) struct Verdict {
    /// Whether a later write has met one of the migration.
    pub(super) needs_skip: bool,
    /// Whether later data has no place in the old schema.
    pub(super) needs_discard: bool,
    /// Whether an old type would change a later value for good.
    pub(super) changes_value: bool,
    /// By the numbers of their tables.
    rows: BTreeMap<u32, Vec<Alternatives>>,
}

impl Verdict {
    /// Whether a table may have these rows.
    pub(super) fn allows(&self, table: u32, mut found: Vec<Vec<String>>) -> bool {
        let mut expected: Vec<&Alternatives> = self.rows[&table].iter().collect();
        expected.sort_by_key(|alternatives| alternatives.len());
        let mut take = |values: &Values| {
            found.iter().position(|row| row.iter().eq(values.values())).map(|at| found.swap_remove(at)).is_some()
        };
        let has_all = expected.iter().all(|row| row.iter().flatten().any(&mut take) || row.contains(&None));
        has_all && found.is_empty()
    }

    pub(super) fn describe(&self, table: u32) -> String {
        format!("{:?}", self.rows[&table])
    }
}

pub(super) struct Judge<'a> {
    pub(super) twin: &'a Twin,
    /// The rows that the undo is allowed to take as new ones.
    pub(super) may_be_new: BTreeSet<i64>,
    pub(super) verdict: Verdict,
}

impl Judge<'_> {
    pub(super) fn judge(mut self, before: &Snapshot, after: &Snapshot, now: &Snapshot) -> Verdict {
        for (id, old) in before {
            let rows = match after.get(id) {
                Some(new) => self.merge(old, new, &now[id]),
                None => old.rows.values().map(|row| vec![Some(row.clone())]).collect(),
            };
            self.verdict.rows.insert(*id, rows);
        }
        let mut added = after.iter().filter(|(id, _)| !before.contains_key(id));
        self.verdict.needs_discard |= added.any(|(id, new)| new.rows != now[id].rows);
        self.verdict
    }

    fn merge(&mut self, old: &TwinTable, new: &TwinTable, now: &TwinTable) -> Vec<Alternatives> {
        let mut rows = Vec::new();
        for (who, present) in &now.rows {
            let migrated = new.rows.get(who);
            for (id, column) in new.columns.iter().filter(|(id, _)| !old.columns.contains_key(id)) {
                let expected =
                    migrated.map_or_else(|| self.twin.stored(&column.default, &column.kind), |row| row[id].clone());
                self.verdict.needs_discard |= present[id] != expected;
            }
            let result = match (old.rows.get(who), migrated) {
                (None, Some(migrated)) if migrated == present => None,
                (Some(original), Some(migrated)) => Some(self.revert(old, new, present, Some((original, migrated)))),
                _ => {
                    self.verdict.needs_skip |= migrated.is_some();
                    Some(self.revert(old, new, present, None))
                }
            };
            let as_new = self.may_be_new.contains(who).then(|| Some(self.as_new(old, present)));
            rows.push(Vec::from_iter([result].into_iter().chain(as_new)));
        }
        self.verdict.needs_skip |=
            new.rows.keys().any(|who| !old.rows.contains_key(who) && !now.rows.contains_key(who));
        let key: Vec<&u32> = old.columns.iter().filter(|(_, column)| column.is_key).map(|(id, _)| id).collect();
        let stays: Vec<Values> = rows.iter().filter_map(|row| row[0].clone()).collect();
        let may_stay: Vec<Values> = rows.iter().flatten().flatten().cloned().collect();
        for (_, row) in old.rows.iter().filter(|(who, _)| !new.rows.contains_key(who)) {
            let has_key =
                |other: &Values| !key.is_empty() && key.iter().all(|id| other[id] == row[id] && row[id] != "NULL");
            self.verdict.needs_skip |= stays.iter().any(has_key);
            rows.push(Vec::from_iter(
                [Some(row.clone())].into_iter().chain(may_stay.iter().any(has_key).then_some(None)),
            ));
        }
        rows
    }

    /// A row in the old columns, as if it had been inserted after the migration.
    fn as_new(&self, old: &TwinTable, present: &Values) -> Values {
        let columns = old.columns.iter();
        columns.map(|(id, own)| (*id, self.twin.stored(present.get(id).unwrap_or(&own.default), &own.kind))).collect()
    }

    /// `earlier` has the row before the migration and after it.
    fn revert(
        &mut self,
        old: &TwinTable,
        new: &TwinTable,
        present: &Values,
        earlier: Option<(&Values, &Values)>,
    ) -> Values {
        let mut values = self.as_new(old, present);
        for (id, value) in &mut values {
            match earlier {
                Some((original, migrated)) if migrated.get(id) == present.get(id) => value.clone_from(&original[id]),
                _ if !present.contains_key(id) => {}
                _ => {
                    self.verdict.needs_skip |= earlier.is_some_and(|(original, migrated)| original[id] != migrated[id]);
                    self.verdict.changes_value |= self.twin.stored(value, &new.columns[id].kind) != present[id];
                }
            }
        }
        values
    }
}
