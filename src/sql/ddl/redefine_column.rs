//! libSQL's `ALTER TABLE t ALTER COLUMN c TO definition`. Constraints change in place; another type or collation rebuilds the
//! table within the transaction.

use std::sync::Arc;

use super::convert_constants::convert_constants;
use super::source_text::{add_types, current_source};
use super::translate_columns::Constraints;
use super::translate_ddl::Declared;
use super::vector_index::check_keeps_type;
use crate::ClusterCatalog;
use crate::catalog::column_of;
use crate::catalog::generate::{index_sql, recreating_sql, separate_indexes};
use crate::dml::{put, row_id};
use crate::errors::{SqlError, bad, refused};
use crate::parse::{ColumnText, Original};
use crate::text::{Tokens, alike};
use crate::transaction::Executor;
use crate::values::{convert_value, value};
use ddb_model::{
    Alteration, ColumnDefault, ColumnSpec, Constraint, Failure, PutMode, Table, Value, Write, sql_literal,
};

fn default_of(spec: &ColumnSpec) -> ColumnDefault {
    let special = spec
        .options
        .default_sql
        .clone()
        .map(ColumnDefault::Computed)
        .or(spec.options.default_now.map(ColumnDefault::Now));
    special.unwrap_or_else(|| ColumnDefault::Constant(spec.default.clone().unwrap_or(Value::Null)))
}

impl Executor<'_> {
    pub(super) fn redefine_column(&mut self, table: &str, column: &str, definition: &str) -> Result<(), SqlError> {
        let table = self.altered(table)?;
        let (place, old_sql) = (column_of(&table, column)?, recreating_sql(&table));
        let tokens = Tokens::new(&old_sql, &self.env.budget)?;
        let range =
            ColumnText::all(&tokens).into_iter().find(|text| alike(&text.name(), column)).map(|text| text.range);
        let range = range.ok_or_else(|| bad(&format!("no such column: \"{column}\"")))?;
        let sql =
            [&old_sql[..tokens.bytes(range.start).start], definition, &old_sql[tokens.bytes(range.end - 1).end..]]
                .concat();
        let (old, mut old_constraints) = self.parse_column(&table, tokens.span(range))?;
        let (new, constraints) = self.parse_column(&table, definition)?;
        if !alike(&old.name, &new.name) {
            return Err(refused("ALTER COLUMN cannot rename a column", "write ALTER TABLE … RENAME COLUMN").into());
        }
        let added = format!("ALTER TABLE t ADD COLUMN {definition}");
        let added = Tokens::new(&added, &self.env.budget)?;
        check_keeps_type(
            &table,
            place,
            ColumnText::all(&added).first().and_then(ColumnText::declared_type).as_deref(),
        )?;
        // A generated text has these constraints after the columns.
        let is_generated = table.source_sql().is_none();
        let keeps_unique = old.unique == new.unique || is_generated && new.unique && table.spec(place).unique;
        if !keeps_unique
            || old.options.auto != new.options.auto
            || old_constraints.has_primary_key != constraints.has_primary_key && !is_generated
        {
            return Err(refused(
                "UNIQUE and PRIMARY KEY constraints cannot be altered",
                "repeat them in the definition",
            )
            .into());
        } else if (table.columns[place].kind, table.is_nocase(place)) != (new.kind, new.options.nocase)
            || table.generated(place).is_some()
            || !constraints.generated.is_empty()
        {
            return self.rebuild(&table, &sql, &sql);
        } else if is_generated {
            old_constraints.foreign_keys.clone_from(&constraints.foreign_keys);
        }
        self.check_default(&new.name, &default_of(&new))?;
        self.change_constraints(&table, place, &old_constraints, (&new, &constraints))?;
        let mut source = current_source(&table);
        source.sql =
            self.texts_after(&[&sql], &[&table.name])?.and_then(|mut texts| texts.pop()).filter(|_| !is_generated);
        add_types(&mut source, &table, &added);
        self.set_source(source)
    }

    fn parse_column(&self, table: &Table, definition: &str) -> Result<(ColumnSpec, Constraints), SqlError> {
        match *self.parse_declaration(&format!("CREATE TABLE t ({definition})"), table.kind())? {
            Declared::Table(mut new) if new.columns.len() == 1 => {
                new.columns[0].unique |= !new.constraints.keys.is_empty();
                Ok((new.columns.remove(0), new.constraints))
            }
            _ => Err(bad("near \",\": syntax error").into()),
        }
    }

    /// Replaces the default and the constraints of a column by one write.
    fn change_constraints(
        &mut self,
        table: &Table,
        place: usize,
        old: &Constraints,
        (spec, new): (&ColumnSpec, &Constraints),
    ) -> Result<(), SqlError> {
        let (column, mut changes) = (&table.columns[place], Vec::new());
        for (_, check) in &old.checks {
            let expression = convert_constants(check.bind(table)?, table, &self.env);
            changes.extend(
                table
                    .checks()
                    .find(|check| check.expression == expression)
                    .map(|check| Constraint::Drop(check.name.clone())),
            );
        }
        for old in &old.foreign_keys {
            let keys = table.foreign_keys().filter(|key| key.columns == [column.id] && alike(&key.table, &old.table));
            let same = keys.min_by_key(|key| (key.on_delete, key.on_update) != (old.on_delete, old.on_update));
            changes.extend(same.map(|key| Constraint::Drop(key.name.clone())));
        }
        if default_of(spec) != default_of(&table.spec(place)) {
            changes.push(Constraint::SetDefault(column.name.clone(), default_of(spec)));
        }
        let not_null = spec.not_null
            || table.auto_column() == Some(place)
            || column.not_null && table.primary_key().is_some_and(|key| key.columns.contains(&column.id));
        // If rows are checked later and one fails, only what was added is taken back.
        self.is_single_statement &= changes.is_empty() && not_null >= column.not_null;
        changes.push(Constraint::SetNotNull(column.name.clone(), not_null));
        let added = self.checks_and_keys(table, new)?;
        self.alter(&table.name, changes.into_iter().map(Alteration::Constrain).chain(added).collect())
    }

    /// Makes the row id an ordinary column if a statement renames it.
    pub(super) fn demote_row_id(&mut self, declared: &Declared) -> Result<(), SqlError> {
        let Declared::Alter { table, change: Some(Alteration::Rename { from, .. }), .. } = declared else {
            return Ok(());
        };
        let table = self.altered(table)?;
        if table.is_exact() || Some(column_of(&table, from)?) != table.id_column() {
            return Ok(());
        }
        let sql = recreating_sql(&table);
        let tokens = Tokens::new(&sql, &self.env.budget)?;
        let Some(column) = ColumnText::all(&tokens).into_iter().find(|text| alike(&text.name(), from)) else {
            return Ok(());
        };
        let (head, rest) = sql.split_at(tokens.bytes(column.range.end - 1).end);
        self.rebuild(&table, &format!("{head} CONSTRAINT \"{}\" NULL{rest}", crate::catalog::NOT_ROW_ID), &sql)
    }

    /// Replaces a table by one with this text, and with the same rows, indexes and triggers. The catalog shows `source`.
    fn rebuild(&mut self, old: &Arc<Table>, sql: &str, source: &str) -> Result<(), SqlError> {
        let (view, name) = (self.draft.view(), &old.name);
        if view.distribution(name).is_hashed() || old.is_temporary() {
            let what = format!("table \"{name}\" cannot be rebuilt: it is temporary or hashed");
            return Err(refused(what, "use: ddb table alter TABLE type COLUMN:TYPE").into());
        }
        old.check_settled().map_err(Failure::from)?;
        self.env.reads.iter().for_each(|reads| reads.add_whole(old));
        self.step(name, Write::DropTable { name: name.clone() })?;
        let kind = old.kind();
        self.settings.table_kind = kind;
        self.is_single_statement = false;
        let indexes = separate_indexes(old)
            .map(|index| index_sql(old, index, old.declared_index_name(index).unwrap_or(&index.name)));
        self.declare_with_source(&*self.parse_declaration(sql, kind)?, &Original { text: source.into(), kind })?;
        for text in indexes {
            self.declare_with_source(&*self.parse_declaration(&text, kind)?, &Original { text: text.into(), kind })?;
        }
        self.alter(
            name,
            old.ttl.map(|id| Alteration::Ttl { column: Some(old.column_name(id).into()) }).into_iter().collect(),
        )?;
        let new = self.altered(name)?;
        self.write_each(&new, view.scan(old, None), |_, row| {
            let ((key, row), mut id, mut cells) = (row?, None, Vec::new());
            for (place, ((from, to), value)) in old.columns.iter().zip(&new.columns).zip(row.values).enumerate() {
                match () {
                    () if new.is_id_column(&to.name) => id = row_id(&new, value),
                    () if from.kind == to.kind => cells.push((to.name.clone(), ddb_model::Cell::Exact(value))),
                    () => {
                        let mut value = value::as_read(from.kind, &value);
                        convert_value::read_vector(&new, place, &mut value)?;
                        cells.push((to.name.clone(), convert_value::constant(to.kind, value)));
                    }
                }
            }
            Ok(put(&new, id.unwrap_or_else(|| key.text(old)), cells, PutMode::Insert))
        })?;
        old.has_triggers().then(|| self.set_triggers(name, old.triggers().cloned().collect())).transpose()?;
        let (name, last) = (sql_literal(&Value::Text(name.clone())), ClusterCatalog::sequence(&view, old)?);
        if last > 0 || old.has_sequence_row() {
            self.raise_ids_to(&format!("SELECT {name}, {last}"))?;
        }
        Ok(())
    }
}
