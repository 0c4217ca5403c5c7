//! Computes the result of an undo from three states, row by row. SQLite converts the values, and checks the constraints.

use std::collections::BTreeMap;

use rusqlite::Connection;

use super::generator::Schema;
use super::state::{NULL, Row, State, TableState, into_rows, select_rows};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Refusal {
    Conflict,
    NewData,
    NoKey,
    Conversion,
    Constraint,
}

/// A row of the result. Without a rowid it gets any, and without a value the default.
struct NewRow {
    rowid: Option<String>,
    values: Vec<Option<String>>,
}

pub(super) struct Model<'a> {
    pub(super) before: &'a State,
    pub(super) after: &'a State,
    pub(super) now: &'a State,
    pub(super) schema: &'a Schema,
    pub(super) skips_conflicts: bool,
    pub(super) discards_new: bool,
    pub(super) sqlite: Connection,
}

fn key_columns(table: &TableState) -> Vec<usize> {
    (0..table.columns.len()).filter(|place| table.columns[*place].is_key).collect()
}

/// Whether it has a rowid that is not its key.
fn has_separate_rowid(table: &TableState) -> bool {
    table.has_rowid && !matches!(&key_columns(table)[..], [only] if table.columns[*only].kind == "INTEGER")
}

/// Whether its rowid is higher than all of this table.
fn is_after_last_rowid(row: &Row, table: &TableState) -> bool {
    let rowid = |row: &Row| row.rowid.parse::<i64>().ok();
    table.rows.iter().all(|other| rowid(other) < rowid(row))
}

fn pick<'r>(row: &'r Row, places: &[usize]) -> Vec<&'r String> {
    places.iter().map(|place| &row.values[*place]).collect()
}

/// What a row is known by across the migration.
fn identity<'r>(row: &'r Row, key: &[usize]) -> Result<Vec<&'r String>, &'r String> {
    Some(pick(row, key)).filter(|key| !key.is_empty() && key.iter().all(|value| *value != NULL)).ok_or(&row.rowid)
}

/// The same row in another state after the migration.
fn find_later<'t>(table: &'t TableState, row: &Row) -> Option<&'t Row> {
    let key = key_columns(table);
    table.rows.iter().find(|other| other.rowid == row.rowid && pick(other, &key) == pick(row, &key))
}

fn unchanged(table: &TableState) -> Vec<NewRow> {
    let copy =
        |row: &Row| NewRow { rowid: Some(row.rowid.clone()), values: row.values.iter().cloned().map(Some).collect() };
    table.rows.iter().map(copy).collect()
}

impl Model<'_> {
    /// The name that a table or column has after the migration, among these.
    fn follow(&self, name: &str, names: &[&String]) -> Option<usize> {
        let renamed = self.schema.renames.iter().fold(name, |name, (from, to)| if from == name { to } else { name });
        [name, renamed].iter().find_map(|name| names.iter().position(|own| own == name))
    }

    /// A value as a column of this type stores it.
    fn stored(&self, value: &str, kind: &str) -> String {
        let script = format!(
            "DROP TABLE IF EXISTS temp.cell; CREATE TEMP TABLE cell (v {kind}); INSERT INTO cell VALUES ({value})"
        );
        self.sqlite.execute_batch(&script).unwrap();
        self.sqlite.query_row("SELECT quote(v) FROM cell", [], |row| row.get(0)).unwrap()
    }

    fn conflict(&self) -> Result<(), Refusal> {
        if self.skips_conflicts { Ok(()) } else { Err(Refusal::Conflict) }
    }

    /// The rows of each table, each with whether its rowid is certain.
    pub(super) fn undo(&self) -> Result<BTreeMap<String, Vec<(Row, bool)>>, Refusal> {
        let mut new_names: Vec<&String> = self.after.tables.keys().collect();
        let mut tables = BTreeMap::new();
        for (name, old) in &self.before.tables {
            let rows = match self.follow(name, &new_names).map(|place| new_names.remove(place)) {
                Some(new) => {
                    self.merge(old, &self.after.tables[new], &self.now.tables[new], self.schema.created.contains(new))?
                }
                None => unchanged(old),
            };
            tables.insert(name, rows);
        }
        for name in new_names.into_iter().filter(|_| !self.discards_new) {
            if self.now.tables[name].rows.iter().any(|row| !self.after.tables[name].rows.contains(row)) {
                return Err(Refusal::NewData);
            }
        }
        self.load(tables).map_err(|_| Refusal::Constraint)
    }

    fn merge(
        &self,
        old: &TableState,
        new: &TableState,
        now: &TableState,
        is_rebuilt: bool,
    ) -> Result<Vec<NewRow>, Refusal> {
        let names: Vec<&String> = new.columns.iter().map(|column| &column.name).collect();
        let places: Vec<Option<usize>> = old.columns.iter().map(|column| self.follow(&column.name, &names)).collect();
        let old_key = key_columns(old);
        let new_key: Vec<usize> = old_key.iter().filter_map(|place| places[*place]).collect();
        if new_key.len() != old_key.len()
            || new_key.len() != key_columns(new).len()
            || new_key.iter().any(|place| !new.columns[*place].is_key)
        {
            return if new.rows == now.rows { Ok(unchanged(old)) } else { Err(Refusal::NoKey) };
        }
        let without_key = |table: &TableState| {
            Vec::from_iter(table.rows.iter().filter(|row| identity(row, &new_key).is_err()).cloned())
        };
        if is_rebuilt && without_key(new) != without_key(now) {
            return Err(Refusal::NoKey);
        }
        let find_old = |row: &Row| old.rows.iter().find(|other| identity(other, &old_key) == identity(row, &new_key));
        let mut rows = Vec::new();
        for row in &now.rows {
            let migrated = find_later(new, row);
            let original = migrated.and_then(find_old);
            match (migrated, original) {
                (Some(migrated), None) if migrated == row => continue,
                (Some(_), None) => self.conflict()?,
                _ => {}
            }
            for place in (0..names.len()).filter(|place| !self.discards_new && !places.contains(&Some(*place))) {
                let column = &new.columns[place];
                let expected = migrated
                    .map_or_else(|| self.stored(&column.default, &column.kind), |row| row.values[place].clone());
                if row.values[place] != expected {
                    return Err(Refusal::NewData);
                }
            }
            let value = |(own, place): (usize, &Option<usize>)| {
                let Some(place) = *place else { return Ok(original.map(|row| row.values[own].clone())) };
                let value = &row.values[place];
                match migrated
                    .zip(original)
                    .map(|(migrated, original)| (&migrated.values[place], &original.values[own]))
                {
                    Some((migrated, original)) if migrated == value => return Ok(Some(original.clone())),
                    Some((migrated, original)) if migrated != original => self.conflict()?,
                    _ => {}
                }
                let converted = self.stored(&self.stored(value, &old.columns[own].kind), &new.columns[place].kind);
                if converted == *value { Ok(Some(value.clone())) } else { Err(Refusal::Conversion) }
            };
            let keeps_rowid = has_separate_rowid(new) && (!is_rebuilt || is_after_last_rowid(row, old));
            let rowid = original.or(keeps_rowid.then_some(row)).map(|row| row.rowid.clone());
            rows.push(NewRow { rowid, values: places.iter().enumerate().map(value).collect::<Result<_, _>>()? });
        }
        if new.rows.iter().any(|row| find_old(row).is_none() && find_later(now, row).is_none()) {
            self.conflict()?;
        }
        let has = |table: &TableState, row: &Row| {
            table.rows.iter().any(|other| identity(other, &new_key) == identity(row, &old_key))
        };
        for row in old.rows.iter().filter(|row| !has(new, row)) {
            if has(now, row) {
                self.conflict()?;
                continue;
            }
            let rowid =
                Some(row.rowid.clone()).filter(|rowid| rows.iter().all(|other| other.rowid.as_ref() != Some(rowid)));
            rows.push(NewRow { rowid, values: row.values.iter().cloned().map(Some).collect() });
        }
        Ok(rows)
    }

    /// Fills the old schema, and reads it again.
    fn load(&self, tables: BTreeMap<&String, Vec<NewRow>>) -> rusqlite::Result<BTreeMap<String, Vec<(Row, bool)>>> {
        const ANY_ROWID: usize = 1_000_000;
        self.sqlite.execute_batch("PRAGMA foreign_keys = OFF")?;
        for (_, text) in self.before.catalog.iter().filter(|(kind, _)| kind == "table" || kind == "index") {
            self.sqlite.execute_batch(text).unwrap();
        }
        let mut result = BTreeMap::new();
        for (name, rows) in tables {
            let TableState { columns, has_rowid, .. } = &self.before.tables[name];
            for (number, NewRow { rowid, values }) in rows.into_iter().enumerate() {
                let rowid = has_separate_rowid(&self.before.tables[name])
                    .then(|| ("rowid", rowid.unwrap_or((ANY_ROWID + number).to_string())));
                let given =
                    columns.iter().zip(values).filter_map(|(column, value)| Some((column.name.as_str(), value?)));
                let (names, values): (Vec<&str>, Vec<String>) = rowid.into_iter().chain(given).unzip();
                self.sqlite.execute(
                    &format!("INSERT OR ABORT INTO {name} ({}) VALUES ({})", names.join(", "), values.join(", ")),
                    [],
                )?;
            }
            let mut select = self.sqlite.prepare(&select_rows(name, columns, *has_rowid))?;
            let rows = select.query_map([], |row| (0..=columns.len()).map(|at| row.get(at)).collect())?;
            let with_certainty = |row: Row| {
                let is_certain = row.rowid.parse().is_ok_and(|rowid: usize| rowid < ANY_ROWID);
                (row, is_certain)
            };
            result.insert(name.clone(), into_rows(rows.map(Result::unwrap)).into_iter().map(with_certainty).collect());
        }
        match self.sqlite.prepare("PRAGMA foreign_key_check")?.exists([])? {
            true => Err(rusqlite::Error::QueryReturnedMoreThanOneRow),
            false => Ok(result),
        }
    }
}
