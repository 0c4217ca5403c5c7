//! Statements that change tables and views.

use std::sync::Arc;

use super::exact_table::{begins_with_digit, needs_sql_names};
use super::translate_columns::Constraints;
use super::translate_ddl::{Declared, NewTable};
use crate::catalog::column_of;
use crate::errors::{SqlError, bad};
use crate::text::alike;
use crate::transaction::Executor;
use crate::values::convert_value;
use ddb_model::{
    Alteration, Cell, Column, ColumnDefault, ColumnSpec, ColumnType, Constraint, Definition, Failure, Need,
    Precondition, PutMode, SqlResult, Table, TableKind, TableRight, Value, Write, check_name,
};
use ddb_mutants::{Mutant, on};

/// The memory for a column of a new table: in its statement, its step, its schema and its change record.
const COLUMN_BYTES: usize = 256;

impl Executor<'_> {
    /// Executes a statement that changes tables, indexes or views.
    pub(crate) fn declare(&mut self, own: &Declared) -> Result<SqlResult, SqlError> {
        let is_view = |run: &Self, name: &str| run.draft.view().view_named(name).is_some();
        let changed = match own {
            Declared::Table(NewTable { name, if_not_exists: true, is_temporary: true, .. })
                if self.check_temporary(name).is_ok() =>
            {
                None
            }
            Declared::Table(NewTable { name, if_not_exists: true, is_temporary: false, .. })
            | Declared::View { name, if_not_exists: true, .. }
                if is_view(self, name) || self.existing(name)?.is_some() =>
            {
                None
            }
            Declared::Table(table) if let Some(query) = &table.query => {
                self.create_table_as(table, query).map(|()| None)?
            }
            Declared::Trigger { table, trigger, if_not_exists } => {
                self.create_trigger(table, trigger, *if_not_exists).map(|()| None)?
            }
            Declared::DropTrigger { name, if_exists } => self.drop_trigger(name, *if_exists).map(|()| None)?,
            Declared::Table(table) => self.create_table(table).map(|()| Some(&table.name))?,
            Declared::Index { table, name, vector: Some(index), if_not_exists, .. } => {
                self.create_vector_index(table, name, index, *if_not_exists).map(|()| Some(table))?
            }
            Declared::Index { table, name, unique, index, if_not_exists, .. } => {
                self.create_index(table, name, *unique, index, *if_not_exists).map(|()| Some(table))?
            }
            Declared::Alter { table, change, constraints } => {
                self.alter_table(table, change.as_ref(), constraints).map(|()| Some(table))?
            }
            Declared::Redefine { table, column, definition } => {
                self.redefine_column(table, column, definition).map(|()| Some(table))?
            }
            Declared::Header(field, value) => self.set_header_field(*field, *value).map(|()| None)?,
            Declared::TableSetting(setting) => self.set_table_setting(setting).map(|()| Some(setting.table()))?,
            Declared::Rename { table, to } => self.rename_table(table, to).map(|()| Some(to))?,
            Declared::View { name, view, is_temporary: true, .. } => {
                self.create_temporary_view(name, view).map(|()| None)?
            }
            Declared::View { name, view, .. } => {
                let name = self.free_name(name);
                self.step(&name, Write::Define(Definition::CreateView { name: name.clone(), view: view.clone() }))?;
                self.check_view_shard(&name)?;
                self.follow_view(&name).map(|()| None)?
            }
            Declared::DropView { name, if_exists: true } if !is_view(self, name) => None,
            Declared::DropView { name, .. } => {
                let name = self.draft.view().view_named(name).map_or(name.clone(), |view| view.name.clone());
                self.step(&name, Write::Define(Definition::DropView { name: name.clone() })).map(|()| None)?
            }
            Declared::DropTable { name, if_exists: true } if self.existing(name)?.is_none() => None,
            Declared::DropTable { name, .. } => self.drop_table(name).map(|()| None)?,
            Declared::DropIndex { name, if_exists } => self.drop_index(name, *if_exists).map(|()| None)?,
        };
        if let (Some(table), Some(owners)) = (changed, &mut self.index_owners) {
            self.draft.view().tables_ignoring_case(table).iter().for_each(|table| owners.add(table));
        }
        self.reopen()?;
        Ok(SqlResult { changed: Some(0), ..SqlResult::default() })
    }

    fn drop_index(&mut self, name: &str, if_exists: bool) -> Result<(), SqlError> {
        let Some((table, index)) = self.find_index(name, if_exists)? else { return Ok(()) };
        if self.altered(&table)?.primary_key().is_some_and(|key| key.name == index) {
            self.env.report.warn(format!(
                "index \"{index}\" was the primary key of table \"{table}\", which now takes duplicates"
            ));
        }
        self.step(&table, Write::DropIndex { table: table.clone(), index })
    }

    fn drop_table(&mut self, name: &str) -> Result<(), SqlError> {
        let table = self.altered(name)?;
        let Table { name, ttl, .. } = &*table;
        if ttl.is_some() && self.statements.rename_a_table() {
            self.env
                .report
                .warn(format!("the expiry of table \"{name}\" went with it; set it again with ddb table alter"));
        }
        self.step(name, Write::DropTable { name: name.clone() })
    }

    /// The name for something new. One that differs only in case from an existing one is that one, which is then refused.
    pub(super) fn free_name(&self, name: &str) -> String {
        let view = self.draft.view();
        match &view.readable_ignoring_case(name)[..] {
            [only] if !view.has_table(name) => only.name.clone(),
            _ => name.into(),
        }
    }

    pub(super) fn create_table(&mut self, table: &NewTable) -> Result<(), SqlError> {
        self.answers.grow(table.columns.len() * COLUMN_BYTES)?;
        let name = match self.draft.view().view_named(&table.name) {
            Some(view) => view.name.clone(),
            None if table.is_temporary => self.free_name(&table.name),
            None => self.existing(&table.name)?.map_or_else(|| self.free_name(&table.name), |table| table.name.clone()),
        };
        table.full_text.iter().try_for_each(|declaration| self.check_full_text(&name, declaration))?;
        let mut columns = table.columns.clone();
        table.integer_key.into_iter().for_each(|place| columns[place].options.auto = true);
        // These get their index under the name of their constraint.
        let named =
            table.constraints.keys.iter().filter(|key| !key.name.is_empty()).filter_map(|key| key.index.as_columns());
        for names in named.collect::<Vec<_>>() {
            columns.iter_mut().filter(|column| names == [column.name.clone()]).for_each(|column| column.unique = false);
        }
        columns.iter().try_for_each(|column| self.check_column_default(column))?;
        let mut write = match table.flags.or(table.is_temporary.then(Default::default)) {
            Some(flags) => Write::create_table_with(name.clone(), columns, table.hides_ids, flags),
            None => Write::create_table(name.clone(), columns, None, table.hides_ids),
        };
        if let Write::Define(Definition::CreateTable { changes, .. }) = &mut write
            && table.flags.is_some_and(|flags| flags.sqlite_types)
        {
            let raised = (table.constraints.exceed_limits() || check_name("table", &name).is_err())
                .then_some(Constraint::RaiseLimits);
            changes.splice(
                1..1,
                table.exact.clone().map(Box::new).map(Constraint::SetExact).or(raised).map(Alteration::Constrain),
            );
            changes.extend(table.full_text.clone().map(Constraint::SetFullText).map(Alteration::Constrain));
            changes.extend(needs_sql_names(table).then_some(Alteration::Constrain(Constraint::AllowSqlNames)));
        }
        if self.draft.view().edition() >= ddb_model::EIGHTH_EDITION && !table.has_text_row_id {
            write = write.with_numeric_ids();
        }
        if table.is_temporary { self.create_temporary(&name, write) } else { self.step(&name, write) }?;
        table.full_text.iter().try_for_each(|_| self.follow_view(&name))?;
        self.add_generated(&name, &table.constraints)?;
        self.add_constraints(&name, &table.constraints)?;
        if table.has_implicit_key {
            self.env.report.warn(format!(
                "column \"id\" of table \"{}\" is the row id, so it is unique although it was not declared so; if its values \
                 may repeat, give it another name",
                table.name
            ));
        }
        if table.flags.is_none()
            && !crate::text::is_dump(&self.statements.text)
            && table.columns.iter().any(|column| column.name == "id" && column.kind == ColumnType::Any)
        {
            let warning = "has no type, so it keeps numbers as text, which no number in another such column equals";
            self.env.report.warn(format!("column \"id\" of table \"{name}\" {warning}; declare it INTEGER or TEXT"));
        }
        Ok(())
    }

    pub(super) fn keys_follow_renames(&self) -> bool {
        !(self.settings.legacy_alter_table && self.settings.key_mode.is_off)
    }

    /// Warns if an exact table gets the name that one of ddb's own had when the transaction began, as in a rebuild.
    fn warn_of_other_kind(&self, table: &Table, name: &str) {
        let before = self.draft.before().tables_ignoring_case(name);
        if table.is_exact() && before.iter().any(|old| old.kind() == TableKind::Ddb) {
            self.env.report.warn(format!(
                "table \"{name}\" had ddb's types, and is now exact; to keep them in a rebuild, begin with PRAGMA sqlite_types = OFF"
            ));
        }
    }

    fn rename_table(&mut self, name: &str, to: &str) -> Result<(), SqlError> {
        let table = self.altered(name)?;
        let to = if alike(&table.name, to) { to.into() } else { self.free_name(to) };
        self.warn_of_other_kind(&table, &to);
        self.raise_limits(&table, check_name("table", &to).is_err())?;
        self.allow_sql_names(&table, begins_with_digit(&to))?;
        let rename = match (table.name.clone(), to.clone()) {
            (name, to) if self.keys_follow_renames() => Definition::RenameTable { name, to },
            (name, to) => Definition::RenameTableOnly { name, to },
        };
        table.full_text().iter().try_for_each(|declaration| self.check_full_text(&to, declaration))?;
        self.change_names(&table, Write::Define(rename))?;
        table.full_text().iter().try_for_each(|_| self.follow_view(&to))?;
        // They are those of a table, and not of its name.
        self.ids.reserved.retain(|name, _| *name != table.name && *name != to);
        Ok(())
    }

    fn alter_table(
        &mut self,
        name: &str,
        change: Option<&Alteration>,
        constraints: &Constraints,
    ) -> Result<(), SqlError> {
        let table = self.altered(name)?;
        let name = &table.name;
        self.raise_limits(&table, constraints.exceed_limits())?;
        let new_column = match change {
            Some(Alteration::Add(ColumnSpec { name, .. }) | Alteration::Rename { to: name, .. }) => Some(name.as_str()),
            _ => None,
        };
        self.allow_sql_names(&table, new_column == Some("row_id") || constraints.need_sql_names())?;
        let Some(change) = change else { return self.add_constraints(name, constraints) };
        let (mut change, mut key) = (spelled(&table, change)?, None);
        match &mut change {
            Alteration::Constrain(Constraint::SetDefault(column, default)) => self.check_default(column, default)?,
            Alteration::Add(spec) if spec.options.default_sql.is_some() => {
                self.check_column_default(spec)?;
                self.env.reads.iter().for_each(|reads| reads.add_whole(&table));
                if self.draft.view().rows(&table)? > 0 || self.draft.view().distribution(name).is_hashed() {
                    return Err(bad("Cannot add a column with non-constant default")
                        .hint("add it without one, then ALTER COLUMN … SET DEFAULT")
                        .into());
                }
            }
            // Its index would get a name that is taken, as after a column was renamed.
            Alteration::Add(spec) if spec.unique && spec.default.is_none() && table.index(&spec.name).is_ok() => {
                (spec.unique, key) = (false, Some(vec![spec.name.clone()]));
            }
            Alteration::Constrain(Constraint::SetNotNull(column, false))
                if table.primary_key().is_some_and(|key| table.index_columns(key).contains(&column.as_str())) =>
            {
                return Err(bad(&format!("column \"{column}\" is in a primary key")).into());
            }
            Alteration::Drop { column } => self.check_dropped_indexes(&table, column)?,
            _ => {}
        }
        if matches!(&change, Alteration::Add(ColumnSpec { name, .. }) | Alteration::Rename { to: name, .. } if table.is_id_column(name))
            && table.id_column().is_none()
        {
            self.alter(name, vec![Alteration::Constrain(Constraint::AllowOrdinaryId)])?;
        }
        match change {
            Alteration::Add(spec) => self.add_column(name, (spec, key), constraints),
            change => self.alter(name, vec![change]),
        }
    }

    /// Adds a column, and perhaps a unique key over these columns.
    fn add_column(
        &mut self,
        name: &str,
        (mut spec, key): (ColumnSpec, Option<Vec<String>>),
        constraints: &Constraints,
    ) -> Result<(), SqlError> {
        // A generated column only has its values afterwards.
        let not_null = (!constraints.generated.is_empty() && std::mem::take(&mut spec.not_null))
            .then(|| Constraint::SetNotNull(spec.name.clone(), true));
        // Replicas must give existing rows the time that later statements see.
        spec.default = spec.default.or_else(|| spec.options.default_now?.value(spec.kind, self.env.now_ms));
        // No row has to be checked for the key of a column without values.
        let keys = if spec.default.is_none() { self.foreign_keys(None, constraints)? } else { Vec::new() };
        let has_keys = !keys.is_empty();
        self.alter(name, [Alteration::Add(spec)].into_iter().chain(keys).collect())?;
        if !on(Mutant::DefaultNotBackfilled) {
            self.backfill_default(&*self.altered(name)?)?;
        }
        self.add_generated(name, constraints)?;
        self.alter(name, not_null.into_iter().map(Alteration::Constrain).collect())?;
        key.map_or(Ok(()), |key| self.add_plain_key(name, key))?;
        let foreign_keys = if has_keys { Vec::new() } else { constraints.foreign_keys.clone() };
        self.add_constraints(
            name,
            &Constraints { checks: constraints.checks.clone(), foreign_keys, ..Constraints::default() },
        )
    }

    /// Warns of the keys that go with a column. With `sqlite_types` no index may, as in SQLite.
    fn check_dropped_indexes(&self, table: &Table, column: &str) -> Result<(), Failure> {
        if table.is_exact() && table.is_id_column(column) {
            return Err(bad(&format!("cannot drop PRIMARY KEY column: \"{column}\"")));
        }
        for index in table.indexes.iter().filter(|index| !table.is_key_index(index)) {
            let mut columns = table.index_columns(index);
            columns.extend(table.vector_index(index).map(|definition| table.column_name(definition.column)));
            if !columns.contains(&column) {
                continue;
            } else if table.has_sqlite_types() {
                return Err(bad(&match table.declared_index_name(index) {
                    _ if table.primary_key() == Some(index) => format!("cannot drop PRIMARY KEY column: \"{column}\""),
                    None if index.unique => format!("cannot drop UNIQUE column: \"{column}\""),
                    name => format!(
                        "error in index {} after drop column: no such column: {column}",
                        name.unwrap_or(&index.name)
                    ),
                }));
            } else if index.unique || columns.len() > 1 {
                let (kind, columns) = (if index.unique { "unique key" } else { "index" }, columns.join(", "));
                self.env.report.warn(format!(
                    "{kind} \"{}\" ({columns}) of table \"{}\" was dropped with column \"{column}\"",
                    index.name, table.name
                ));
            }
        }
        Ok(())
    }

    /// Writes the default of the column that was just added into the rows that this transaction wrote before. A read
    /// supplies it only for rows that are older than the column, and these have the same revision.
    fn backfill_default(&mut self, table: &Table) -> Result<(), SqlError> {
        let Some(Column { name, default: Some(default), .. }) = table.columns.last() else { return Ok(()) };
        for key in self.draft.rewritten_rows(table) {
            self.set_triggers_handled(table.has_triggers())?;
            let update = Write::Put {
                table: table.name.clone(),
                row_id: key.text(table),
                cells: vec![(name.clone(), Cell::Exact(default.clone()))],
                mode: PutMode::Update,
                when: Precondition::Always,
            };
            self.step(&table.name, update)?;
        }
        Ok(())
    }

    /// The table with this name, if there is one.
    fn existing(&self, name: &str) -> Result<Option<Arc<Table>>, SqlError> {
        let view = self.draft.view();
        if view.has_table(name) || view.tables_ignoring_case(name).len() == 1 {
            return self.altered(name).map(Some);
        }
        if !view.may_see(name) {
            view.check(Need::Table(TableRight::Schema, name))?;
        }
        Ok(None)
    }

    /// The table with this name. A sender who may not see it is told the right that the statement needs.
    pub(crate) fn altered(&self, name: &str) -> Result<Arc<Table>, SqlError> {
        self.table(TableRight::Schema, name)
    }
}

/// A change with the names of columns as the table has them. So a new name that differs from another one only in case is
/// refused, as that column exists.
fn spelled(table: &Table, change: &Alteration) -> Result<Alteration, Failure> {
    let known = |name: &str| column_of(table, name).map(|place| table.columns[place].name.clone());
    let new = |name: &str| known(name).unwrap_or_else(|_| name.into());
    Ok(match change {
        Alteration::Add(spec) => Alteration::Add(ColumnSpec { name: new(&spec.name), ..spec.clone() }),
        Alteration::Rename { from, to } if alike(from, to) => Alteration::Rename { from: known(from)?, to: to.clone() },
        Alteration::Rename { from, to } => Alteration::Rename { from: known(from)?, to: new(to) },
        Alteration::Drop { column } => Alteration::Drop { column: known(column)? },
        Alteration::Constrain(Constraint::SetNotNull(column, not_null)) => {
            Alteration::Constrain(Constraint::SetNotNull(known(column)?, *not_null))
        }
        Alteration::Constrain(Constraint::SetDefault(column, default)) => {
            let place = column_of(table, column)?;
            let column = &table.columns[place];
            let default = match default.clone() {
                ColumnDefault::Constant(mut value) => {
                    convert_value::read_vector(table, place, &mut value)?;
                    let cell = convert_value::constant(column.kind, value);
                    let spec = ColumnSpec::plain(&column.name, column.kind).with_default(Some(cell))?;
                    spec.options
                        .default_now
                        .map_or(ColumnDefault::Constant(spec.default.unwrap_or(Value::Null)), ColumnDefault::Now)
                }
                other @ (ColumnDefault::Now(_) | ColumnDefault::Computed(_)) => other,
            };
            Alteration::Constrain(Constraint::SetDefault(column.name.clone(), default))
        }
        other => other.clone(),
    })
}
