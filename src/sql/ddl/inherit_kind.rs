//! A table that is rebuilt keeps its kind, even if the script does not ask for it. This has to be known when the
//! new table is created, as strict columns convert the values that are copied into them.

use std::sync::Arc;

use super::translate_ddl::Declared;
use super::translate_ddl::NewTable;
use crate::TableReferences;
use crate::parse::Statement;
use crate::parse::refused;
use crate::transaction::{Executor, column_of};
use ddb_model::{ColumnType, Failure, SqlContext, Table, TableKind};

/// How many statements a rebuild may span. Each `CREATE TABLE` of a script looks at that many.
const MAX_STATEMENTS: usize = 1_000;

/// How the warning about a driver's new table begins. The node logs it, as drivers have no warnings.
pub const LEGACY_TABLE_WARNING: &str = "a driver has created a table with the SQLite types of release 0.4";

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

/// Whether migration tools use a name for a table while they rebuild the one called `original`.
fn is_scratch_name(name: &str, original: &str) -> bool {
    let (name, original) = (name.to_ascii_lowercase(), original.to_ascii_lowercase());
    let rest = name.strip_prefix(&original).or_else(|| name.strip_suffix(&original)).or_else(|| name.strip_prefix('_'));
    let mut words = rest.unwrap_or_default().split(|c: char| !c.is_ascii_alphabetic());
    words.any(|word| ["new", "old", "tmp", "temp", "temporary", "backup"].contains(&word))
}

fn no_longer_exact(table: &str) -> Failure {
    refused(
        format!("this rebuild would turn the exact table \"{table}\" into one of another kind"),
        "set PRAGMA default_sqlite_types = EXACT, or use --sqlite-types=exact, and upgrade a client of release 0.4; to convert it to ddb's types, begin with PRAGMA sqlite_types = OFF",
    )
}

impl Executor<'_> {
    fn with_sqlite_types(&self, name: &str) -> Option<Arc<Table>> {
        self.draft.view().tables_ignoring_case(name).into_iter().find(|table| table.has_sqlite_types())
    }

    /// The kind of the tables that the current statement creates.
    pub(super) fn table_kind(&self) -> TableKind {
        self.settings.table_kind().unwrap_or_else(|| self.draft.view().default_table_kind())
    }

    /// The settings of a statement. A table that takes the place of another has that one's kind, unless one is chosen.
    pub(crate) fn settings_for(&self, index: usize) -> Result<SqlContext, Failure> {
        let (mut settings, is_chosen) = (self.statements.settings(index), self.statements.sets_sqlite_types(index));
        let Some(Declared::Table(new)) = self.statements.all[index].declared() else { return Ok(settings) };
        let default = self.draft.view().default_table_kind();
        if new.full_text.is_some() || is_chosen && settings.table_kind().unwrap_or(default) != TableKind::Legacy {
            return Ok(settings);
        }
        match self.replaced_by(index, new) {
            Some((_, TableKind::Legacy)) | None if is_chosen => self.warn_of_legacy_table(new, &settings),
            Some((name, _)) if is_chosen => return Err(no_longer_exact(name)),
            Some((name, kind)) => {
                settings.set_table_kind(kind);
                if kind == TableKind::Exact {
                    return Ok(settings);
                }
                self.notes.warn(format!(
                "table \"{name}\" keeps SQLite's types, as it is rebuilt; to convert its values to ddb's types, begin with PRAGMA sqlite_types = OFF"
            ));
            }
            None if default == TableKind::Exact && !new.is_temporary => self.notes.warn(
                "new tables get ddb's types here; for exact ones, as drivers create them, begin with PRAGMA sqlite_types = EXACT (on the command line: --sqlite-types=exact)"
                    .into(),
            ),
            None => {}
        }
        Ok(settings)
    }

    /// Warns of a new table with release 0.4's types, if it is a driver's or the default is exact.
    fn warn_of_legacy_table(&self, new: &NewTable, settings: &SqlContext) {
        let view = self.draft.view();
        let name = &new.name;
        if new.is_temporary || name == ddb_model::MIGRATIONS_TABLE || !view.tables_ignoring_case(name).is_empty() {
            return;
        }
        if settings.is_driver {
            self.notes.warn(format!(
                "{LEGACY_TABLE_WARNING}: \"{name}\"; for tables that behave as in SQLite, first run: ddb sql --write 'PRAGMA default_sqlite_types = EXACT'"
            ));
        } else if view.default_table_kind() == TableKind::Exact {
            self.notes.warn(format!(
                "table \"{name}\" gets the SQLite types of release 0.4, although default_sqlite_types is EXACT; upgrade a client of release 0.4, or write PRAGMA sqlite_types = EXACT"
            ));
        }
    }

    /// Refuses the step of a rebuild in which an exact table would be lost, if the rebuild comes statement by statement.
    /// A table with release 0.4's types is taken for its successor if it has a name like `new__users`.
    pub(crate) fn check_copy(&self, index: usize) -> Result<(), Failure> {
        let Some((to, query)) = copy(&self.statements.all[index]) else { return Ok(()) };
        let Some(target) = self.with_sqlite_types(to).filter(|table| !table.is_exact()) else { return Ok(()) };
        let is_successor = |source: &Arc<Table>| {
            source.is_exact()
                && source.full_text().is_none()
                && (is_scratch_name(&target.name, &source.name) || is_scratch_name(&source.name, &target.name))
        };
        let source = names_in(query).iter().filter_map(|name| self.with_sqlite_types(name)).find(is_successor);
        source
            .filter(|_| self.statements.settings(index).sqlite_types)
            .map_or(Ok(()), |source| Err(no_longer_exact(&source.name)))
    }

    /// Refuses to give the name that an exact table had before this transaction to a table of another kind.
    pub(super) fn check_successor(&self, table: &Table, name: &str) -> Result<(), Failure> {
        let was_exact = self.draft.before().tables_ignoring_case(name).iter().any(|old| old.is_exact());
        let is_off = !self.settings.sqlite_types
            && (0..self.statements.all.len()).any(|index| self.statements.sets_sqlite_types(index));
        if was_exact && !table.is_exact() && !is_off { Err(no_longer_exact(name)) } else { Ok(()) }
    }

    /// The final name and the kind of a table with SQLite types from which a new one is filled, and whose place it takes.
    fn replaced_by<'s>(&'s self, index: usize, new: &'s NewTable) -> Option<(&'s str, TableKind)> {
        let (earlier, later) = self.statements.all.split_at(index);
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
        let sources =
            copies().filter(|(to, _)| is(to, &new.name)).flat_map(|(_, query)| names_in(query)).map(current_name);
        let kind = sources
            .filter_map(|source| self.with_sqlite_types(&source).filter(|_| takes_place_of(&source)))
            .map(|table| table.kind())
            .max()?;
        Some((new_name.unwrap_or(&new.name), kind))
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
                source.columns.iter().find(|column| column.kind.is_dynamic() && converts(&column.name))
            {
                self.notes.warn(format!(
                    "table \"{to}\" has ddb's types, and converts values such as those of \"{}\"; to replace \"{}\", create it with --sqlite-types=exact (PRAGMA sqlite_types = EXACT)",
                    column.name, source.name
                ));
            }
        }
    }
}
