//! UPDATE and DELETE: SQLite computes the rows and their new values, and the draft changes them.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use sqlite3_parser::dialect::TokenType::{TK_SELECT, TK_VALUES};

use super::new_values::{Layout, Rows, Targets, ValueQuery, drain, given_id, places};
use super::returning::has_rows;
use super::row_order::{in_key_order, integer_key, key_column};
use super::set_subqueries::has_random;
use super::validate::{Verdict, misused_aggregate};
use crate::catalog::place;
use crate::ddl::check_settable;
use crate::errors::{SqlError, bad};
use crate::parse::{Delete, Dml, Joins, OnClash, Update};
use crate::query::{Query, Session};
use crate::text::{Tokens, lex, quoted};
use crate::transaction::{Executor, by_id, id_of, target};
use crate::values::value::text_of;
use crate::values::{DELETED_ID, convert_value};
use ddb_model::{
    Action, Cell, ColumnType, Failure, Ids, Precondition, PutMode, RowKey, ScriptStep, SqlColumn, SqlResult, Table,
    TableRight, Value, Write,
};
use ddb_store::View;

/// The columns of RETURNING, and for each row its id and its values in these columns.
pub(super) type Deleted = (Vec<SqlColumn>, DeletedRows);
type DeletedRows = Vec<(String, Vec<Value>)>;

/// The update of one row.
pub(crate) struct RowUpdate {
    pub(crate) row_id: String,
    /// `None` if the id is not among the columns that it sets.
    pub(crate) new_id: Option<String>,
    pub(crate) cells: Vec<(String, Cell)>,
}

impl Executor<'_> {
    pub(crate) fn update(&mut self, own: &Update) -> Result<SqlResult, SqlError> {
        let table = self.table(TableRight::Write, &own.dml.table)?;
        self.env.set_exact(table.is_exact());
        let shared = self.share_in_update(&table, own)?;
        let shared = shared.as_ref().unwrap_or(own);
        // Before the first change, only random tables differ from their computed rows.
        self.update_table(table, if has_random(&own.dml.with) { shared } else { own }, &shared.dml)
    }

    fn update_table(&mut self, table: Arc<Table>, own: &Update, for_returning: &Dml) -> Result<SqlResult, SqlError> {
        let session = self.session.clone();
        let is_valid = self.check_update(&table, own)?;
        let mut source = self.planned_values(&session, &self.plan(&own.dml, &table).values, || {
            self.update_query(&session, &table, (own, &own.set.values), &own.selection.text)
        })?;
        let mut returning = self.returning(&session, for_returning, &table, is_valid)?;
        let (rows, memory) = self.updated_rows(&table, own, &mut source)?;
        let has_several = rows.len() > 1;
        let mut rows: Vec<_> = rows.into_iter().filter_map(|values| Some((text_of(&values[0])?, values))).collect();
        let replaces = matches!(self.on_clash(&table), OnClash::Replace | OnClash::AsDeclared);
        let reaches_later_rows = has_several && has_actions(&table, replaces) && self.draft.is_referenced(&table)?;
        let before = (reaches_later_rows || self.may_fire(&table)?).then(|| self.draft.view());
        let (subqueries, later) = if has_several {
            self.later_values(&table, own, before.is_some() || replaces)?
        } else {
            Default::default()
        };
        let is_plain = self.on_clash(&table) == OnClash::Refuse && before.is_none() && !subqueries.is_row_by_row;
        // A plain one may follow an index: if it succeeds, the result is the same in any order.
        if has_several && (!is_plain || table.is_exact() || key_column(&table).is_some()) {
            rows = in_key_order(&self.draft.view(), &table, &own.selection, rows)?;
        }
        if subqueries.is_row_by_row {
            self.sort_as_scanned(&table, own, &source.targets, &mut rows)?;
        }
        if is_plain && !returning.is_row_by_row {
            let mut ids = Vec::new();
            self.write_each(&table, drain(rows, memory), |run, (id, values)| {
                let (id, write) = run.changing(&table, id, &source.targets, values)?;
                ids.push(id);
                Ok(write)
            })?;
            ids.iter().try_for_each(|id| returning.add(self, &table, id))?;
            return Ok(returning.take());
        }
        let original = (replaces && has_several && key_column(&table).is_some()).then(|| self.draft.view());
        let (mut replaced, mut ids_by_key, mut one_row) = (HashSet::new(), HashMap::new(), None);
        for (mut id, mut values) in drain(rows, memory) {
            // An earlier row may have taken its place, and is then changed again.
            let is_replaced = replaced.contains(&id);
            if let Some(original) = original.as_ref().filter(|_| is_replaced)
                && let Some(successor) = ids_by_key.remove(&integer_key(original, &table, &id)?)
            {
                id = successor;
                values[0] = table.ids().value(&id);
            }
            let key = RowKey::new(&table, &id).map_err(Failure::from)?;
            let row = |view: &View| view.row(&table, &key).map(|row| row.map(|row| row.values));
            let is_changed = match &before {
                Some(before) => self.draft.has_changed(&table, &key) && row(before)? != row(&self.draft.view())?,
                None => false,
            };
            let values = if is_changed || is_replaced || subqueries.is_row_by_row {
                subqueries.check_repeatable()?;
                let set = later.as_deref().unwrap_or(&own.set.values);
                self.again((&session, &mut one_row), &table, (own, set), &id, values)?
            } else {
                Some(values)
            };
            let Some(values) = values else { continue };
            let change = self.row_update(&table, id, &source.targets, values)?;
            let Some((id, others)) = self.update_row(&table, change, self.firing.on_clash)? else { continue };
            replaced.extend(others);
            if original.is_some() {
                ids_by_key.insert(integer_key(&self.draft.view(), &table, &id)?, id.clone());
            }
            returning.add(self, &table, &id)?;
            self.fire_after()?;
        }
        Ok(returning.take())
    }

    /// The ids and new values of the rows that an UPDATE changes.
    fn updated_rows(&mut self, table: &Table, own: &Update, source: &mut ValueQuery<'_>) -> Result<Rows, SqlError> {
        let mut found = self.compute(table, source, &[])?;
        if !found.0.is_empty() {
            Self::check_contentless(table, Some(&own.set.columns))?;
        }
        self.add_unindexed_rows(table, own, source, &mut found)?;
        Ok(found)
    }

    /// Refuses an invalid UPDATE; returns whether SQLite has accepted it.
    pub(super) fn check_update(&self, table: &Arc<Table>, own: &Update) -> Result<bool, SqlError> {
        let is_valid = self.validate(&own.dml, table)?.into_result()?;
        let select = |results: &str, selection: &str| {
            self.joined_query(&self.session, &target(table, &own.dml.alias), own, results, selection)
        };
        if is_valid && own.from.is_none() || !has_rows(&mut select(&own.set.values, " WHERE 0")?)? {
            return Ok(is_valid);
        }
        if own.from.is_none() {
            return Err(misused_aggregate());
        }
        // With FROM, SQLite accepts an aggregate and changes one row. That is right if no other one matches.
        let ids = select(&format!("DISTINCT {}.{}", own.dml.alias, id_of(table)), &own.selection.text)?;
        check_single_row(ids).map(|()| is_valid)
    }

    /// The new values of a row that the same statement has changed: as in SQLite, from its current ones. `None` if it
    /// is gone.
    fn again<'s>(
        &self,
        (session, query): (&'s Session, &mut Option<ValueQuery<'s>>),
        table: &Table,
        (own, set): (&Update, &str),
        id: &str,
        values: Vec<Value>,
    ) -> Result<Option<Vec<Value>>, SqlError> {
        let key = RowKey::new(table, id).map_err(Failure::from)?;
        let exists = self.draft.view().row(table, &key)?.is_some();
        if !exists || own.from.is_some() {
            return Ok(exists.then_some(values));
        }
        let source = query
            .take()
            .map_or_else(|| self.update_query(session, table, (own, set), &by_id(table, &own.dml.alias)), Ok)?;
        Ok(self.compute(table, query.insert(source), &[(ColumnType::Text, &values[0])])?.0.pop())
    }

    /// The SELECT for the ids and new values of the rows that `selection` finds.
    pub(super) fn update_query<'s>(
        &self,
        session: &'s Session,
        table: &Table,
        (own, values): (&Update, &str),
        selection: &str,
    ) -> Result<ValueQuery<'s>, SqlError> {
        self.update_query_on(session, table, &target(table, &own.dml.alias), (own, values), selection)
    }

    /// As `update_query`, with `target` for the table in its FROM.
    pub(super) fn update_query_on<'s>(
        &self,
        session: &'s Session,
        table: &Table,
        target: &str,
        (own, values): (&Update, &str),
        selection: &str,
    ) -> Result<ValueQuery<'s>, SqlError> {
        let Update { dml, set, .. } = own;
        let targets = Targets::new((1..).zip(check_settable(table, "UPDATE", places(table, &set.columns)?)?));
        let results = format!("{}.{}, {}", dml.alias, id_of(table), values);
        let query = self.joined_query(session, target, own, &results, selection)?;
        Ok(ValueQuery { query, layout: Layout::Keyed, widths: [&[1], &set.widths[..]].concat(), targets })
    }

    /// A SELECT from the table of an UPDATE and those of its FROM.
    fn joined_query<'s>(
        &self,
        session: &'s Session,
        target: &str,
        own: &Update,
        results: &str,
        selection: &str,
    ) -> Result<Query<'s>, SqlError> {
        let with = &own.dml.with;
        let prepare = |from: String| self.prepare(session, &format!("{with} SELECT {results} FROM {from}{selection}"));
        match &own.from {
            None => prepare(target.into()),
            Some((from, Joins::None)) => prepare(format!("{target}, {from}")),
            // The joins bind first. But within parentheses they lose their hidden columns, and cannot see the target.
            Some((from, joins)) => prepare(format!("{target}, ({from})")).or_else(|_| {
                prepare(if *joins == Joins::Explicit {
                    format!("{target}, {from}")
                } else {
                    format!("{from}, {target}")
                })
            }),
        }
    }

    /// The write that gives a row new values, and the row's id after it.
    pub(super) fn changing(
        &self,
        table: &Arc<Table>,
        row_id: String,
        targets: &Targets,
        values: Vec<Value>,
    ) -> Result<(String, Write), SqlError> {
        self.update_write(table, self.row_update(table, row_id, targets, values)?)
    }

    pub(super) fn row_update(
        &self,
        table: &Table,
        row_id: String,
        targets: &Targets,
        mut values: Vec<Value>,
    ) -> Result<RowUpdate, SqlError> {
        self.restore_documents(table, &row_id, targets, &mut values)?;
        let new_id = targets.id.map(|_| given_id(table, targets, &values).ok_or_else(|| no_id(table))).transpose()?;
        Ok(RowUpdate { row_id, new_id, cells: self.cells(table, targets, values) })
    }

    pub(crate) fn update_write(
        &self,
        table: &Table,
        RowUpdate { row_id, new_id, cells }: RowUpdate,
    ) -> Result<(String, Write), SqlError> {
        self.note(table, &row_id, true);
        let Some(new_id) = new_id.filter(|new| *new != row_id) else {
            return Ok((row_id.clone(), put(table, row_id, cells, PutMode::Update)));
        };
        let key = RowKey::new(table, &row_id).map_err(Failure::from)?;
        let row = self.draft.view().row(table, &key)?;
        let mut values = row.map(|row| row.values).unwrap_or_else(|| table.defaults());
        if let Some(column) = table.id_column() {
            values[column] = table.ids().value(&new_id);
        }
        table.fill(&table.ids().value(&new_id), cells, &mut values).map_err(Failure::from)?;
        let named = table.columns.iter().zip(values).filter(|(column, _)| !table.is_id_column(&column.name));
        let cells = named.map(|(column, value)| (column.name.clone(), Cell::Exact(value))).collect();
        Ok((new_id.clone(), Write::Step(ScriptStep::MoveRow { table: table.name.clone(), row_id, new_id, cells })))
    }

    pub(crate) fn delete(&mut self, own: &Delete) -> Result<SqlResult, SqlError> {
        let table = self.table(TableRight::Write, &own.dml.table)?;
        self.env.set_exact(table.is_exact());
        let (columns, mut rows) = match self.all_rows(&table, own)? {
            Some(ids) => (Vec::new(), ids.into_iter().map(|id| (id, Vec::new())).collect()),
            None => self.selected_rows(&table, own)?,
        };
        rows.retain(|(row_id, _)| !self.lacks_document(&table, row_id));
        if !rows.is_empty() {
            Self::check_contentless(&table, None)?;
        }
        rows.iter().for_each(|(row_id, _)| self.note(&table, row_id, true));
        if table.foreign_keys().next().is_some() && self.draft.is_referenced(&table)? || self.may_fire(&table)? {
            rows = in_key_order(&self.draft.view(), &table, &own.selection, rows)?;
            rows = self.delete_remaining(&table, &own.dml, rows)?;
        } else {
            self.write_each(&table, &rows, |_, (row_id, _)| Ok(delete(&table, row_id)))?;
        }
        let changed = Some(rows.len() as u64);
        let rows = if columns.is_empty() { Vec::new() } else { rows.into_iter().map(|(_, row)| row).collect() };
        Ok(SqlResult { columns, rows, changed })
    }

    /// The rows that SQLite finds for a DELETE.
    fn selected_rows(&mut self, table: &Arc<Table>, own: &Delete) -> Result<Deleted, SqlError> {
        self.check_delete(table, own)?;
        let session = self.session.clone();
        let query = self.planned_query(&session, &self.plan(&own.dml, table).deleted, || {
            self.delete_query(&session, table, &own.dml, &own.selection.text)
        })?;
        self.deleted_rows(query)
    }

    /// Deletes rows, except those that the actions of earlier ones have deleted; returns them.
    fn delete_remaining(&mut self, table: &Arc<Table>, dml: &Dml, rows: DeletedRows) -> Result<DeletedRows, SqlError> {
        let session = self.session.clone();
        // The triggers of one row may change a later one.
        let may_change = table.has_triggers() && rows.len() > 1;
        let query = if may_change { self.returning_query(&session, dml, table)? } else { None };
        let mut returning = query.map(|query| (query, self.draft.view()));
        let mut deleted = Vec::with_capacity(rows.len());
        for mut row in rows {
            if let Some((query, before)) = &mut returning {
                let key = RowKey::new(table, &row.0).map_err(Failure::from)?;
                let values = |view: &View| view.row(table, &key).map(|row| row.map(|row| row.values));
                if values(before)? != values(&self.draft.view())? {
                    row.1 = self
                        .answer(query, &[(ColumnType::Text, &table.ids().value(&row.0))])?
                        .pop()
                        .unwrap_or_default();
                }
            }
            if self.delete_row(table, &row.0, delete(table, &row.0))? {
                deleted.push(row);
            }
        }
        Ok(deleted)
    }

    /// Refuses an invalid DELETE; returns whether its RETURNING aggregates, which it may for one row that its id names.
    pub(super) fn check_delete(&self, table: &Arc<Table>, own: &Delete) -> Result<bool, SqlError> {
        let verdict = self.validate(&own.dml, table)?;
        // SQLite overlooks an aggregate of the deleted rows in a subquery.
        let has_subquery = |text: &str| lex(text).any(|(_, kind)| matches!(kind, Ok(TK_SELECT | TK_VALUES)));
        if matches!(verdict, Verdict::Valid) && !own.dml.returning.as_deref().is_some_and(has_subquery) {
            return Ok(false);
        }
        // Alone, the condition cannot refer to a name that RETURNING gives.
        let (with, from) = (&own.dml.with, target(table, &own.dml.alias));
        let rows = self.prepare(&self.session, &format!("{with} SELECT 1 FROM {from}{}", own.selection.text))?;
        let mut returning = self.returning_query(&self.session, &own.dml, table)?;
        if returning.as_mut().map(has_rows).transpose()? != Some(true) {
            return verdict.into_result().map(|_| false);
        }
        if !own.selection.is_by_id {
            return Err(misused_aggregate());
        }
        check_single_row(rows).map(|()| true)
    }

    /// Refuses a text in double quotes that `delete_query` would take for this name of a result.
    fn check_not_quoted_text(&self, query: &str, name: &str) -> Result<(), SqlError> {
        let tokens = Tokens::new(query, &self.env.budget)?;
        let strict = tokens.with_backticks(|at| tokens.is_any(at, &[name]));
        self.session.check_cancelled()?;
        if strict == query || self.session.prepare(&strict).is_ok() {
            return Ok(());
        }
        Err(bad(&format!("\"{name}\" is both a text and a name in RETURNING")).hint("put text in single quotes").into())
    }

    /// The SELECT for the rows that a DELETE removes: their ids, and their values for RETURNING.
    pub(super) fn delete_query<'s>(
        &self,
        session: &'s Session,
        table: &Table,
        dml: &Dml,
        selection: &str,
    ) -> Result<Query<'s>, SqlError> {
        let (Dml { with, alias, .. }, id) = (dml, id_of(table));
        let returning = dml.returning.as_ref().map(|columns| format!(", {columns}")).unwrap_or_default();
        let from = format!("FROM {}{selection}", target(table, alias));
        // In RETURNING, SQLite knows the table by its own name, PostgreSQL by its alias.
        let query = self
            .prepare(session, &format!("{with} SELECT {alias}.{id} AS {DELETED_ID}{returning} {from}"))
            .or_else(|error| {
                let (named, ids) = (target(table, &quoted(&table.name)), format!("SELECT {alias}.{id} {from}"));
                let text = format!("{with} SELECT {id} AS {DELETED_ID}{returning} FROM {named} WHERE {id} IN ({ids})");
                self.prepare(session, &format!("{with} {ids}"))
                    .and_then(|_| self.prepare(session, &text))
                    .or(Err(error))
            })?;
        for name in query.columns.iter().skip(1).map(|column| &column.name) {
            if selection.contains('"') && place(table, name).is_err() {
                self.check_not_quoted_text(&format!("{with} SELECT 1 {from}"), name)?;
            }
        }
        Ok(query)
    }

    /// The rows of a `delete_query`.
    pub(super) fn deleted_rows(&mut self, mut query: Query<'_>) -> Result<Deleted, SqlError> {
        self.check_relative_bound(&query)?;
        let rows = self.answer_rows(&mut query, &[], true)?;
        if !rows.is_empty() || query.prepared.findings.mixes_bytes {
            self.check_comparisons(&mut query, Layout::Keyed, &[])?;
        }
        let columns = query.columns[1..].to_vec();
        let rows = rows.into_iter().filter_map(|mut row| Some((text_of(&row.remove(0))?, row)));
        Ok((columns, rows.collect()))
    }
}

/// Whether the table has a foreign key whose action an UPDATE may run.
fn has_actions(table: &Table, replaces: bool) -> bool {
    let acts = |action: Action| !matches!(action, Action::NoAction | Action::Restrict);
    table.foreign_keys().any(|key| acts(key.on_update) || replaces && acts(key.on_delete))
}

/// Refuses an aggregate over the rows of this query if there are several.
fn check_single_row(mut rows: Query<'_>) -> Result<(), SqlError> {
    let mut is_second = false;
    rows.for_each(|_, _| if std::mem::replace(&mut is_second, true) { Err(misused_aggregate()) } else { Ok(()) })
}

fn no_id(table: &Table) -> Failure {
    if table.is_exact() { super::new_values::not_a_rowid(table, &Value::Null) } else { bad("a row id cannot be null") }
}

pub(crate) fn put(table: &Table, row_id: String, cells: Vec<(String, Cell)>, mode: PutMode) -> Write {
    Write::Put { table: table.name.clone(), row_id, cells, mode, when: Precondition::Always }
}

pub(crate) fn delete(table: &Table, row_id: &str) -> Write {
    Write::Delete { table: table.name.clone(), row_id: row_id.into(), when: Precondition::Always }
}

/// A row id as text; `None` for null.
pub(crate) fn row_id(table: &Table, value: Value) -> Option<String> {
    let kind = if table.ids() == Ids::Int { ColumnType::Int } else { ColumnType::Text };
    match convert_value::constant(kind, value) {
        Cell::Exact(value) | Cell::Increment(value) => text_of(&value),
        Cell::Text(text) => Some(text),
        Cell::Default(default) => text_of(&default.value),
    }
}
