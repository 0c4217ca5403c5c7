//! The statements that check, count and write the rows of one table.
//!
//! A present row is *kept* if it existed before the migration, *inserted* if the migration added it, and otherwise *later*.
//! A kept row gets back each value that nobody has changed since. An inserted row goes, unless somebody has changed it. A
//! later row stays. The rows that the migration deleted come back.
//!
//! The checks run before any statement writes. Each is a `CASE`, which alone has an order of evaluation.

use super::functions::{Cause, affinity_name};
use super::migration::{Migration, Pair};
use super::row_match::{State, any, chain, differ, key_of, same};
use super::script::UndoOptions;
use crate::files::quoted;
use ddb_model::{ColumnDefault, Table, Value, quote_if_needed, sql_literal};

/// The statements for a table's rows.
#[derive(Default)]
pub(super) struct RowStatements {
    pub(super) checks: Vec<String>,
    /// They need the table with its old declaration, and empty if it is copied.
    pub(super) writes: Vec<String>,
}

pub(super) fn text(text: &str) -> String {
    sql_literal(&Value::Text(text.into()))
}

/// The positions of the columns that are not generated.
fn stored(table: &Table) -> impl Iterator<Item = usize> {
    (0..table.columns.len()).filter(|place| table.generated(*place).is_none())
}

/// A branch of a check.
fn refuse(condition: &str, cause: Cause, state: State<'_>, column: Option<&str>) -> String {
    let (table, column) = (text(&state.table.name), column.map_or("NULL".into(), text));
    format!("WHEN {condition}\n    THEN ddb_refuse('{}', {table}, {column}, {})", cause.name(), state.row_name())
}

/// The FROM of a query, and a WHERE that fails for a row which a branch refuses. A row without the condition `only` is
/// left out before its other tables are joined.
fn checked(from: &str, only: Option<&str>, branches: &[String]) -> String {
    let check = (!branches.is_empty()).then(|| format!("CASE\n  {}\n  ELSE 1 END", branches.join("\n  ")));
    match &Vec::from_iter(only.into_iter().chain(check.as_deref()))[..] {
        [] => from.into(),
        conditions => format!("{from}\nWHERE {}", conditions.join(" AND ")),
    }
}

/// A query that counts rows of a table. The names of `counts` are those in `RevertedRows`.
fn count(table: &Table, counts: &[(&str, String)], from: &str) -> String {
    let counts: String = counts.iter().map(|(name, count)| format!(",\n  {count} AS {name}")).collect();
    format!("SELECT {} AS table_name{counts}\nFROM {from}", text(&table.name))
}

/// A query that only fails, for a row with this condition.
fn refuse_any(from: &str, condition: &str, cause: Cause, state: State<'_>) -> String {
    format!("SELECT count(*) AS checked\nFROM {}", checked(from, None, &[refuse(condition, cause, state, None)]))
}

fn count_if(condition: &str) -> String {
    format!("count(*) FILTER (WHERE {condition})")
}

/// An INSERT of these values into their columns. A declared `ON CONFLICT` must not lose rows.
fn insert(table: &Table, values: &[(String, String)], from: &str, condition: Option<&str>) -> String {
    let (columns, values): (Vec<&str>, Vec<&str>) = values.iter().map(|(column, value)| (&**column, &**value)).unzip();
    format!(
        "INSERT OR ABORT INTO {} (\n  {}\n)\nSELECT\n  {}\nFROM {from}{}",
        quote_if_needed(&table.name),
        columns.join(",\n  "),
        values.join(",\n  "),
        condition.map_or(String::new(), |condition| format!("\nWHERE {condition}"))
    )
}

/// The values for the old table: its rowid, unless a column has that, and the columns for which there is a value.
fn row_values(
    original: State<'_>,
    rowid: Option<String>,
    value: impl Fn(usize) -> Option<String>,
) -> Vec<(String, String)> {
    let old = original.table;
    let rowid = rowid
        .filter(|_| old.has_rowid() && old.id_column().is_none())
        .map(|rowid| (original.rowid_name().into(), rowid));
    let columns =
        stored(old).filter_map(|place| Some((quote_if_needed(&old.columns[place].name).into(), value(place)?)));
    rowid.into_iter().chain(columns).collect()
}

/// The condition that a present row differs from the one that the migration left, or is none of those.
fn is_written_since(present: State<'_>, migrated: State<'_>) -> String {
    let changes = stored(present.table).map(|place| differ(&present.column(place), &migrated.column(place)));
    any([migrated.is_missing()].into_iter().chain(changes))
}

pub(super) fn row_statements(
    migration: &Migration,
    pair: &Pair,
    is_copied: bool,
    options: UndoOptions,
) -> RowStatements {
    // The documents for external content are made again from that.
    let has_own_rows = |table: &&Table| table.external_content().is_none();
    match (pair.old.as_deref().filter(has_own_rows), pair.new.as_deref().filter(has_own_rows)) {
        (None, None) => RowStatements::default(),
        (Some(old), None) => {
            let original = State::original(migration, pair, old);
            let count = count(old, &[("restored", "count(*)".into())], &original.source());
            RowStatements { checks: vec![count], writes: vec![insert_original(original)] }
        }
        (None, Some(new)) => {
            let (present, migrated) = (State::present(pair, new), State::migrated(migration, pair, new));
            let from = present.source() + &migrated.join_later(present);
            let check = refuse_any(&from, &is_written_since(present, migrated), Cause::NewTable, present);
            let count = count(new, &[("deleted", "count(*)".into())], &present.source());
            let checks = Some(check).filter(|_| !options.discards_new).into_iter().chain([count]).collect();
            RowStatements { checks, writes: Vec::new() }
        }
        (Some(old), Some(new)) => {
            let original = State::original(migration, pair, old);
            let (migrated, present) = (State::migrated(migration, pair, new), State::present(pair, new));
            Merge { pair, original, migrated, present, is_copied, options }.statements()
        }
    }
}

fn insert_original(original: State<'_>) -> String {
    let values = row_values(original, Some(original.rowid()), |place| Some(original.column(place)));
    insert(original.table, &values, &original.source(), None)
}

/// A table that exists in all three states.
struct Merge<'p> {
    pair: &'p Pair,
    original: State<'p>,
    migrated: State<'p>,
    present: State<'p>,
    is_copied: bool,
    options: UndoOptions,
}

impl Merge<'_> {
    fn statements(&self) -> RowStatements {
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
        statements.checks.push(self.check_present());
        statements.checks.extend((self.may_insert() && !self.options.skips_conflicts).then(|| self.check_inserted()));
        statements.checks.extend(self.may_delete().then(|| self.check_deleted()));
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

    /// An update of a key removes one row, and adds another.
    fn may_change_keys(&self) -> bool {
        self.pair.is_rebuilt()
            || (self.pair.is_rewritten() || self.pair.rows.has_updates) && self.original.table.has_named_rows()
    }

    fn may_insert(&self) -> bool {
        self.may_change_keys() || self.pair.rows.has_inserts
    }

    fn may_delete(&self) -> bool {
        self.may_change_keys() || self.pair.rows.has_deletes
    }

    /// The position of an old column in the new table, if both store its values.
    fn counterpart(&self, place: usize) -> Option<usize> {
        let is_stored = self.original.table.generated(place).is_none();
        self.pair.columns[place].filter(|place| is_stored && self.migrated.table.generated(*place).is_none())
    }

    /// The stored columns of the new table that the old one does not store.
    fn added_columns(&self) -> impl Iterator<Item = usize> {
        let kept: Vec<usize> = (0..self.pair.columns.len()).filter_map(|place| self.counterpart(place)).collect();
        stored(self.migrated.table).filter(move |place| !kept.contains(place))
    }

    /// Joins the original row to one after the migration.
    fn join_original(&self, outer: State<'_>) -> String {
        self.original.join_across(outer, &self.key().unwrap_or_default(), !self.may_insert() && !self.may_delete())
    }

    /// Each present row, with the same one in the earlier states.
    fn present_rows(&self) -> String {
        self.present.source() + &self.migrated.join_later(self.present) + &self.join_original(self.migrated)
    }

    /// Each original row, with those that have its key in the later states.
    fn original_rows(&self) -> String {
        let key: Vec<_> = self.key().unwrap_or_default().into_iter().map(|(old, new)| (new, old)).collect();
        let join = |state: State<'_>| state.join_across(self.original, &key, false);
        self.original.source() + &join(self.migrated) + &join(self.present)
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
        let side = |outer: State<'_>, inner: State<'_>, has_changed: String| {
            let condition =
                if only_without_key { format!("{} AND {has_changed}", outer.lacks_key()?) } else { has_changed };
            Some(refuse_any(&(outer.source() + &inner.join_later(outer)), &condition, Cause::Unmatched, outer))
        };
        let written = side(present, migrated, is_written_since(present, migrated));
        written.into_iter().chain(side(migrated, present, present.is_missing())).collect()
    }

    /// Refuses a later value in place of one that the migration wrote.
    fn overwrite_branches(&self) -> Vec<String> {
        let (present, migrated, original) = (self.present, self.migrated, self.original);
        let branch = |place: usize| {
            let old = (0..self.pair.columns.len()).find(|old| self.counterpart(*old) == Some(place));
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
        stored(present.table).filter(|_| !self.options.skips_conflicts).filter_map(branch).collect()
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

    /// Refuses if a row that the migration inserted was deleted.
    fn check_inserted(&self) -> String {
        let from =
            self.migrated.source() + &self.present.join_later(self.migrated) + &self.join_original(self.migrated);
        let is_gone = format!("{} AND {}", self.original.is_missing(), self.present.is_missing());
        let branch = refuse(&is_gone, Cause::Deleted, self.migrated, None);
        format!("SELECT count(*) AS checked\nFROM {}", checked(&from, Some(&self.present.is_missing()), &[branch]))
    }

    fn is_to_restore(&self) -> String {
        format!("{} AND {}", self.migrated.is_missing(), self.present.is_missing())
    }

    /// Refuses if a later row has the key of one that the migration deleted.
    fn check_deleted(&self) -> String {
        let is_reused = format!("{} AND {}", self.migrated.is_missing(), self.present.exists());
        let branch = (!self.options.skips_conflicts).then(|| refuse(&is_reused, Cause::Reused, self.original, None));
        let from = checked(&self.original_rows(), Some(&self.migrated.is_missing()), branch.as_slice());
        count(self.original.table, &[("restored", count_if(&self.is_to_restore()))], &from)
    }

    /// The condition that the migration has given a kept row another rowid. The undo of an earlier one needs the old rowid.
    fn is_renumbered(&self) -> Option<String> {
        let may_differ = self.original.table.has_named_rows() && self.may_insert() && self.may_delete();
        (may_differ && self.original.table.has_rowid())
            .then(|| format!("{} <> {}", self.original.rowid(), self.present.rowid()))
    }

    /// The rowid of a later row. It gets a new one if its table has none, has made its key the rowid, or has used it again.
    /// That of a row which was deleted before the migration stays free for the undo of that deletion.
    fn later_rowid(&self) -> Option<String> {
        let (new, rowid) = (self.present.table, self.present.rowid());
        (new.has_rowid() && new.id_column().is_none()).then(|| match self.pair.reuses_rowids {
            true => format!("iif({rowid} > (SELECT ddb_last_id({})), {rowid}, NULL)", text(&self.original.name())),
            false => rowid,
        })
    }

    fn insert_kept(&self, condition: &str) -> String {
        let values = row_values(self.original, Some(self.original.rowid()), |place| Some(self.kept_value(place)));
        insert(self.original.table, &values, &self.present_rows(), Some(condition))
    }

    fn copy(&self) -> Vec<String> {
        let rowid = self.later_rowid();
        let mut values = row_values(self.original, rowid, |place| Some(self.present.column(self.pair.columns[place]?)));
        if values.is_empty() {
            values.push((self.original.rowid_name().into(), "NULL".into()));
        }
        let later = insert(self.original.table, &values, &self.present_rows(), Some(&self.is_later()));
        vec![self.insert_kept(&self.original.exists()), later]
    }

    /// Deletes the rows that change before it writes any, because they may exchange unique values.
    fn change_in_place(&self) -> Vec<String> {
        let old = self.original.table;
        let changes = self.returning_columns().into_iter().map(|(_, returns)| returns).chain(self.is_renumbered());
        let changed = self.may_update().then(|| any(changes));
        let removed: Vec<String> = self.is_to_delete().into_iter().chain(changed.clone()).collect();
        if removed.is_empty() {
            return Vec::new();
        }
        let (own, present): (Vec<String>, Vec<String>) = match old.has_rowid() {
            true => (vec![self.original.rowid_name().into()], vec![self.present.rowid()]),
            false => (self.key().unwrap_or_default().into_iter())
                .map(|(own, new)| (quote_if_needed(&old.columns[own].name).into(), self.present.column(new)))
                .unzip(),
        };
        let own = if own.len() == 1 { own.concat() } else { format!("({})", own.join(", ")) };
        let table = quote_if_needed(&old.name);
        let present = present.join(", ");
        let from = self.present_rows();
        let delete =
            format!("DELETE FROM {table} WHERE {own} IN (\nSELECT {present}\nFROM {from}\nWHERE {}\n)", any(removed));
        [delete].into_iter().chain(changed.map(|changed| self.insert_kept(&changed))).collect()
    }

    /// A row whose rowid another one has taken gets a new one.
    fn restore_deleted(&self) -> String {
        let original = self.original;
        let table = quote_if_needed(&original.table.name);
        let (name, rowid) = (original.rowid_name(), original.rowid());
        let rowid =
            format!("iif(EXISTS (SELECT 1 FROM main.{table} AS other WHERE other.{name} = {rowid}), NULL, {rowid})");
        let values = row_values(original, Some(rowid), |place| Some(original.column(place)));
        insert(original.table, &values, &self.original_rows(), Some(&self.is_to_restore()))
    }
}
