//! A table that is rebuilt keeps `sqlite_types`, even if the script does not ask for it. This has to be known when the
//! new table is created, as strict columns convert the values that are copied into them.

use std::sync::Arc;

use super::translate_ddl::Declared;
use crate::TableReferences;
use crate::parse::Statement;
use crate::transaction::{Executor, column_of};
use ddb_model::{ColumnType, Table};

/// How many statements a rebuild may span. Each `CREATE TABLE` of a script looks at that many.
const MAX_STATEMENTS: usize = 1_000;

/// The table that a statement fills from a query, and that query.
fn copy(statement: &Statement) -> Option<(&str, &str)> {
    match statement {
        Statement::Insert(insert) => Some((&*insert.dml.table, insert.rows.as_deref()?)),
        _ if let Some(Declared::Table(table)) = statement.declared() => Some((&*table.name, table.query.as_deref()?)),
        _ => None,
    }
    .filter(|(_, query)| !query.trim_start().get(..6).is_some_and(|start| start.eq_ignore_ascii_case("values")))
}

/// The table that loses its name in a statement, and its new name.
fn renaming(statement: &Statement) -> Option<(&str, Option<&str>)> {
    match statement.declared()? {
        Declared::Rename { table, to, .. } => Some((table, Some(to))),
        Declared::DropTable { name, .. } => Some((name, None)),
        _ => None,
    }
}

fn names_in(query: &str) -> Vec<String> {
    TableReferences::of(query).map(|references| references.tables.iter().cloned().collect()).unwrap_or_default()
}

impl Executor<'_> {
    fn with_sqlite_types(&self, name: &str) -> Option<Arc<Table>> {
        self.draft.view().tables_ignoring_case(name).into_iter().find(|table| table.has_sqlite_types())
    }

    /// Whether a statement creates a table that is filled from one with `sqlite_types`, and takes its place.
    pub(crate) fn inherits_sqlite_types(&self, index: usize) -> bool {
        let (earlier, later) = self.statements.all.split_at(index);
        let Some(Declared::Table(new)) = later[0].declared().filter(|_| !self.statements.sets_sqlite_types(index))
        else {
            return false;
        };
        let later = &later[..later.len().min(MAX_STATEMENTS)];
        let is = |name: &str, other: &str| name.eq_ignore_ascii_case(other);
        let end = later.iter().position(|own| renaming(own).is_some_and(|(name, _)| is(name, &new.name)));
        let (life, new_name) = (&later[..end.unwrap_or(later.len())], end.and_then(|end| renaming(&later[end])?.1));
        let copies = || life.iter().filter_map(copy);
        let takes_place_of = |source: &String| {
            let was_set_aside =
                || earlier.iter().rev().take(MAX_STATEMENTS).filter_map(renaming).any(|(name, _)| is(name, &new.name));
            let is_copied_back =
                || copies().any(|(to, query)| is(to, source) && names_in(query).iter().any(|name| is(name, &new.name)));
            new_name.map_or_else(|| was_set_aside() || is_copied_back(), |name| is(name, source))
        };
        // The source may be renamed between the creation and the copy.
        let current_name = |source: String| {
            life.iter()
                .filter_map(renaming)
                .find(|(_, to)| to.is_some_and(|to| is(to, &source)))
                .map_or(source, |(name, _)| name.into())
        };
        let mut sources =
            copies().filter(|(to, _)| is(to, &new.name)).flat_map(|(_, query)| names_in(query)).map(current_name);
        let inherits = sources.any(|source| self.with_sqlite_types(&source).is_some() && takes_place_of(&source));
        if inherits {
            self.notes.warn(format!(
                "table \"{}\" keeps SQLite's types, as it is rebuilt; to convert its values to ddb's types, begin with PRAGMA sqlite_types = OFF",
                new_name.unwrap_or(&new.name)
            ));
        }
        inherits
    }

    /// Warns if a statement copies an application's values into columns that convert them.
    pub(crate) fn warn_of_conversion(&self, index: usize) {
        let Some((to, query)) = copy(&self.statements.all[index]).filter(|_| !self.statements.sets_sqlite_types(index))
        else {
            return;
        };
        let Some(target) = self.draft.view().tables_ignoring_case(to).pop().filter(|table| !table.has_sqlite_types())
        else {
            return;
        };
        let converts = |name: &str| {
            use ColumnType::{Date, Decimal, Json, Timestamp};
            column_of(&target, name)
                .is_ok_and(|place| matches!(target.columns[place].kind, Timestamp | Date | Json | Decimal(_)))
        };
        for source in names_in(query).iter().filter_map(|name| self.with_sqlite_types(name)) {
            if let Some(column) =
                source.columns.iter().find(|column| column.kind == ColumnType::Variant && converts(&column.name))
            {
                self.notes.warn(format!(
                    "table \"{to}\" has ddb's types, and converts values such as those of \"{}\"; to replace \"{}\", create it with --sqlite-types (PRAGMA sqlite_types = ON)",
                    column.name, source.name
                ));
            }
        }
    }
}
