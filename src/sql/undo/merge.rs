//! The statements for the rows of a table that exists before the migration, after it, and now.
//!
//! A present row is *kept* if it existed before the migration, *inserted* if the migration added it, and otherwise *later*.
//! A kept row gets back each value that nobody has changed since. An inserted row goes, unless somebody has changed it. A
//! later row stays. The rows that the migration deleted come back.

use super::row_match::{State, any, chain, differ, key_of, same};
use super::rows::{
    RowStatements, checked, count, count_if, insert, insert_original, is_written_since, refuse, refuse_any,
    refuse_with, row_values, stored, text,
};
use super::script::UndoOptions;
use crate::migration::{Cause, Pair, affinity_name};
use crate::text::quoted;
use ddb_model::{ColumnDefault, quote_if_needed, sql_literal};

pub(super) struct Merge<'p> {
    pub(super) pair: &'p Pair,
    pub(super) original: State<'p>,
    pub(super) migrated: State<'p>,
    pub(super) present: State<'p>,
    pub(super) is_copied: bool,
    pub(super) options: UndoOptions,
}

impl Merge<'_> {
    pub(super) fn statements(&self) -> RowStatements {
        let has_added_values = self.added_columns().next().is_some() && !self.options.discards_new;
        let mut statements = RowStatements::default();
        if !self.is_copied && !self.pair.has_other_content() && !has_added_values {
            return statements;
        } else if self.key().is_none() {
            let count = count(self.original.table, &[("changed", "count(*)".into())], &self.original.source());
            let checks = [self.check_unchanged(false), vec![count]].concat();
            return RowStatements { checks, writes: vec![insert_original(self.original)] };
        } else if self.pair.is_rebuilt() && (self.original.lacks_key().or(self.present.lacks_key())).is_some() {
            statements.checks = self.check_unchanged(true);
        }
        statements.checks.extend(self.check_keys_kept());
        statements.checks.push(self.check_present());
        statements.checks.extend(self.check_gone());
        statements.checks.extend(self.may_delete().then(|| self.check_deleted()));
        statements.checks.extend(self.check_skipped());
        statements.writes = if self.is_copied { self.copy() } else { self.change_in_place() };
        statements.writes.extend(self.may_delete().then(|| self.restore_deleted()));
        statements
    }

    /// The positions of the primary key before and after the migration, none if the rowid takes its place. `None` if nothing
    /// tells which rows are the same.
    fn key(&self) -> Option<Vec<(usize, usize)>> {
        let (old, new) = (key_of(self.original.table), key_of(self.migrated.table));
        let position = |place: usize| self.pair.columns[place].filter(|place| new.contains(place));
        let key: Vec<_> = old.iter().map(|place| Some((*place, position(*place)?))).collect::<Option<_>>()?;
        Some(key).filter(|key| key.len() == new.len() && !(key.is_empty() && self.pair.is_rebuilt()))
    }

    fn may_update(&self) -> bool {
        self.pair.is_rewritten()
            || self.pair.rows.has_updates
            || self.pair.rows.has_inserts && self.pair.rows.has_deletes
    }

    fn may_insert(&self) -> bool {
        self.pair.is_rebuilt() || self.pair.rows.has_inserts || self.pair.rows.has_replacements
    }

    fn may_delete(&self) -> bool {
        self.pair.is_rebuilt() || self.pair.rows.has_deletes || self.pair.rows.has_replacements
    }

    /// The position in the new table of a column that the old one stores. There it may be generated.
    fn counterpart(&self, place: usize) -> Option<usize> {
        self.pair.columns[place].filter(|_| self.original.table.generated(place).is_none())
    }

    /// The stored columns of the new table that the old one does not store.
    fn added_columns(&self) -> impl Iterator<Item = usize> {
        let kept: Vec<usize> = (0..self.pair.columns.len()).filter_map(|place| self.counterpart(place)).collect();
        stored(self.migrated.table).filter(move |place| !kept.contains(place))
    }

    /// Joins the original row to the migrated one.
    fn join_original(&self) -> String {
        match self.pair.is_rebuilt() {
            _ if self.pair.is_traced_across() => self.original.join_earlier(self.migrated),
            true => self.original.join_by_key(self.migrated, &self.key().unwrap_or_default()),
            false => self.original.join_by_rowid(self.migrated),
        }
    }

    /// Each present row, with the same one in the earlier states.
    fn present_rows(&self) -> String {
        self.present.source() + &self.migrated.join_earlier(self.present) + &self.join_original()
    }

    /// Each row after the migration, with the same one before it and now.
    fn migrated_rows(&self) -> String {
        self.migrated.source() + &self.join_original() + &self.present.join_later(self.migrated)
    }

    /// Whether one of those has other values now, or is gone.
    fn is_changed_since(&self) -> String {
        let (present, migrated) = (self.present, self.migrated);
        let changes = stored(present.table).map(|place| differ(&present.column(place), &migrated.column(place)));
        any([present.is_missing()].into_iter().chain(changes))
    }

    /// The positions of the primary key after the migration and before it.
    fn reversed_key(&self) -> Vec<(usize, usize)> {
        self.key().unwrap_or_default().into_iter().map(|(old, new)| (new, old)).collect()
    }

    /// The original state, in a query for the rows that the migration deleted.
    fn deleted(&self) -> State<'_> {
        self.original.with_alias("deleted")
    }

    /// Each row of that, with the same one after the migration.
    fn original_rows(&self) -> String {
        let (deleted, migrated) = (self.deleted(), self.migrated);
        let join = match self.pair.is_rebuilt() {
            _ if self.pair.is_traced_across() => migrated.join_later(deleted),
            true => migrated.join_by_key(deleted, &self.reversed_key()),
            false => migrated.join_by_rowid(deleted),
        };
        deleted.source() + &join
    }

    /// Whether a present row is one that the migration inserted, and still as that left it.
    fn is_to_delete(&self) -> Option<String> {
        let is_written = is_written_since(self.present, self.migrated);
        self.may_insert().then(|| format!("({} AND NOT {is_written})", self.original.is_missing()))
    }

    /// Whether a present row stays, although it did not exist before the migration.
    fn is_later(&self) -> String {
        match self.may_insert() {
            true => format!("{} AND {}", is_written_since(self.present, self.migrated), self.original.is_missing()),
            false => self.original.is_missing(),
        }
    }

    /// For each column of the old table in which a value may return, the condition that it does so in a present row.
    fn returning_columns(&self) -> Vec<(usize, String)> {
        let condition = |place: usize| match self.counterpart(place) {
            None => Some(self.original.exists()),
            Some(new) => self.may_update().then(|| {
                let migrated = self.migrated.column(new);
                format!(
                    "{} AND {} AND {}",
                    differ(&self.original.column(place), &migrated),
                    self.original.exists(),
                    same(&self.present.column(new), &migrated)
                )
            }),
        };
        stored(self.original.table).filter_map(|place| Some((place, condition(place)?))).collect()
    }

    /// The value of an old column in a kept row.
    fn kept_value(&self, place: usize) -> String {
        let original = self.original.column(place);
        match self.counterpart(place).map(|new| (self.present.column(new), self.migrated.column(new))) {
            Some((present, migrated)) if self.may_update() => {
                format!("iif({}, {original}, {present})", same(&present, &migrated))
            }
            Some((present, _)) => present,
            None => original,
        }
    }

    /// Checks that no row has changed since the migration, or none that has null in its key.
    fn check_unchanged(&self, only_without_key: bool) -> Vec<String> {
        let (present, migrated) = (self.present, self.migrated);
        let (mut is_written, mut is_gone) = (is_written_since(present, migrated), migrated.is_gone_from(present));
        if only_without_key {
            let Some((lacks_key, lacked_key)) = present.lacks_key().zip(migrated.lacks_key()) else {
                return Vec::new();
            };
            is_written = format!("({lacks_key} OR {lacked_key} AND {}) AND {is_written}", migrated.exists());
            is_gone = format!("{lacked_key} AND {is_gone}");
        }
        let from = present.source() + &migrated.join_earlier(present);
        vec![
            refuse_any(&from, &is_written, Cause::Unmatched, present),
            refuse_any(&migrated.source(), &is_gone, Cause::Unmatched, migrated),
        ]
    }

    /// If the migration may have changed keys, refuses a later write to a row that differs from the one which had its key.
    fn check_keys_kept(&self) -> Option<String> {
        if !(self.pair.is_rebuilt() || self.pair.rows.has_key_changes) {
            return None;
        }
        let (migrated, original) = (self.migrated, self.original);
        let key = key_of(original.table);
        let others = stored(original.table).filter(|place| !key.contains(place));
        let differences: Vec<String> = others
            .filter_map(|place| Some(differ(&original.column(place), &migrated.column(self.counterpart(place)?))))
            .collect();
        let may_be_another = if differences.is_empty() { "1".into() } else { any(differences) };
        let condition = format!("{} AND {may_be_another} AND {}", original.exists(), self.is_changed_since());
        let check = refuse_any(&self.migrated_rows(), &condition, Cause::Unmatched, migrated);
        let table = text(&original.name());
        Some(match self.pair.rows.has_key_changes {
            true => check,
            false => format!("SELECT CASE WHEN ddb_changed_keys({table}) THEN (\n{check}\n) END AS checked"),
        })
    }

    /// Refuses a later value in place of one that the migration wrote.
    fn overwrite_branches(&self) -> Vec<String> {
        let (present, migrated, original) = (self.present, self.migrated, self.original);
        let branch = |place: usize| {
            let old = (0..self.pair.columns.len()).find(|old| self.counterpart(*old) == Some(place));
            if old.is_none() && present.table.generated(place).is_some() {
                return None;
            }
            let was_changed =
                old.filter(|_| self.may_update()).map(|old| differ(&original.column(old), &migrated.column(place)));
            let causes: Vec<String> =
                self.may_insert().then(|| original.is_missing()).into_iter().chain(was_changed).collect();
            let is_overwritten = differ(&present.column(place), &migrated.column(place));
            (!causes.is_empty()).then(|| {
                let condition = format!("{is_overwritten} AND {} AND ({})", migrated.exists(), causes.join(" OR "));
                refuse(&condition, Cause::Overwritten, present, Some(&present.table.columns[place].name))
            })
        };
        (0..present.table.columns.len()).filter(|_| !self.options.skips_conflicts).filter_map(branch).collect()
    }

    /// Refuses a later value in a column that will be dropped.
    fn new_column_branches(&self) -> Vec<String> {
        let (present, migrated) = (self.present, self.migrated);
        let branch = |place: usize| {
            let column = &present.table.columns[place];
            let default = match present.table.default_of(place) {
                Some(ColumnDefault::Constant(value)) => sql_literal(&value),
                Some(ColumnDefault::Computed(sql)) => format!("ddb_stored(({sql}), '{}')", affinity_name(column.kind)),
                // The time of a later row is not known.
                Some(ColumnDefault::Now(_)) | None => "NULL".into(),
            };
            let expected = format!("iif({}, {default}, {})", migrated.is_missing(), migrated.column(place));
            refuse(&differ(&present.column(place), &expected), Cause::NewColumn, present, Some(&column.name))
        };
        self.added_columns().filter(|_| !self.options.discards_new).map(branch).collect()
    }

    /// Refuses a later value that the old column would change or not take.
    fn old_column_branches(&self) -> Vec<String> {
        let (present, original) = (self.present, self.original);
        let mut branches = Vec::new();
        for (place, column) in stored(original.table).map(|place| (place, &original.table.columns[place])) {
            let needs_value = column.not_null && original.table.id_column() != Some(place);
            let Some(new) = self.pair.columns[place] else {
                if needs_value && original.table.default_of(place).is_none() {
                    branches.push(refuse(&original.is_missing(), Cause::Null, present, Some(&column.name)));
                }
                continue;
            };
            let (value, new_column) = (present.column(new), &present.table.columns[new]);
            let is_later = format!("({} OR {})", original.is_missing(), differ(&value, &self.migrated.column(new)));
            if needs_value && !new_column.not_null {
                branches.push(refuse(
                    &format!("{value} IS NULL AND {is_later}"),
                    Cause::Null,
                    present,
                    Some(&column.name),
                ));
            }
            let [old_kind, new_kind] = [column.kind, new_column.kind].map(affinity_name);
            if old_kind != new_kind {
                let converted = format!("ddb_stored(ddb_stored({value}, '{old_kind}'), '{new_kind}')");
                let condition = format!("{is_later} AND {}", differ(&converted, &value));
                branches.push(refuse(&condition, Cause::Converted, present, Some(&column.name)));
            }
        }
        branches
    }

    fn check_present(&self) -> String {
        let old = self.original.table;
        let mut branches = [self.overwrite_branches(), self.new_column_branches()].concat();
        let for_old_columns = self.old_column_branches();
        branches.extend(
            self.is_to_delete().filter(|_| !for_old_columns.is_empty()).map(|goes| format!("WHEN {goes} THEN 1")),
        );
        branches.extend(for_old_columns);

        let mut flags = vec![format!("{} AS is_deleted", self.is_to_delete().unwrap_or("0".into()))];
        let mut counts = vec![("deleted", count_if("is_deleted"))];
        if stored(old).any(|place| self.pair.columns[place].is_none()) {
            flags.push(format!("{} AS is_later", self.is_later()));
            counts.push(("defaulted", count_if("is_later")));
        }
        let (mut returning, mut names) = (Vec::new(), Vec::new());
        for (place, returns) in self.returning_columns() {
            let flag = quoted(&format!("{} returns", old.columns[place].name));
            flags.push(format!("{returns} AS {flag}"));
            names.push(format!("iif(max({flag}), {}, NULL)", text(&old.columns[place].name)));
            returning.push(flag);
        }
        if !returning.is_empty() {
            counts.push(("changed", count_if(&any(returning))));
            counts.push((
                "columns",
                chain(&names, ",\n    ", |group| format!("nullif(concat_ws(', ',\n    {group}), '')")),
            ));
        }
        // The LIMIT keeps it a subquery. An aggregate query cannot have all columns of three wide tables.
        count(
            old,
            &counts,
            &format!(
                "(SELECT\n  {}\nFROM {}\nLIMIT -1)",
                flags.join(",\n  "),
                checked(&self.present_rows(), None, &branches)
            ),
        )
    }

    /// The condition that a migrated row would get earlier values back; `None` if none can.
    fn has_earlier_values(&self) -> Option<String> {
        let differs = |place: usize| match self.counterpart(place) {
            None => Some("1".into()),
            Some(new) => self.may_update().then(|| differ(&self.original.column(place), &self.migrated.column(new))),
        };
        let columns: Vec<String> = stored(self.original.table).filter_map(differs).collect();
        match columns.iter().any(|condition| condition == "1") {
            true => Some(self.original.exists()),
            false => (!columns.is_empty()).then(|| format!("{} AND {}", self.original.exists(), any(columns))),
        }
    }

    /// Refuses if a row that the migration inserted was deleted, or if one with earlier values may live on as a later row.
    fn check_gone(&self) -> Option<String> {
        let migrated = self.migrated;
        let is_gone = migrated.is_gone_from(self.present);
        let was_inserted = format!("{} AND {is_gone}", self.original.is_missing());
        let deleted = self.may_insert().then(|| refuse(&was_inserted, Cause::Deleted, migrated, None));
        let replaced = self.has_earlier_values().filter(|_| migrated.table.is_exact()).map(|has_values| {
            let other = migrated.trace("ddb_replacement", migrated);
            refuse_with(&format!("{other} IS NOT NULL AND {has_values}"), Cause::Replaced, migrated, &other)
        });
        let branches: Vec<String> = deleted.into_iter().chain(replaced).collect();
        let from = migrated.source() + &self.join_original();
        let check = format!("SELECT count(*) AS checked\nFROM {}", checked(&from, Some(&is_gone), &branches));
        (!branches.is_empty() && !self.options.skips_conflicts).then_some(check)
    }

    /// The condition that a row which stays has the key of a deleted one; `None` without a key.
    fn is_key_reused(&self) -> Option<String> {
        let key = Some(self.reversed_key()).filter(|key| !key.is_empty())?;
        let returning =
            self.returning_columns().into_iter().filter(|(place, _)| key.iter().any(|(_, old)| old == place));
        let frees_key = any(self.is_to_delete().into_iter().chain(returning.map(|(_, returns)| returns)));
        let has_key = self.present.has_key_of(self.deleted(), &key);
        Some(format!("EXISTS (SELECT 1 FROM {}\n  WHERE {has_key} AND NOT {frees_key})", self.present_rows()))
    }

    /// The condition for a row of `original_rows` to come back.
    fn is_to_restore(&self) -> String {
        match self.is_key_reused().filter(|_| self.options.skips_conflicts) {
            Some(is_reused) => format!("{} AND NOT {is_reused}", self.migrated.is_missing()),
            None => self.migrated.is_missing(),
        }
    }

    /// Refuses if a later row has the key of one that the migration deleted.
    fn check_deleted(&self) -> String {
        let is_reused = self.is_key_reused().filter(|_| !self.options.skips_conflicts);
        let is_reused = is_reused.map(|is_reused| format!("{} AND {is_reused}", self.migrated.is_missing()));
        let branch = is_reused.map(|is_reused| refuse(&is_reused, Cause::Reused, self.deleted(), None));
        let from = checked(&self.original_rows(), Some(&self.is_to_restore()), branch.as_slice());
        count(self.original.table, &[("restored", "count(*)".into())], &from)
    }

    /// Refuses to skip one half of a row that the migration may have given another key, as that would lose or double it.
    /// Any deleted row and any inserted one may be such halves.
    fn check_skipped(&self) -> Option<String> {
        if !(self.options.skips_conflicts && (self.pair.rows.has_key_changes || self.pair.is_rebuilt())) {
            return None;
        }
        let inserted = format!("SELECT 1 FROM {}\n  WHERE {}", self.migrated_rows(), self.original.is_missing());
        let is_lost = format!("{} AND EXISTS ({inserted})", self.is_key_reused()?);
        let is_doubled = format!("EXISTS ({inserted} AND {})", self.is_changed_since());
        let condition = format!("{} AND ({is_lost} OR {is_doubled})", self.migrated.is_missing());
        Some(refuse_any(&self.original_rows(), &condition, Cause::Rekeyed, self.deleted()))
    }

    /// The rowid of a later row. It gets a new one if its table has none, has made its key the rowid, or has used it again.
    /// That of a row which was deleted before the migration stays free for the undo of that deletion.
    fn later_rowid(&self) -> Option<String> {
        let (new, rowid) = (self.present.table, self.present.rowid());
        (new.has_rowid() && new.id_column().is_none() && self.original.table.has_rowid()).then(|| {
            match self.pair.reuses_rowids {
                true => format!("iif({rowid} > (SELECT ddb_last_id({})), {rowid}, NULL)", text(&self.original.name())),
                false => rowid,
            }
        })
    }

    fn insert_kept(&self, condition: &str) -> String {
        let rowid = match self.is_copied {
            true => self.original.table.has_rowid().then(|| self.original.rowid()),
            false => Some(self.present.rowid()),
        };
        let values = row_values(self.original, rowid, |place| Some(self.kept_value(place)));
        insert(self.original.table, &values, &self.present_rows(), Some(condition))
    }

    fn copy(&self) -> Vec<String> {
        let rowid = self.later_rowid();
        let mut values = row_values(self.original, rowid, |place| Some(self.present.column(self.pair.columns[place]?)));
        if values.is_empty() {
            values.push((self.original.rowid_name(), "NULL".into()));
        }
        let later = insert(self.original.table, &values, &self.present_rows(), Some(&self.is_later()));
        vec![self.insert_kept(&self.original.exists()), later]
    }

    /// Deletes the rows that change before it writes any, because they may exchange unique values.
    fn change_in_place(&self) -> Vec<String> {
        let old = self.original.table;
        let changes = self.returning_columns().into_iter().map(|(_, returns)| returns);
        let changed = self.may_update().then(|| any(changes));
        let removed: Vec<String> = self.is_to_delete().into_iter().chain(changed.clone()).collect();
        if removed.is_empty() {
            return Vec::new();
        }
        let (table, own, present) = (quote_if_needed(&old.name), self.original.rowid_name(), self.present.rowid());
        let from = self.present_rows();
        let delete =
            format!("DELETE FROM {table} WHERE {own} IN (\nSELECT {present}\nFROM {from}\nWHERE {}\n)", any(removed));
        [delete].into_iter().chain(changed.map(|changed| self.insert_kept(&changed))).collect()
    }

    /// A row whose rowid another one has taken gets a new one.
    fn restore_deleted(&self) -> String {
        let original = self.deleted();
        let table = quote_if_needed(&original.table.name);
        let (name, rowid) = (original.rowid_name(), original.rowid());
        let rowid =
            format!("iif(EXISTS (SELECT 1 FROM main.{table} AS other WHERE other.{name} = {rowid}), NULL, {rowid})");
        let values =
            row_values(original, original.table.has_rowid().then_some(rowid), |place| Some(original.column(place)));
        insert(original.table, &values, &self.original_rows(), Some(&self.is_to_restore()))
    }
}
