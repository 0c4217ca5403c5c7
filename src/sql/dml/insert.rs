//! INSERT: SQLite computes the rows, and the draft inserts them or reports the row that conflicts.

use std::sync::Arc;

use super::excluded::with_subtypes;
use super::new_values::{Layout, Rows, Targets, ValueQuery, drain, given_id, places};
use super::returning::Returning;
use super::update_delete::{delete, put};
use super::upsert::Upserts;
use super::validate::Verdict;
use crate::ddl::check_settable;
use crate::errors::{SqlError, bad};
use crate::parse::{Insert, OnClash};
use crate::plan::VtabColumn;
use crate::text::{Timing, alike};
use crate::transaction::Executor;
use crate::values::convert_value;
use crate::values::value::text_of;
use ddb_model::{
    Cell, Column, ColumnDefault, ColumnType, Failure, Ids, PutMode, Reason, Refusal, RowKey, ScriptStep, SqlResult,
    Table, TableRight, TriggerEvent, Value, Write,
};

impl Executor<'_> {
    pub(crate) fn insert(&mut self, own: &Insert) -> Result<SqlResult, SqlError> {
        if own.dml.is_numbering() {
            return self.raise_ids(own);
        }
        let table = self.table(TableRight::Insert, &own.dml.table)?;
        self.env.set_exact(table.is_exact());
        let shared = self.share_in_insert(&table, own);
        let result = shared.and_then(|shared| self.insert_into(table.clone(), shared.as_ref().unwrap_or(own)));
        let result = result.map_err(|error| match error {
            SqlError::Refused(failure) if !self.draft.view().may_see(&table.name) => {
                failure.without_column_names().into()
            }
            error => error,
        })?;
        // Otherwise it has used an id, which lists it anyway.
        if result.changed == Some(0) || self.last.rowid() <= Some(0) {
            self.list_sequence(&table, true)?;
        }
        Ok(result)
    }

    fn insert_into(&mut self, table: Arc<Table>, own: &Insert) -> Result<SqlResult, SqlError> {
        let session = self.session.clone();
        if table.full_text().is_some() {
            if !own.upserts.is_empty() {
                return Err(bad(&format!("UPSERT not implemented for virtual table \"{}\"", table.name)).into());
            } else if let (Some(names), Some(rows)) = (&own.columns, &own.rows)
                && names.iter().any(|name| alike(name, &table.name) || alike(name, "rank"))
            {
                return self.insert_commands(&table, own, names, rows);
            }
        }
        let mut upserts = Upserts::new(self, &session, &table, own)?;
        let is_valid = match self.validate(&own.dml, &table)? {
            Verdict::Valid => true,
            verdict => upserts.check_updates(self).and_then(|()| verdict.into_result())?,
        };
        upserts.check_relative_bounds(self)?;
        upserts.check_aggregates(self)?;
        let mut returning = self.returning(&session, &own.dml, &table, is_valid)?;
        let (mut targets, (mut rows, memory)) = self.new_rows(&table, own, upserts.subtyped())?;
        upserts.has_several_rows = rows.len() > 1;
        self.generate_values(&table, &mut targets, &mut rows)?;
        if !table.has_triggers() {
            self.insert_rows(&table, &targets, (rows, memory), &mut upserts, &mut returning)?;
            return Ok(returning.take());
        }
        for row in drain(rows, memory) {
            let is_ignored = self.has_trigger(&table, TriggerEvent::Insert, Timing::Before)?
                && !self.before_insert(
                    &table,
                    given_id(&table, &targets, &row),
                    self.cells(&table, &targets, row.clone()),
                )?;
            if !is_ignored {
                self.insert_rows(&table, &targets, (vec![row], self.env.budget.empty()), &mut upserts, &mut returning)?;
            }
        }
        Ok(returning.take())
    }

    /// An INSERT into the hidden columns of an FTS5 table. A row is a command unless its value for the table's name is null.
    fn insert_commands(
        &mut self,
        table: &Arc<Table>,
        own: &Insert,
        names: &[String],
        rows: &str,
    ) -> Result<SqlResult, SqlError> {
        let session = self.session.clone();
        let [command, rank] = [&table.name, "rank"].map(|hidden| names.iter().position(|name| alike(name, hidden)));
        let stored = (0..names.len()).rev().filter(|at| ![command, rank].contains(&Some(*at)));
        let places: Vec<_> = stored
            .map(|at| crate::catalog::place(table, &names[at]).map(|place| (at, place)))
            .collect::<Result<_, _>>()?;
        let query = self.prepare(&session, rows)?;
        if query.columns.len() != names.len() {
            return Err(bad(&format!("{} values for {} columns", query.columns.len(), names.len())).into());
        }
        let mut source = ValueQuery {
            query,
            layout: Layout::Plain,
            widths: vec![1; names.len()],
            targets: Targets::new(places.into_iter()),
        };
        let ((rows, memory), targets) = (self.collect(&mut source, &[])?, &source.targets);
        let (mut upserts, mut returning) =
            (Upserts::new(self, &session, table, own)?, self.returning(&session, &own.dml, table, false)?);
        let changed = Some(rows.len() as u64);
        for mut row in drain(rows, memory) {
            let value = |at: Option<usize>| at.map_or(&Value::Null, |at| &row[at]);
            if let Some(command) = text_of(value(command)) {
                self.run_full_text_command(table, &command, value(targets.id), value(rank))?;
            } else {
                self.apply_affinities(table, targets, std::slice::from_mut(&mut row))?;
                self.insert_rows(table, targets, (vec![row], self.env.budget.empty()), &mut upserts, &mut returning)?;
            }
        }
        Ok(SqlResult { changed, ..returning.take() })
    }

    /// Numbers and inserts rows. With triggers there is only one.
    fn insert_rows(
        &mut self,
        table: &Arc<Table>,
        targets: &Targets,
        (mut rows, memory): Rows,
        upserts: &mut Upserts<'_>,
        returning: &mut Returning<'_>,
    ) -> Result<(), SqlError> {
        if let Some(index) = table.auto_column().and_then(|place| targets.index_of(place)) {
            self.number_rows(table, rows.iter_mut().map(|row| &mut row[index]))?;
        }
        let is_plain = self.on_clash(table) == OnClash::Refuse && upserts.is_empty() && !returning.is_row_by_row;
        // In an exact table, a row that is not inserted takes no number. A document without a rowid is always inserted.
        let numbered =
            if is_plain || !table.is_exact() || table.external_content().is_some() { &rows[..] } else { &[] };
        let ids = self.with_ids(table, numbered.iter().map(|row| given_id(table, targets, row)).collect())?;
        if is_plain {
            self.write_new_rows(table, targets, &ids, (rows, memory))?;
            ids.last().into_iter().try_for_each(|id| self.inserted(table, id))?;
            ids.iter().try_for_each(|id| returning.add(self, table, id))?;
            return self.fire_after();
        }
        let mut ids = ids.into_iter();
        // A row that is written twice is returned twice, each time in its state at that point.
        for values in drain(rows, memory) {
            let id = match ids.next() {
                Some(id) => id,
                None => self.with_ids(table, vec![given_id(table, targets, &values)])?.remove(0),
            };
            let json = targets.json_columns(&values);
            let cells = self.cells(table, targets, values);
            let written = if upserts.is_empty() {
                let write = put(table, id.clone(), cells, PutMode::Insert);
                let written = self.push(table, write, self.on_clash(table))?.map(|_| id);
                written.iter().try_for_each(|id| self.inserted(table, id)).map(|()| written)?
            } else {
                upserts.write(self, id, cells, &json)?
            };
            written.iter().try_for_each(|id| returning.add(self, table, id))?;
            self.fire_after()?;
        }
        Ok(())
    }

    /// The rows of an INSERT, and their columns. The values for the `subtyped` columns come with their subtypes.
    fn new_rows(&self, table: &Arc<Table>, own: &Insert, subtyped: &[usize]) -> Result<(Targets, Rows), SqlError> {
        let Some(text) = &own.rows else {
            insert_places(table, own)?;
            return Ok((Targets::new(std::iter::empty()), (vec![Vec::new()], self.env.budget.empty())));
        };
        // Other kinds of table convert a value by the type of its expression.
        if let Some(width) = own.listed_width.filter(|_| table.is_exact())
            && let places = insert_places(table, own)?
            && width == places.len()
            && let Some((mut rows, memory)) = self.listed_rows(text, width)?
        {
            let targets = insert_targets(table, places);
            self.apply_affinities(table, &targets, &mut rows)?;
            return Ok((targets, (rows, memory)));
        }
        let prepare = || self.rows_query(table, (own, text), subtyped);
        let mut source = self.planned_values(&self.session, &self.plan(&own.dml, table).values, prepare)?;
        let rows = self.compute(table, &mut source, &[])?;
        Ok((source.targets, rows))
    }

    /// The query for the rows of an INSERT, which has this text.
    fn rows_query(
        &self,
        table: &Table,
        (own, text): (&Insert, &str),
        subtyped: &[usize],
    ) -> Result<ValueQuery<'_>, SqlError> {
        let mut places = insert_places(table, own)?;
        let mut query = self.prepare(&self.session, text)?;
        let given = query.columns.len();
        if own.columns.is_none() && table.id_column().is_none() && !table.is_exact() && given + 1 == places.len() {
            // The values do not include the row id, which is not a declared column.
            places.retain(Option::is_some);
        }
        if given != places.len() {
            let said = format!("table \"{}\" takes {} values here, and {given} were given", table.name, places.len());
            return Err(bad(&said).into());
        }
        let mut targets = insert_targets(table, places);
        let (columns, indexes): (Vec<usize>, Vec<usize>) =
            subtyped.iter().filter_map(|place| Some((*place, targets.index_of(*place)?))).unzip();
        if let Some(text) = with_subtypes(&self.draft.view(), table, own, &indexes, given, &self.env.budget)?
            // The further results may exceed a limit of SQLite.
            && let Some(extended) = self.unless_refused(self.prepare(&self.session, &text))?
        {
            query = extended;
            targets.subtypes = columns.into_iter().zip(given..).collect();
        }
        debug_assert_eq!(query.columns.len(), given + targets.subtypes.len());
        let widths = vec![1; query.columns.len()];
        Ok(ValueQuery { query, layout: Layout::Plain, widths, targets })
    }

    /// Writes a row. On a conflict it is skipped, or replaces the other rows. Returns the ids of those, or `None` if it
    /// was not written.
    pub(crate) fn push(
        &mut self,
        table: &Arc<Table>,
        mut write: Write,
        on_clash: OnClash,
    ) -> Result<Option<Vec<String>>, SqlError> {
        let mut replaced = Vec::new();
        loop {
            let Some((refusal, refused)) = self.try_write(table, write)? else { return Ok(Some(replaced)) };
            write = refused;
            self.check_same_texts(table, &write, &refusal)?;
            let null = match refusal.reason() {
                Reason::NullValue { table: own, column } if *own == table.name => table.column(column).ok(),
                _ => None,
            };
            let clash = self.clash(table, &refusal)?;
            let is_declared = on_clash == OnClash::AsDeclared && clash.is_some();
            let on_clash = if is_declared { self.declared_resolution(table, &write)? } else { on_clash };
            match (on_clash, clash, null) {
                (OnClash::Ignore, _, Some(_)) => return Ok(None),
                (OnClash::Ignore, ..) if matches!(refusal.reason(), Reason::CheckFailed { table: own, .. } if *own == table.name) =>
                {
                    return Ok(None);
                }
                (OnClash::Ignore, Some((_, other)), _) => {
                    self.note(table, &other, false);
                    return Ok(None);
                }
                (OnClash::Replace, Some((_, other)), _) => {
                    if !matches!(&write, Write::Put { row_id, .. } if *row_id == other) {
                        // It is only deleted because of its values.
                        self.note(table, &other, false);
                    }
                    self.note(table, &other, true);
                    // As in SQLite, the old row is deleted for its children.
                    let is_referenced = self.draft.is_referenced(table)?;
                    match &mut write {
                        Write::Put { row_id, mode, .. } if *row_id == other && !is_referenced => {
                            *mode = PutMode::Replace
                        }
                        _ => self.write_all(table, vec![delete(table, &other)]).and_then(|()| self.run_actions())?,
                    }
                    replaced.push(other);
                }
                (OnClash::Replace, _, Some(place)) if self.set_default(table, place, &mut write) => {}
                _ => return Err(self.refused(&refusal)),
            }
        }
    }

    /// Refuses to resolve a conflict between texts such as `'1.1'` and `'1.10'`, which only the index of an untyped column takes
    /// for the same.
    pub(super) fn check_same_texts(
        &self,
        table: &Arc<Table>,
        write: &Write,
        refusal: &Refusal,
    ) -> Result<(), SqlError> {
        if !table.columns.iter().any(|column| column.kind == ColumnType::Any) {
            return Ok(());
        }
        let (Write::Put { cells, .. }, Some((columns, other))) = (write, self.clash(table, refusal)?) else {
            return Ok(());
        };
        for (name, cell) in cells.iter().filter(|(name, _)| columns.contains(name)) {
            if let (Ok(place), Cell::Exact(new)) = (table.column(name), cell)
                && table.columns[place].kind == ColumnType::Any
                && let Some(row) = self.draft.view().row(table, &RowKey::new(table, &other).map_err(Failure::from)?)?
                && differ_in_sql(table, &row.values[place], new)
            {
                self.note(table, &other, false);
                return Err(self.refused(refusal));
            }
        }
        Ok(())
    }

    /// Records an inserted row for `last_insert_rowid()`, which is its number if the table has a numbered column.
    pub(crate) fn inserted(&mut self, table: &Arc<Table>, row_id: &str) -> Result<(), SqlError> {
        let id = match table.auto_column() {
            Some(place) => {
                let key = RowKey::new(table, row_id).map_err(Failure::from)?;
                self.draft.view().row(table, &key)?.map_or(Value::Null, |mut row| row.values.swap_remove(place))
            }
            None => table.ids().value(row_id),
        };
        if table.clustered_key().is_none() {
            self.last.inserted(&id);
        }
        self.after_insert(table, row_id)
    }

    /// Replaces a null for the column at `place` by its default. Returns whether there were both.
    pub(super) fn set_default(&self, table: &Table, place: usize, write: &mut Write) -> bool {
        let default = match table.default_of(place) {
            Some(ColumnDefault::Now(form)) => form.value(table.columns[place].kind, self.env.now_ms),
            Some(ColumnDefault::Constant(value)) => Some(value),
            Some(ColumnDefault::Computed(sql)) => {
                let kind = table.columns[place].kind;
                self.compute_default(&sql)
                    .ok()
                    .and_then(|mut value| convert_value::read_vector(table, place, &mut value).ok().map(|()| value))
                    .and_then(|value| convert_value::constant(kind, value).fit(kind).ok())
                    .filter(|value| *value != Value::Null)
            }
            None => None,
        };
        default.is_some_and(|default| replace_null(&table.columns[place], default, write))
    }

    /// The columns that must be unique and the existing row with the same values, if that is why a write was refused.
    pub(super) fn clash(
        &self,
        table: &Arc<Table>,
        refusal: &Refusal,
    ) -> Result<Option<(Vec<String>, String)>, SqlError> {
        Ok(match refusal.reason() {
            Reason::RowExists { table: own, row_id } if *own == table.name => {
                Some((vec![VtabColumn::RowId.name(table).into()], row_id.clone()))
            }
            Reason::NotUnique { table: own, index, other, .. } if *own == table.name => {
                let columns = table
                    .index(index)
                    .map(|place| table.index_columns(&table.indexes[place]).into_iter().map(String::from).collect());
                columns.ok().zip(self.draft.view().locate(table, other)?.ok().flatten().map(|key| key.text(table)))
            }
            _ => None,
        })
    }
}

/// Whether two values with the same entry in an untyped index differ. Scripts may take the shell's `'1'` for 1.
fn differ_in_sql(table: &Table, old: &Value, new: &Value) -> bool {
    match (old, new) {
        (Value::Text(old), Value::Text(new)) => !old.eq_ignore_ascii_case(new),
        (Value::Text(_), _) | (_, Value::Text(_)) => table.has_sqlite_types(),
        _ => false,
    }
}

/// The positions of the columns that an INSERT gives values; `None` stands for the row id.
pub(super) fn insert_places(table: &Table, own: &Insert) -> Result<Vec<Option<usize>>, SqlError> {
    let Some(names) = &own.columns else { return Ok(all_places(table)) };
    Ok(check_settable(table, "INSERT into", places(table, names)?)?)
}

/// Of two values for a column SQLite takes the first, but for an integer row id the last.
pub(super) fn insert_targets(table: &Table, places: Vec<Option<usize>>) -> Targets {
    let last_id = places.iter().rposition(Option::is_none).filter(|_| table.ids() == Ids::Int);
    Targets::new(places.into_iter().enumerate().rev().chain(last_id.map(|index| (index, None))))
}

/// The columns of `SELECT *` that are not generated, in order; `None` stands for the row id.
fn all_places(table: &Table) -> Vec<Option<usize>> {
    let id = table.id_column();
    let own = (id.is_none() && !table.hides_ids()).then_some(None);
    own.into_iter()
        .chain(
            (0..table.columns.len())
                .filter(|place| table.generated(*place).is_none())
                .map(|place| (Some(place) != id).then_some(place)),
        )
        .collect()
}

/// Replaces a null for this column by `default`. Returns whether there was one.
fn replace_null(column: &Column, default: Value, write: &mut Write) -> bool {
    let (Write::Put { cells, .. } | Write::Step(ScriptStep::MoveRow { cells, .. })) = write else { return false };
    let is_null = |(name, cell): &&mut (String, Cell)| {
        *name == column.name && matches!(cell.clone().fit(column.kind), Ok(Value::Null))
    };
    let null = cells.iter_mut().find(is_null);
    null.map(|(_, cell)| *cell = Cell::Exact(default)).is_some()
}
