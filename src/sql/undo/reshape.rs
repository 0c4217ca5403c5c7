//! Renames tables and columns back, and finds the tables whose old declarations `ALTER TABLE` can bring back. All others
//! are copied.
//!
//! The statements are tried on an empty table in SQLite, and a table stays in place if it then has its old text. Its
//! parents are there too, because a foreign key follows their renames.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::SqlError;
use crate::catalog::Scratch;
use crate::catalog::generate::table_sql;
use crate::limits::{Budget, QueryCancellation, supervise};
use crate::migration::{Migration, Move, Pair, in_order, is_same_declaration, is_same_text, unused};
use crate::text::alike;
use ddb_model::{Failure, Table, quote_if_needed};
use ddb_store::View;

/// How a table that exists before and after the migration gets its old declaration, once it has its old names.
#[derive(Default)]
pub(super) struct Reshape {
    /// The statements that drop columns, each with whether that column has a foreign key.
    pub(super) drops: Vec<(String, bool)>,
    pub(super) is_copied: bool,
}

/// The statements that bring back the old names.
#[derive(Default)]
pub(super) struct Renames {
    pub(super) statements: Vec<String>,
    /// By the position of a table: those of its statements.
    by_table: BTreeMap<usize, Vec<usize>>,
}

impl Renames {
    fn add(&mut self, table: usize, statement: String) {
        self.by_table.entry(table).or_default().push(self.statements.len());
        self.statements.push(statement);
    }
}

/// The name of each column of the new table after the renames. An added one makes way for an old name.
fn final_names(pair: &Pair, old: &Table, new: &Table) -> Vec<String> {
    let has = |table: &Table, name: &str| table.columns.iter().any(|column| alike(&column.name, name));
    let mut names: Vec<String> = new.columns.iter().map(|column| column.name.clone()).collect();
    for place in pair.added_columns().filter(|place| has(old, &new.columns[*place].name)) {
        names[place] = unused(&names[place], |name| has(old, name) || names.iter().any(|own| alike(own, name)));
    }
    for (column, place) in old.columns.iter().zip(&pair.columns) {
        place.iter().for_each(|place| names[*place].clone_from(&column.name));
    }
    names
}

fn column_renames(pair: &Pair, old: &Table, new: &Table) -> Vec<String> {
    let names = final_names(pair, old, new);
    let is_used = |name: &str| names.iter().chain(new.columns.iter().map(|own| &own.name)).any(|own| alike(own, name));
    let renamed = new.columns.iter().zip(&names).enumerate().filter(|(_, (column, name))| column.name != **name);
    let moves = renamed.map(|(number, (column, name))| Move { number, from: column.name.clone(), to: name.clone() });
    let statement = |own: Move| {
        let [table, from, to] = [&new.name, &own.from, &own.to].map(|name| quote_if_needed(name));
        format!("ALTER TABLE {table} RENAME COLUMN {from} TO {to}")
    };
    in_order(moves, &unused("renamed", is_used)).into_iter().map(statement).collect()
}

fn try_drops(scratch: &Scratch, pair: &Pair, old: &Table, new: &Table) -> Vec<(String, bool)> {
    let names = final_names(pair, old, new);
    let attempt = |place: usize| {
        let text = format!("ALTER TABLE {} DROP COLUMN {}", quote_if_needed(&old.name), quote_if_needed(&names[place]));
        scratch.0.execute(&text, []).ok()?;
        Some((text, new.foreign_keys().any(|key| key.columns.contains(&new.columns[place].id))))
    };
    // A generated column can only use earlier ones.
    pair.added_columns().rev().filter_map(attempt).collect()
}

impl Migration {
    pub(super) fn renames(&self, view: &View) -> Renames {
        let (mut renames, mut moves) = (Renames::default(), Vec::new());
        for (number, pair) in self.tables.iter().enumerate() {
            let Some((old, new)) = pair.both() else { continue };
            if new.full_text().is_none() {
                column_renames(pair, old, new).into_iter().for_each(|statement| renames.add(number, statement));
            }
            moves.extend((old.name != new.name).then(|| Move { number, from: new.name.clone(), to: old.name.clone() }));
        }
        let unchanged = view.shown().filter(|table| !self.redefines(&table.name));
        let parents: BTreeSet<String> =
            unchanged.flat_map(|table| table.foreign_keys()).map(|key| key.table.to_ascii_lowercase()).collect();
        let is_used = |name: &str| self.has_name(name) || !view.named_ignoring_case(name).is_empty();
        for Move { number, from, to } in in_order(moves, &unused(&self.spare_name, is_used)) {
            // The keys that the migration has left alone must stay with the name.
            let is_alone = parents.contains(&from.to_ascii_lowercase());
            let setting = |value: &str| is_alone.then(|| format!("PRAGMA legacy_alter_table = {value}"));
            let rename = format!("ALTER TABLE {} RENAME TO {}", quote_if_needed(&from), quote_if_needed(&to));
            [setting("ON"), Some(rename), setting("OFF")]
                .into_iter()
                .flatten()
                .for_each(|own| renames.add(number, own));
        }
        renames
    }

    /// The way back for the table at this position.
    pub(super) fn reshape(
        &self,
        number: usize,
        renames: &Renames,
        cancellation: &Arc<QueryCancellation>,
    ) -> Result<Reshape, SqlError> {
        let pair = &self.tables[number];
        let Some((old, new)) = pair.both() else { return Ok(Reshape::default()) };
        let parents = new.foreign_keys().flat_map(|key| self.positions_of(&key.table)).copied();
        let related: BTreeSet<usize> =
            parents.filter(|own| renames.by_table.contains_key(own)).chain([number]).collect();
        let steps: BTreeSet<usize> =
            related.iter().filter_map(|own| renames.by_table.get(own)).flatten().copied().collect();
        if pair.is_rewritten() || steps.is_empty() && is_same_declaration(old, new) {
            return Ok(Reshape { drops: Vec::new(), is_copied: pair.is_rewritten() });
        }
        let texts: Vec<String> =
            related.iter().flat_map(|own| &self.tables[*own].new).map(|new| table_sql(new)).collect();
        let plan = |scratch: &Scratch| {
            // A table that SQLite does not take, as for a function of ddb's, cannot be altered there.
            let statements = texts.iter().chain(steps.iter().map(|step| &renames.statements[*step]));
            statements.for_each(|text| drop(scratch.0.execute(text, [])));
            let drops = try_drops(scratch, pair, old, new);
            let has_old_text = scratch.sql_of(&old.name).is_ok_and(|text| is_same_text(&text, &table_sql(old)));
            Ok(Reshape { drops, is_copied: !has_old_text })
        };
        let (budget, setup) = (Budget::default(), ["PRAGMA foreign_keys = OFF"]);
        let longest = texts.iter().map(String::len).max().unwrap_or(0);
        let reshape =
            supervise(longest, cancellation, &budget, || Scratch::with(&setup, (cancellation, &budget), plan))?;
        Ok(reshape.map_err(|error| Failure::internal(error.to_string()))?)
    }
}
