//! `ON CONFLICT`: finds the row that a new one conflicts with, and computes its change.

use std::borrow::Cow;
use std::collections::HashSet;
use std::sync::{Arc, OnceLock};

use sqlite3_parser::dialect::TokenType::{TK_FROM, TK_SELECT};

use super::excluded::{as_new_values, subtyped_columns};
use super::new_values::{Layout, Targets, ValueQuery, places};
use super::set_subqueries::{Subqueries, has_random};
use super::update_delete::{put, row_id};
use super::validate::misused_aggregate;
use super::write_plan::PlannedValues;
use crate::catalog::place;
use crate::ddl::{check_settable, convert_index};
use crate::errors::{SqlError, refused};
use crate::limits::Budget;
use crate::parse::{Assignments, Dml, Insert, OnClash, UpsertClause};
use crate::plan::VtabColumn;
use crate::query::{Environment, Query, Session};
use crate::text::words::spelled;
use crate::text::{INPUT, Tokens, lex, quoted};
use crate::transaction::{Executor, Input, by_id, id_of, target};
use crate::values::moment::is_relative;
use crate::values::row_value::PACK;
use crate::values::{COLLATE, ROWID_NAMES, value};
use ddb_model::{Cell, ColumnType, Failure, Index, IndexState, IndexTerm, PutMode, RowKey, Table, Value, Write};

/// The `ON CONFLICT` clauses of a running INSERT. Their queries are prepared when a row first needs them.
pub(super) struct Upserts<'s> {
    session: &'s Session,
    table: &'s Arc<Table>,
    insert: &'s Insert,
    /// That of `insert`, until its deferred common tables are computed.
    dml: Cow<'s, Dml>,
    plan: Arc<UpsertPlan>,
    /// For each clause, the search for a conflicting row, and the query for its new values.
    searches: Vec<Option<Query<'s>>>,
    updates: Vec<Option<ValueQuery<'s>>>,
    /// For each `DO UPDATE`, its state from the first conflict on.
    states: Vec<Option<UpdateState>>,
    pub(super) has_several_rows: bool,
}

/// The part of a `WritePlan` for the clauses.
pub(super) struct UpsertPlan {
    /// For each clause, its constraint, and the query for its new values.
    targets: Vec<Target>,
    updates: Vec<OnceLock<PlannedValues>>,
    /// The positions of the columns for whose new values it matters whether they are JSON, in ascending order.
    subtyped: Vec<usize>,
    /// Set once `check_aggregates` has passed.
    has_right_aggregates: OnceLock<()>,
}

impl UpsertPlan {
    fn new(table: &Table, insert: &Insert, budget: &Budget) -> Result<UpsertPlan, Failure> {
        Ok(UpsertPlan {
            targets: insert.upserts.iter().map(|clause| find_target(table, clause)).collect::<Result<_, _>>()?,
            updates: insert.upserts.iter().map(|_| OnceLock::new()).collect(),
            subtyped: subtyped_columns(table, insert, budget)?,
            has_right_aggregates: OnceLock::new(),
        })
    }
}

/// SQLite runs an uncorrelated subquery once: in the condition at the first conflict, and in SET at the first update.
#[derive(Default)]
struct UpdateState {
    /// The condition with the results of such subqueries, if it has any.
    condition: Option<String>,
    subqueries: Subqueries,
    has_updated: bool,
}

/// The constraint of a clause.
#[derive(Clone)]
enum Target {
    Any,
    /// The row id, or the columns of a unique index.
    Columns(Vec<String>),
    /// The position of an index with expressions, `COLLATE` or `WHERE`.
    Index(usize),
}

// The inputs of these queries: the id of the existing row, that of the new one, the new row's columns, and then for
// each `subtyped` column whether its value is JSON.
const NEW_ID: usize = 1;
const FIRST_COLUMN: usize = 2;

impl<'s> Upserts<'s> {
    /// # Errors
    /// A clause names columns that are not unique.
    pub(super) fn new(
        run: &Executor<'_>,
        session: &'s Session,
        table: &'s Arc<Table>,
        insert: &'s Insert,
    ) -> Result<Self, SqlError> {
        let kept = &run.plan(&insert.dml, table).upserts;
        let plan = match kept.get() {
            Some(plan) => plan.clone(),
            None => {
                let plan = UpsertPlan::new(table, insert, &session.env.budget)?;
                kept.get_or_init(|| Arc::new(plan)).clone()
            }
        };
        let (searches, updates) = insert.upserts.iter().map(|_| (None, None)).unzip();
        let states = insert.upserts.iter().map(|_| None).collect();
        Ok(Upserts {
            session,
            table,
            insert,
            dml: Cow::Borrowed(&insert.dml),
            plan,
            searches,
            updates,
            states,
            has_several_rows: false,
        })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.plan.targets.is_empty()
    }

    pub(super) fn subtyped(&self) -> &[usize] {
        &self.plan.subtyped
    }

    /// Refuses a wrong `DO UPDATE` even if no row conflicts, as SQLite does.
    pub(super) fn check_updates(&mut self, run: &Executor<'_>) -> Result<(), SqlError> {
        for (clause, slot) in self.insert.upserts.iter().zip(0..) {
            if let Some((set, condition)) = &clause.update {
                self.updates[slot] = Some(self.prepare_update(run, set, condition.as_deref())?);
            }
        }
        Ok(())
    }

    /// Refuses a bound such as `'now'` in a `DO UPDATE`, even if no row conflicts.
    pub(super) fn check_relative_bounds(&self, run: &Executor<'_>) -> Result<(), SqlError> {
        if run.keeps_sqlite_order() {
            return Ok(());
        }
        let names_one = |text: &str| lex(text).any(|(bytes, _)| is_relative(text[bytes].trim_matches('\'')));
        for (set, condition) in self.insert.upserts.iter().filter_map(|clause| clause.update.as_ref()) {
            let condition = condition.as_deref();
            if (run.env.parameters.has_relative_time || names_one(&set.values) || condition.is_some_and(names_one))
                && let Some(update) = run.unless_refused(self.prepare_update(run, set, condition))?
            {
                run.check_relative_bound(&update.query)?;
            }
        }
        Ok(())
    }

    /// Refuses a subquery that aggregates only values of `excluded`, even if no row conflicts. For SQLite these are constants.
    /// Here they are columns of the outermost query, to which such an aggregate then belongs.
    pub(super) fn check_aggregates(&self, run: &Executor<'_>) -> Result<(), SqlError> {
        if self.plan.has_right_aggregates.get().is_some() {
            return Ok(());
        }
        let has_subquery = |text: &str| lex(text).any(|(_, kind)| matches!(kind, Ok(TK_SELECT)));
        for (set, condition) in self.insert.upserts.iter().filter_map(|clause| clause.update.as_ref()) {
            let condition = condition.as_deref();
            if !has_subquery(&set.values) && !condition.is_some_and(has_subquery) {
                continue;
            }
            // Only an aggregate query has a row then.
            let text = self.update_text(run, set, condition)? + " WHERE 0";
            let Some(mut query) = run.unless_refused(run.prepare(self.session, &text))? else { continue };
            query.for_each(|_, _| {
                let hint = "take it out of the aggregate, as in excluded.n * (SELECT count(*) FROM t)";
                Err(refused("a subquery of DO UPDATE cannot aggregate only values of excluded", hint).into())
            })?;
        }
        self.plan.has_right_aggregates.get_or_init(|| ());
        Ok(())
    }

    /// Inserts a row, or resolves its conflict. Returns the id of the written row. `json` has the positions of the columns
    /// whose values a JSON function has made.
    pub(super) fn write(
        &mut self,
        run: &mut Executor<'_>,
        id: String,
        cells: Vec<(String, Cell)>,
        json: &[usize],
    ) -> Result<Option<String>, SqlError> {
        let (table, on_clash) = (self.table, run.on_clash(self.table));
        let mut write = put(table, id.clone(), cells, PutMode::Insert);
        if on_clash == OnClash::Replace {
            let not_null = (0..table.columns.len()).filter(|place| table.columns[*place].not_null);
            not_null.for_each(|place| _ = run.set_default(table, place, &mut write));
        }
        let Some((refusal, write)) = run.try_write(table, write)? else {
            run.inserted(table, &id)?;
            return Ok(Some(id));
        };
        run.check_same_texts(table, &write, &refusal)?;
        if let (Some((columns, other)), Write::Put { cells, .. }) = (run.clash(table, &refusal)?, &write) {
            let (new_id, mut values) = (table.ids().value(&id), table.defaults());
            table.fill(&new_id, cells.clone(), &mut values).map_err(Failure::from)?;
            let values = RowKey::new(table, &id)
                .and_then(|key| table.with_generated(&key, &values))
                .map_err(Failure::from)?
                .into_owned();
            let lacks_value =
                table.columns.iter().zip(&values).any(|(column, value)| {
                    column.not_null && !table.is_id_column(&column.name) && *value == Value::Null
                });
            if lacks_value && on_clash == OnClash::Ignore {
                return Ok(None);
            }
            // A column's affinity may have made a number of it.
            let is_json = |place: &usize| json.contains(place) && matches!(values[*place], Value::Text(_));
            let flags: Vec<Value> = self.subtyped().iter().map(|place| Value::Int(is_json(place).into())).collect();
            let mut inputs: Vec<Input<'_>> = vec![(ColumnType::Text, &new_id); FIRST_COLUMN];
            inputs.extend(table.columns.iter().map(|column| column.kind).zip(&values));
            inputs.extend(flags.iter().map(|flag| (ColumnType::Int, flag)));
            // The first clause with a conflicting row applies, whichever conflict the draft has reported.
            for (slot, target) in self.plan.clone().targets.iter().enumerate() {
                let existing = match target {
                    Target::Columns(key) if !same(key, &columns) => self.search(run, slot, key, &inputs)?,
                    Target::Index(place) => holder(run, table, &table.indexes[*place], &id, &values)?,
                    Target::Columns(_) | Target::Any => Some(other.clone()),
                };
                if let Some(existing) = existing {
                    return self.resolve(run, slot, existing, &inputs);
                }
            }
        }
        let written = run.push(table, write, on_clash)?.map(|_| id);
        written.iter().try_for_each(|id| run.inserted(table, id)).map(|()| written)
    }

    /// The row that has the same values as the new one in the columns of `key`.
    fn search(
        &mut self,
        run: &Executor<'_>,
        slot: usize,
        key: &[String],
        inputs: &[Input<'_>],
    ) -> Result<Option<String>, SqlError> {
        let table = self.table;
        let prepare = || {
            let equal = |place: Option<usize>| match place {
                Some(place) => format!("{} = :{INPUT}{}", quoted(&table.columns[place].name), FIRST_COLUMN + place),
                None => format!("{} = :{INPUT}{NEW_ID}", id_of(table)),
            };
            let condition = places(table, key)?.into_iter().map(equal).collect::<Vec<_>>().join(" AND ");
            self.session.prepare(&format!("SELECT {} FROM {} WHERE {condition}", id_of(table), quoted(&table.name)))
        };
        let query = self.searches[slot].take().map_or_else(prepare, Ok)?;
        let (query, mut found) = (self.searches[slot].insert(query), None);
        run.bind(query, inputs)?;
        query.for_each(|row, _| {
            found = row.get_ref(0).ok().and_then(|id| row_id(table, value::answered(id)));
            Ok(())
        })?;
        Ok(found)
    }

    /// Does what a clause says to the existing row; returns its id afterwards, if it is changed.
    fn resolve(
        &mut self,
        run: &mut Executor<'_>,
        slot: usize,
        existing: String,
        inputs: &[Input<'_>],
    ) -> Result<Option<String>, SqlError> {
        let table = self.table;
        run.note(table, &existing, false);
        let Some((set, condition)) = &self.insert.upserts[slot].update else { return Ok(None) };
        let state = self.states[slot].take().map_or_else(|| self.first_state(run, set, condition.as_deref()), Ok)?;
        if state.has_updated {
            state.subqueries.check_repeatable()?;
        } else if state.condition.is_some() || !state.subqueries.constants.is_empty() {
            let values = run.with_constants(&self.dml.with, &set.values, &state.subqueries)?;
            let set = Assignments { values, columns: set.columns.clone(), widths: set.widths.clone() };
            let condition = state.condition.as_deref().or(condition.as_deref());
            self.updates[slot] = Some(self.prepare_update(run, &set, condition)?);
        }
        let query = match self.updates[slot].take() {
            Some(query) => query,
            None if matches!(self.dml, Cow::Owned(_)) => self.prepare_update(run, set, condition.as_deref())?,
            None => run.planned_values(self.session, &self.plan.updates[slot], || {
                self.prepare_update(run, set, condition.as_deref())
            })?,
        };
        let (query, id) = (self.updates[slot].insert(query), table.ids().value(&existing));
        let inputs = [&[(ColumnType::Text, &id)], &inputs[NEW_ID..]].concat();
        let state = self.states[slot].insert(state);
        let Some(values) = run.compute(table, query, &inputs)?.0.pop() else { return Ok(None) };
        if self.has_several_rows && !self.dml.deferred_tables.is_empty() {
            self.dml = Cow::Owned(run.compute_deferred(&self.dml, true)?);
            self.states.fill_with(|| None);
            self.updates.fill_with(|| None);
            return self.resolve(run, slot, existing, &inputs);
        }
        state.has_updated = true;
        let change = run.row_update(table, existing, &query.targets, values)?;
        Ok(run.update_row(table, change, Some(OnClash::Refuse))?.map(|(id, _)| id))
    }

    fn first_state(
        &self,
        run: &mut Executor<'_>,
        set: &Assignments,
        condition: Option<&str>,
    ) -> Result<UpdateState, SqlError> {
        let mut state = UpdateState::default();
        if !self.table.is_exact() {
            if self.has_several_rows && has_random(&set.values) {
                let tokens = Tokens::new(&set.values, &run.env.budget)?;
                // As a literal, a value from a table could lose its JSON type.
                state.subqueries = run.random_subqueries(self.table, &self.dml, &tokens, |query| {
                    query.range.clone().any(|at| tokens.kind(at) == TK_FROM)
                })?;
            }
            return Ok(state);
        }
        if self.has_several_rows {
            let dml = &*self.dml;
            let filter = Assignments { values: condition.unwrap_or_default().into(), ..Assignments::default() };
            let found = run.subqueries(self.table, dml, &filter)?;
            if !found.constants.is_empty() {
                state.condition = Some(run.with_constants(&dml.with, &filter.values, &found)?);
            }
            state.subqueries = run.subqueries(self.table, dml, set)?;
            state.subqueries.has_summary |= found.has_summary;
        }
        Ok(state)
    }

    fn prepare_update(
        &self,
        run: &Executor<'_>,
        set: &Assignments,
        condition: Option<&str>,
    ) -> Result<ValueQuery<'s>, SqlError> {
        let table = self.table;
        let targets =
            Targets::new(check_settable(table, "UPDATE", places(table, &set.columns)?)?.into_iter().enumerate());
        let mut query = run.prepare(self.session, &self.update_text(run, set, condition)?)?;
        // No id is bound yet, so only an aggregate has values.
        query.for_each(|row, _| match row.get_ref(0) {
            Ok(rusqlite::types::ValueRef::Null) => Ok(()),
            _ => Err(misused_aggregate()),
        })?;
        Ok(ValueQuery { query, layout: Layout::Packed, widths: set.widths.clone(), targets })
    }

    /// The query for the new values. `excluded` is in an outer query, so a column without a table's name is that of the
    /// existing row.
    fn update_text(&self, run: &Executor<'_>, set: &Assignments, condition: Option<&str>) -> Result<String, SqlError> {
        let (table, dml, values, condition) = (self.table, &*self.dml, &set.values, condition.unwrap_or("1"));
        let (from, filter) = (target(table, &dml.alias), by_id(table, &dml.alias));
        let head = format!("{} SELECT (SELECT {PACK}({values}) FROM {from}{filter} AND ({condition}))", dml.with);
        let head = if table.is_exact() {
            let first_flag = FIRST_COLUMN + table.columns.len();
            as_new_values(&head, table, self.subtyped(), first_flag, &run.env.budget)?
        } else {
            head
        };
        let exact = spelled(&head, &mut run.env.budget.empty())?;
        let words: HashSet<String> = exact.iter().map(|word| word.to_ascii_lowercase()).collect();
        let mut columns: Vec<_> = (FIRST_COLUMN..).zip(&table.columns).collect();
        columns.retain(|(_, column)| {
            !table.is_id_column(&column.name) && words.contains(&column.name.to_ascii_lowercase())
        });
        // Of names that differ only in case, SQLite takes the first.
        columns.sort_by_key(|(_, column)| !exact.contains(&column.name));
        let mut excluded = format!(":{INPUT}{NEW_ID} AS {}", id_of(table));
        for name in
            ROWID_NAMES.iter().filter(|name| table.has_rowid() && words.contains(**name) && table.column(name).is_err())
        {
            excluded += &format!(", :{INPUT}{NEW_ID} AS {name}");
        }
        for (input, column) in columns {
            let collation = if column.kind == ColumnType::Timestamp {
                COLLATE
            } else if table.is_nocase(input - FIRST_COLUMN) && !table.is_exact() {
                " COLLATE NOCASE"
            } else {
                ""
            };
            excluded += &format!(", :{INPUT}{input}{collation} AS {}", quoted(&column.name));
        }
        Ok(format!("{head} FROM (SELECT {excluded}) AS excluded"))
    }
}

/// Whether these are the same columns, in any order and case.
fn same(one: &[String], other: &[String]) -> bool {
    let sorted = |names: &[String]| {
        let mut names: Vec<String> = names.iter().map(|name| name.to_ascii_lowercase()).collect();
        names.sort_unstable();
        names
    };
    sorted(one) == sorted(other)
}

/// The row that has the same entry in a unique index as a new one.
pub(super) fn holder(
    run: &Executor<'_>,
    table: &Table,
    index: &Index,
    id: &str,
    values: &[Value],
) -> Result<Option<String>, SqlError> {
    let entry = RowKey::new(table, id).and_then(|key| index.entry(table, &key, values)).map_err(Failure::from)?;
    let Some(entry) = entry.filter(|entry| entry.is_unique) else { return Ok(None) };
    Ok(run.draft.view().holder(table, index, &entry)?.map(|key| key.text(table)))
}

/// The constraint that a clause names.
fn find_target(table: &Table, clause: &UpsertClause) -> Result<Target, Failure> {
    let Some(target) = &clause.target else { return Ok(Target::Any) };
    // One that could not be built, or is not yet, does not say which row has the same values.
    let unique =
        || table.indexes.iter().enumerate().filter(|(_, index)| index.unique && index.state == IndexState::Ready);
    let own_name = |name: &str| {
        if table.is_exact() && matches!(place(table, name), Ok(None)) { VtabColumn::RowId.name(table) } else { name }
            .to_string()
    };
    let names: Option<Vec<String>> = target.terms.iter().map(|(term, _)| term.as_name().map(own_name)).collect();
    let is_plain = |names: &&Vec<String>| {
        same(names, &[VtabColumn::RowId.name(table).into()])
            || unique().any(|(_, index)| !index.columns.is_empty() && same(names, &table.index_terms(index)))
    };
    let plain = names.as_ref().filter(is_plain).cloned().map(Target::Columns);
    if let Some(plain) = plain.clone().filter(|_| target.as_columns().is_some()) {
        return Ok(plain);
    }
    // An older index has its constants as they were written.
    let forms =
        target.bind(table).map(|written| [convert_index(written.clone(), table, &Environment::default()), written]);
    let matching = forms.into_iter().flatten().find_map(|wanted| {
        let has = |terms: &[IndexTerm], (term, (_, nocase)): (&IndexTerm, &(_, Option<bool>))| {
            terms
                .iter()
                .any(|own| own.expression == term.expression && nocase.is_none_or(|nocase| nocase == own.nocase))
        };
        unique().find(|(_, index)| {
            table.index_expression(index).is_some_and(|own| {
                own.terms.len() == wanted.terms.len()
                    && wanted.terms.iter().zip(&target.terms).all(|term| has(&own.terms, term))
                    && (own.filter.is_none() || own.filter == wanted.filter)
            })
        })
    });
    matching.map(|(place, _)| Target::Index(place)).or(plain).ok_or_else(|| {
        let what = format!(
            "ON CONFLICT names {}, which is neither the row id nor unique",
            names.map_or("an expression".into(), |names| names.join(", "))
        );
        refused(what, "name the row id, or the columns of a unique index that is ready")
    })
}
