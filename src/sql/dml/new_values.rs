//! Runs the SELECT that computes the values that a statement writes, and assigns them to columns.

use std::collections::{BTreeMap, HashMap};

use rusqlite::types::ValueRef;

use super::excluded::JSON_FLAG;
use super::update_delete::row_id;
use crate::catalog::place;
use crate::errors::SqlError;
use crate::limits::Reservation;
use crate::plan::VtabColumn;
use crate::query::Query;
use crate::transaction::{Executor, Input};
use crate::values::value::text_of;
use crate::values::{Marking, WHOLE_DECIMAL, convert_value, is_ambiguous, is_ambiguous_json, original, row_value};
use ddb_model::{Cell, ColumnType, ExactType, Failure, Reason, Refusal, RowKey, Table, Value};

/// Where a statement's values go.
#[derive(Clone)]
pub(crate) struct Targets {
    /// The index of the row id among the values.
    pub(super) id: Option<usize>,
    /// By the position of each column, the index of its value.
    columns: BTreeMap<usize, usize>,
    /// Whether a value may be the result of `json_set` or its like.
    edits_json: bool,
    /// The position of each column whose value comes with its subtype, and the index of that.
    pub(super) subtypes: Vec<(usize, usize)>,
}

impl Targets {
    /// From each value's index and its column, which is `None` for the row id. Of two for a column, the later counts.
    pub(super) fn new(places: impl Iterator<Item = (usize, Option<usize>)>) -> Targets {
        let mut targets = Targets { id: None, columns: BTreeMap::new(), edits_json: false, subtypes: Vec::new() };
        for (index, place) in places {
            match place {
                Some(place) => _ = targets.columns.insert(place, index),
                None => targets.id = Some(index),
            }
        }
        targets
    }

    /// Gives a column, or the row id, the value at `index`. Returns false if it has one already.
    pub(super) fn add(&mut self, place: Option<usize>, index: usize) -> bool {
        index
            == *match place {
                Some(place) => self.columns.entry(place).or_insert(index),
                None => self.id.get_or_insert(index),
            }
    }

    /// The positions of the columns whose values in this row are known to be JSON.
    pub(super) fn json_columns(&self, values: &[Value]) -> Vec<usize> {
        let is_json = |index: usize| matches!(&values[index], Value::Text(flag) if flag == JSON_FLAG);
        self.subtypes.iter().filter(|(_, index)| is_json(*index)).map(|(place, _)| *place).collect()
    }

    /// The position of each column, in order, with the index of its value.
    pub(super) fn columns(&self) -> impl Iterator<Item = (usize, usize)> {
        self.columns.iter().map(|(place, index)| (*place, *index))
    }

    pub(super) fn index_of(&self, place: usize) -> Option<usize> {
        self.columns.get(&place).copied()
    }

    /// The index of the value for the column at `place`. If there is none, each row gets `value` for it.
    pub(super) fn add_if_missing(&mut self, place: usize, rows: &mut [Vec<Value>], value: &Value) -> usize {
        *self.columns.entry(place).or_insert_with(|| {
            let index = rows.first().map_or(0, Vec::len);
            rows.iter_mut().for_each(|row| row.push(value.clone()));
            index
        })
    }
}

/// The positions of these columns, in linear time; `None` for the row id.
pub(super) fn places(table: &Table, names: &[String]) -> Result<Vec<Option<usize>>, Failure> {
    let mut known: HashMap<String, Option<usize>> = HashMap::with_capacity(table.columns.len());
    for (position, column) in table.columns.iter().enumerate() {
        known.entry(column.name.to_ascii_lowercase()).and_modify(|twice| *twice = None).or_insert(Some(position));
    }
    known.remove(&VtabColumn::RowId.name(table).to_ascii_lowercase());
    let find = |name: &String| match known.get(&name.to_ascii_lowercase()) {
        Some(Some(position)) => Ok(Some(*position)),
        _ => place(table, name),
    };
    names.iter().map(find).collect()
}

/// How the result columns of a SELECT hold the values.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Layout {
    /// One for each expression.
    Plain,
    /// The same, and the first is a row id. Of several rows with the same one, the last counts.
    Keyed,
    /// All expressions are packed into one, which is null if there is no row.
    Packed,
}

/// A SELECT that computes values to write.
pub(super) struct ValueQuery<'s> {
    pub(super) query: Query<'s>,
    pub(super) layout: Layout,
    /// The number of values in each expression.
    pub(super) widths: Vec<usize>,
    pub(super) targets: Targets,
}

/// Rows of values, and their memory.
pub(super) type Rows = (Vec<Vec<Value>>, Reservation);

/// The memory for one of their values, which is copied when it is written.
pub(super) fn footprint(value: &Value) -> usize {
    size_of::<Value>() + 2 * value.size()
}

impl Executor<'_> {
    /// All rows of a query, before any of them is written.
    pub(super) fn compute(
        &self,
        table: &Table,
        source: &mut ValueQuery<'_>,
        inputs: &[Input<'_>],
    ) -> Result<Rows, SqlError> {
        self.check_relative_bound(&source.query)?;
        self.env.report.probe.next_query();
        let (mut rows, memory) = self.collect(source, inputs)?;
        if !rows.is_empty() || source.query.prepared.findings.mixes_bytes {
            self.check_comparisons(&mut source.query, source.layout, inputs)?;
        }
        if table.is_exact() {
            return self.apply_affinities(table, &source.targets, &mut rows).map(|()| (rows, memory));
        }
        for (place, index) in &source.targets.columns {
            rows.iter_mut().try_for_each(|row| convert_value::read_vector(table, *place, &mut row[*index]))?;
        }
        let id = source.targets.id.map(|index| ("id", ColumnType::Text, index));
        let columns = source.targets.columns.iter().map(|(place, index)| (&table.columns[*place], *index));
        for (name, kind, index) in columns.map(|(column, index)| (&*column.name, column.kind, index)).chain(id) {
            rows.iter().try_for_each(|row| convert_value::check_blob(name, kind, &row[index])).map_err(|failure| {
                if table.has_sqlite_types() { failure.hint(Failure::EXACT_HINT) } else { failure }
            })?;
            let is_whole = |row: &Vec<Value>| matches!(row[index], Value::Float(number) if number.fract() == 0.0);
            let source_kind = source.query.columns.get(index).map(|column| column.kind);
            if matches!((source_kind, kind), (Some(ColumnType::Decimal(_)), ColumnType::Text))
                && rows.iter().any(is_whole)
            {
                self.env.report.warn(WHOLE_DECIMAL.into());
            }
        }
        source.targets.edits_json = source.query.prepared.findings.edits_json;
        if self.env.report.probe.has_lost_a_type() {
            self.restore_types(table, source, inputs, &mut rows)?;
            self.env.report.probe.next_query();
        }
        Ok((rows, memory))
    }

    /// Makes the conversions for an exact table that the store does not make as SQLite does.
    pub(super) fn apply_affinities(
        &self,
        table: &Table,
        targets: &Targets,
        rows: &mut [Vec<Value>],
    ) -> Result<(), SqlError> {
        let is_text = |(place, _): &(usize, usize)| table.columns[*place].kind == ColumnType::Exact(ExactType::Text);
        let text_columns: Vec<(usize, usize)> = targets.columns().filter(is_text).collect();
        let mut cast = None;
        for row in rows {
            if let Some(id) = targets.id.map(|index| &mut row[index]) {
                let number =
                    ExactType::Integer.store(id.clone()).ok().filter(|id| matches!(id, Value::Int(_) | Value::Null));
                *id = number.ok_or_else(|| not_a_rowid(table, id))?;
            }
            // The digits of a float depend on the version of SQLite, and have to be those that it compares with.
            for (_, index) in &text_columns {
                if let Value::Float(number) = row[*index] {
                    let query = cast.take().map_or_else(|| self.session.prepare("SELECT CAST(?1 AS TEXT)"), Ok)?;
                    let query = cast.insert(query);
                    query.bind(|_, _| Some(number.into()))?;
                    row[*index] = super::generated_values::single_value(query)?;
                }
            }
        }
        Ok(())
    }

    pub(super) fn collect(&self, source: &mut ValueQuery<'_>, inputs: &[Input<'_>]) -> Result<Rows, SqlError> {
        let ValueQuery { query, layout, widths, .. } = source;
        let (mut rows, mut memory): Rows = (Vec::new(), self.env.budget.empty());
        let (mut positions, mut bytes) = (HashMap::new(), 0);
        self.bind(query, inputs)?;
        query.for_each(|row, _| {
            let column = |at: usize| row.get_ref(at).unwrap_or(ValueRef::Null);
            if *layout != Layout::Plain && column(0) == ValueRef::Null {
                return Ok(());
            }
            let mut packed = (*layout == Layout::Packed).then(|| row_value::unpack(column(0)));
            let mut values = Vec::with_capacity(widths.len());
            for (at, width) in widths.iter().enumerate() {
                let expression = packed.as_mut().and_then(Iterator::next).unwrap_or_else(|| column(at));
                let single = (*width == 1).then_some(expression);
                for value in single.into_iter().chain(row_value::unpack(expression)).take(*width) {
                    let value = convert_value::own(value)?;
                    bytes += footprint(&value);
                    memory.grow_to(bytes.next_multiple_of(4_096))?;
                    values.push(value);
                }
            }
            let id = values.first().filter(|_| *layout == Layout::Keyed);
            let position = id.map_or(rows.len(), |id| position_of_id(id, &rows, &mut positions));
            match rows.get_mut(position) {
                Some(earlier) => bytes -= std::mem::replace(earlier, values).iter().map(footprint).sum::<usize>(),
                None => rows.push(values),
            }
            self.steps.check_count(rows.len()).and_then(|()| self.check_small(bytes))
        })?;
        Ok((rows, memory))
    }

    /// Gives copies of booleans, arrays and objects their types back, where their new column can keep them.
    fn restore_types(
        &self,
        table: &Table,
        source: &mut ValueQuery<'_>,
        inputs: &[Input<'_>],
        rows: &mut [Vec<Value>],
    ) -> Result<(), SqlError> {
        let may_be_copy = |kind: ColumnType, value: &Value| match kind {
            ColumnType::Json => is_ambiguous(value) || is_ambiguous_json(value),
            _ => kind == ColumnType::Any && is_ambiguous(value),
        };
        let targets = source.targets.columns.iter().map(|(place, index)| (*index, table.columns[*place].kind));
        let candidates: BTreeMap<usize, ColumnType> =
            targets.filter(|(index, kind)| rows.iter().any(|row| may_be_copy(*kind, &row[*index]))).collect();
        if candidates.is_empty() {
            return Ok(());
        }
        let is_plain = source.layout != Layout::Packed && source.widths.iter().all(|width| *width == 1);
        let is_column: Vec<bool> = source.query.is_table_column().filter(|_| is_plain).collect();
        let is_column = |index: &usize| is_column.get(*index) == Some(&true);
        let mut marked = |marking| {
            self.env.report.probe.run_again(marking);
            let marked = self.collect(source, inputs);
            match marked {
                // The marks have changed what the query does, so they tell nothing.
                Err(SqlError::Refused(failure)) if !failure.retryable => self.session.check_cancelled().map(|()| None),
                marked => marked.map(|marked| Some(marked).filter(|(marked, _)| marked.len() == rows.len())),
            }
        };
        let Some((equivalents, _memory)) = marked(Marking::Equivalent)? else { return Ok(()) };
        let words = if candidates.keys().all(is_column) { None } else { marked(Marking::Word)? };
        for (position, (row, equivalent)) in rows.iter_mut().zip(&equivalents).enumerate() {
            for (index, kind) in &candidates {
                let word = words.as_ref().map(|(words, _)| &words[position][*index]);
                if may_be_copy(*kind, &row[*index])
                    && let Some(value) = original(&row[*index], &equivalent[*index], word, is_column(index))
                {
                    row[*index] = value;
                }
            }
        }
        Ok(())
    }

    /// Keeps an edited array or object in an untyped column from becoming a text.
    pub(super) fn restore_documents(
        &self,
        table: &Table,
        row_id: &str,
        targets: &Targets,
        values: &mut [Value],
    ) -> Result<(), SqlError> {
        let is_untyped = |place: &usize| table.columns[*place].kind == ColumnType::Any;
        if !targets.edits_json || !targets.columns.keys().any(is_untyped) {
            return Ok(());
        }
        let key = RowKey::new(table, row_id).map_err(Failure::from)?;
        let Some(old) = self.draft.view().row(table, &key)? else { return Ok(()) };
        for (place, index) in &targets.columns {
            if is_untyped(place)
                && let (Value::Json(_), Value::Text(text)) = (&old.values[*place], &values[*index])
                && let Ok(document @ Value::Json(_)) = Value::parse_json(text)
            {
                values[*index] = document;
            }
        }
        Ok(())
    }

    /// Converts a row of values for their columns, in the table's order. `now` and `+30m` become the time that they
    /// mean, which is then the same in the answer, for later statements and on all replicas.
    pub(crate) fn cells(&self, table: &Table, targets: &Targets, mut values: Vec<Value>) -> Vec<(String, Cell)> {
        let convert = |(place, index): (usize, usize)| {
            (table.columns[place].name.clone(), self.take_cell(table, place, &mut values[index]))
        };
        targets.columns().map(convert).collect()
    }

    /// The same for one value, which it leaves null.
    pub(super) fn take_cell(&self, table: &Table, place: usize, value: &mut Value) -> Cell {
        let kind = table.columns[place].kind;
        let mut cell = convert_value::constant(kind, std::mem::replace(value, Value::Null));
        cell.set_time(self.env.now_ms, || Some(kind));
        cell
    }
}

/// The position for a row with this id: that of the earlier row with the same one, or else after all rows. `positions` stays
/// empty as long as the ids are ascending integers.
fn position_of_id(id: &Value, rows: &[Vec<Value>], positions: &mut HashMap<String, usize>) -> usize {
    if positions.is_empty() {
        match (rows.last().map(|last| &last[0]), id) {
            (None, _) => return 0,
            (Some(Value::Int(last)), Value::Int(id)) if last < id => return rows.len(),
            _ => positions.extend(rows.iter().zip(0..).filter_map(|(row, at)| Some((text_of(&row[0])?, at)))),
        }
    }
    text_of(id).map_or(rows.len(), |id| *positions.entry(id).or_insert(rows.len()))
}

pub(super) fn not_a_rowid(table: &Table, value: &Value) -> Failure {
    let row_id = text_of(value).map_or("null".into(), |text| ddb_model::excerpt(&text, 80));
    Refusal::from(Reason::RowIdNotInteger { table: table.name.clone(), row_id }).into()
}

/// The row id among the values of a row; `None` if it is left out or null.
pub(super) fn given_id(table: &Table, targets: &Targets, values: &[Value]) -> Option<String> {
    row_id(table, values[targets.id?].clone())
}

/// Yields rows, and gives up their memory as it goes.
pub(super) fn drain<T>(rows: Vec<T>, mut memory: Reservation) -> impl Iterator<Item = T> {
    let share = memory.bytes() / rows.len().max(1);
    rows.into_iter().inspect(move |_| memory.shrink_to(memory.bytes() - share))
}
