//! A cursor over a virtual table. Its trait is unsafe to implement for the same reason as that of the table.

mod entry_values;
mod gather;
mod memoize;
mod ordered_groups;
mod temporary_index;

use std::ffi::c_int;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use ordered_groups::Group;
use rusqlite::fallible_streaming_iterator::FallibleStreamingIterator as _;
use rusqlite::types::{ToSqlOutput, ValueRef};
use rusqlite::vtab::{Context, Filters, VTabCursor, sqlite3_vtab_cursor};
use rusqlite::{Error, Result, ffi};
use temporary_index::HashIndex;

use super::exact_bounds::{ExactBound, tight_range};
use super::grouped::Grouped;
use super::pushdown::Test;
use super::vtab::Source;
use crate::errors::stopped;
use crate::limits::{LONG_VALUE, Reservation, spare_next_allocation};
use crate::plan::{
    BYTES_PER_VALUE, ReadPlan, RowsToRead, Sign, Sought, VtabColumn, combined_bytes, keeps_order, ordered_ranges, reach,
};
use crate::remote::FoundRows;
use crate::values::value;
use ddb_model::{Failure, RowIdPlan, Value, Walk, covered_columns};
use ddb_mutants::{Mutant, on};
use ddb_store::{RowCursor, StoreError, View};

/// The number of skipped rows between checks whether the query has to end: SQLite does not check while it gets no rows.
const LOOK: u32 = 1_000;

/// The most memory for the values that a cursor searches for. For more it reads all rows, which SQLite then tests.
const MAX_SOUGHT_BYTES: usize = 48 << 20;

#[repr(C)]
pub(super) struct Cursor {
    /// SQLite's part, which must come first.
    base: sqlite3_vtab_cursor,
    source: Source,
    view: View,
    places: Arc<[VtabColumn]>,
    /// The columns without a type in which no numeric text has been found yet, although it would matter.
    watched: Vec<VtabColumn>,
    rows: RowCursor,
    /// If the table is in other shards: the rows for `rows`.
    fetched: Option<FoundRows>,
    /// The last plan, after its description. In a join it is used for each row of the outer table.
    plan: Option<(String, Arc<ReadPlan>)>,
    /// That plan, or its alternative for the current values.
    current: Arc<ReadPlan>,
    /// What follows `rows`, the next group last.
    groups: Vec<Group>,
    /// The column that the current covering scan lacks.
    unread: Option<VtabColumn>,
    /// Whether the query skips rows, and then the positions of the columns that the current index keeps.
    has_offset: bool,
    entry_columns: Vec<usize>,
    /// The conditions that rows must pass before SQLite sees them.
    tests: Vec<Test>,
    exact_bounds: Vec<ExactBound>,
    /// The rows, if they are grouped here.
    grouped: Option<Grouped>,
    /// Whether there is a current row; false at the end.
    there: bool,
    /// The rows that it reads, if reads are recorded.
    reach: Option<(RowsToRead, Walk)>,
    hash_index: HashIndex,
    memo: memoize::Memo,
    /// The column by which it is anti-joined, and whether the current lookup therefore ends after one row.
    anti_join: Option<VtabColumn>,
    stops_at_first: bool,
    /// How many rows it has read.
    examined: u64,
    /// The memory for the values that it searches for.
    memory: Reservation,
}

impl Drop for Cursor {
    fn drop(&mut self) {
        self.note_reads();
        // Without a plan it was never used.
        if self.plan.is_some() {
            self.source.gate.scans.note(&self.source.table, &self.current, self.examined);
        }
    }
}

impl Cursor {
    pub(crate) fn new(source: Source, view: View, places: Arc<[VtabColumn]>) -> Cursor {
        let hints = source.env.hints();
        let compared = hints.compared.with_numbers.iter().filter(|(table, _)| *table == source.table.id);
        let watched = compared.map(|(_, column)| *column).collect();
        let is_local_query = source.env.remote.is_none();
        let anti_join = hints.anti_join.filter(|(table, _)| *table == source.table.id && is_local_query);
        let rows = view.cursor(&source.stored);
        let (base, plan, tests) = (sqlite3_vtab_cursor::default(), None, Vec::new());
        let memory = source.env.budget.empty();
        let (grouped, there, reach, examined) = (None, false, None, 0);
        Cursor {
            base,
            source,
            view,
            places,
            watched,
            rows,
            fetched: None,
            plan,
            current: Arc::default(),
            groups: Vec::new(),
            unread: None,
            has_offset: is_local_query && hints.offset > 0.0,
            entry_columns: Vec::new(),
            tests,
            exact_bounds: Vec::new(),
            grouped,
            there,
            reach,
            hash_index: HashIndex::default(),
            memo: memoize::Memo::new(),
            anti_join: anti_join.map(|(_, position)| VtabColumn::Column(position)),
            stops_at_first: false,
            examined,
            memory,
        }
    }

    /// Starts reading what a plan needs with these values.
    fn seek(&mut self, plan: &ReadPlan, values: &[Sought]) -> Result<()> {
        let Source { table, env, .. } = &self.source;
        let (planned, sought) = (plan.partial.as_ref().unwrap_or(table), &values[..plan.bounds.len()]);
        let unordered = || reach(planned, plan, sought, env.now_ms);
        if let Some((index, range)) =
            plan.unread.and_then(|_| plan.index.zip(tight_range(table, plan, sought, env.now_ms)))
        {
            let stored = &table.indexes[index];
            self.rows.scan_covering(
                stored,
                std::slice::from_ref(&range),
                covered_columns(table, stored).count(),
                false,
            );
            (self.unread, self.exact_bounds) = (plan.unread, Vec::new());
            self.track(|| RowsToRead::Index(index, vec![range]), Walk::Forward);
            return Ok(());
        }
        let reach = match plan.index.filter(|_| plan.walk.is_some()) {
            None => plan.indexed_terms.is_none().then(unordered),
            Some(index) => {
                // A value that is too long to be in order may have been written since the plan was made.
                let is_sorted = keeps_order(&self.view, &self.source.scanned, index, &plan.order)
                    .map_err(|error| self.noted(error))?;
                ordered_ranges(planned, index, plan, sought, env.now_ms)
                    .filter(|_| is_sorted)
                    .map(|ranges| RowsToRead::Index(index, ranges))
            }
        };
        let reach = match reach {
            Some(reach) if plan.indexed_terms.is_none() => reach,
            other => {
                self.groups = match other {
                    Some(RowsToRead::Index(_, ranges)) => {
                        ranges.into_iter().rev().map(|range| Group::Entries(0, range)).collect()
                    }
                    _ => vec![Group::Unsorted(unordered(), None)],
                };
                self.rows.look_up(Vec::new());
                return Ok(());
            }
        };
        match self.probe(&reach, plan, values)? {
            Some(mut keys) if self.source.env.remote.is_some() => {
                keys.sort_unstable();
                self.begin(RowsToRead::Rows(RowIdPlan::Point(keys)), plan, plan.walk)?;
            }
            Some(keys) => self.rows.look_up(keys),
            None => self.begin(reach, plan, plan.walk)?,
        }
        Ok(())
    }

    /// Starts reading these rows.
    fn begin(&mut self, reach: RowsToRead, plan: &ReadPlan, walk: Option<Walk>) -> Result<()> {
        let walk = walk.unwrap_or(Walk::Forward);
        if let (RowsToRead::Index(index, ranges), Some(columns)) = (&reach, plan.covered) {
            self.rows.scan_covering(&self.source.table.indexes[*index], ranges, columns, plan.skips_duplicates);
            self.track(|| reach, Walk::Forward);
            return Ok(());
        }
        self.track(|| reach.clone(), walk);
        self.note_entry_columns(&reach);
        let Source { table, env, .. } = &self.source;
        let Some(remote) = &env.remote else {
            let opened = self.memoized(&reach, plan).and_then(|keys| {
                let reach = keys.map_or(reach, |keys| RowsToRead::Rows(RowIdPlan::Point(keys)));
                reach.open(&mut self.rows, &self.view, &self.source.scanned, walk)
            });
            return opened.map_err(|error| self.noted(error));
        };
        let count = self.view.rows(table).map_err(|error| self.noted(error))?;
        self.fetched = None;
        let rows = remote.read((table, count), reach, (&self.tests, plan), env);
        self.fetched = Some(rows.map_err(|failure| self.failed(failure))?);
        Ok(())
    }

    /// Moves to the next row; false at the end.
    fn step(&mut self) -> Result<bool> {
        let Some(fetched) = &mut self.fetched else {
            return self.rows.advance().map_err(|error| self.noted(error));
        };
        let row = fetched.next().transpose().map_err(|failure| self.failed(failure))?;
        Ok(row.map(|row| self.rows.stand_on(row)).is_some())
    }

    /// Keeps the rows that the cursor begins to read for `note_reads`, if reads are recorded.
    fn track(&mut self, reach: impl FnOnce() -> RowsToRead, walk: Walk) {
        if let Some(reads) = &self.source.reads {
            let (reach, _) = self.reach.insert((reach(), walk));
            reads.begin(&self.source.table, reach);
        }
    }

    /// Records what has been read: all of `reach` at its end, otherwise up to the current row.
    fn note_reads(&mut self) {
        if let (Some(reach), Some(reads)) = (self.reach.take(), &self.source.reads) {
            let Source { stored: table, env, .. } = &self.source;
            if on(Mutant::CoveringNotRecorded) && self.current.covered.is_some()
                || on(Mutant::TimeRangeNotRecorded) && self.unread.is_some()
                || on(Mutant::AntiJoinNotRecorded) && self.stops_at_first
                || on(Mutant::GroupingNotRecorded) && self.grouped.is_some()
            {
                return;
            }
            // Rows that are grouped here have all been read.
            let end = if self.there && self.grouped.is_none() { self.rows.position() } else { None };
            let filters = self.tests.iter().filter_map(|test| test.to_filter(table, env.now_ms));
            reads.note(table, reach, filters, end);
        }
    }

    fn advance(&mut self) -> Result<()> {
        let Some(grouped) = &mut self.grouped else {
            self.find()?;
            while !self.there && self.next_group()? {
                self.find()?;
            }
            return Ok(());
        };
        self.there = grouped.advance();
        Ok(())
    }

    /// Checks regularly whether the query has to end.
    fn look(&self, rows: u32) -> Result<()> {
        let ended = rows.is_multiple_of(LOOK) && self.source.gate.ended().is_some();
        if ended { Err(stopped(ffi::SQLITE_INTERRUPT)) } else { Ok(()) }
    }

    /// Moves to the next row that may match.
    fn find(&mut self) -> Result<()> {
        for passed in 1_u32.. {
            // After an error there is no current row, which `note_reads` would ask for.
            self.there = false;
            self.there = self.step()?;
            self.examined += u64::from(self.there);
            if !self.there || self.may_match().map_err(|error| self.noted(error))? {
                break;
            }
            self.look(passed)?;
        }
        if self.there && !self.watched.is_empty() { self.watch().map_err(|error| self.noted(error)) } else { Ok(()) }
    }

    fn may_match(&self) -> Result<bool, StoreError> {
        for bound in &self.exact_bounds {
            if !bound.holds(&self.rows, self.source.env.now_ms)? {
                return Ok(false);
            }
        }
        Ok(!Test::any_fails(&self.tests, &self.rows)?)
    }

    /// Records the columns that contain a numeric text in this row.
    fn watch(&mut self) -> Result<(), StoreError> {
        let Source { table, env, .. } = &self.source;
        let mut rest = Vec::new();
        for column in self.watched.drain(..) {
            if value::is_number_as_text(value::of(&self.rows, column)?) {
                let name = column.name(table).into();
                env.report.texts.lock().insert(name);
            } else {
                rest.push(column);
            }
        }
        self.watched = rest;
        Ok(())
    }

    /// Records why a row could not be read, for the result of the query.
    fn noted(&self, error: StoreError) -> Error {
        let said = Error::ModuleError(error.to_string());
        self.source.env.report.error.lock().get_or_insert(error);
        said
    }

    /// The same for rows of another shard.
    fn failed(&self, failure: Failure) -> Error {
        let said = Error::ModuleError(failure.message.clone());
        self.source.env.report.failure.lock().get_or_insert(failure);
        said
    }

    /// The value of the column with SQLite's number.
    fn shown(&self, at: c_int) -> Result<ToSqlOutput<'_>, StoreError> {
        let Some(place) = usize::try_from(at).ok().and_then(|at| self.places.get(at)) else {
            return Ok(ToSqlOutput::Borrowed(ValueRef::Null));
        };
        let own = match &self.grouped {
            Some(grouped) => grouped.value(*place),
            None => value::of(&self.rows, *place)?,
        };
        Ok(match place {
            VtabColumn::Column(column) => {
                self.source.env.report.probe.shown(self.source.table.columns[*column].kind, own)
            }
            VtabColumn::Revision => {
                self.source.reads.iter().for_each(|reads| reads.has_revision.store(true, Ordering::Relaxed));
                value::revision(own, self.view.revision())
            }
            VtabColumn::RowId => value::given(own),
        })
    }
}

/// The values for the comparisons of a plan. If there is no memory for them, they restrict nothing.
fn sought_values(plan: &ReadPlan, given: &Filters<'_>, memory: &mut Reservation) -> Result<Vec<Sought>> {
    let unknown = || Ok(vec![Sought::One(None); given.len()]);
    let size = |value: ValueRef<'_>| BYTES_PER_VALUE + 2 * value.as_bytes().map_or(0, <[u8]>::len);
    let mut bytes = 0;
    let mut fits = |more: usize| {
        bytes += more;
        bytes <= MAX_SOUGHT_BYTES && memory.grow_to(bytes).is_ok()
    };
    if !fits(given.iter().map(size).sum()) {
        return unknown();
    }
    let mut values: Vec<Sought> = given.iter().map(|own| Sought::One(value::sought(own))).collect();
    if !plan.arguments.iter().copied().eq(0..plan.arguments.len()) {
        values = plan.arguments.iter().map(|at| values[*at].clone()).collect();
    }
    for (at, _) in plan.bounds.iter().enumerate().filter(|(_, (_, sign))| *sign == Sign::AnyOf) {
        let (mut list, mut rest) = (Vec::new(), given.in_values(plan.arguments[at])?);
        while let Some(own) = rest.next()?.map(ValueRef::from) {
            if !fits(size(own)) {
                return unknown();
            }
            list.push(value::sought(own));
        }
        values[at] = Sought::AnyOf(list);
    }
    if plan.index.is_some() && !fits(combined_bytes(&values[..plan.bounds.len()])) { unknown() } else { Ok(values) }
}

/// The plan, or that of its variants which suits these arguments.
fn plan_for(plan: &Arc<ReadPlan>, given: &Filters<'_>) -> Arc<ReadPlan> {
    let has = |at: usize, value: &Value| given.iter().nth(at).and_then(value::sought).as_ref() == Some(value);
    let other = plan.alternatives.iter().find(|other| other.conditions.iter().all(|(at, value)| has(*at, value)));
    let plan = other.map_or(plan, |other| &other.plan);
    let mut variant = plan.clone();
    for at in plan.null_safe.iter().filter(|at| has(plan.arguments[**at], &Value::Null)) {
        Arc::make_mut(&mut variant).bounds[*at].1 = Sign::Null;
    }
    variant
}

/// Catches panics, which would end the process if they reached C. Every error with a message must pass through here.
pub(crate) fn catch_panic<T>(work: impl FnOnce() -> Result<T>) -> Result<T> {
    let broken = |_| Err(Error::ModuleError("a row could not be read because of an internal error".into()));
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(broken).inspect_err(|_| spare_next_allocation())
}

#[expect(unsafe_code, reason = "SQLite accesses the struct through a pointer to its first field")]
unsafe impl VTabCursor for Cursor {
    fn filter(&mut self, _: c_int, plan: Option<&str>, given: &Filters<'_>) -> Result<()> {
        let text = plan.unwrap_or_default();
        if self.plan.as_ref().is_none_or(|(last, _)| last != text) {
            let plans = self.source.plans.lock();
            self.plan = plans.get(text).map(|plan| (text.into(), plan.clone()));
            self.hash_index = HashIndex::default();
            // The hint of a timeout needs it while the cursor is still open.
            if let Some((_, plan)) =
                self.plan.as_ref().filter(|(_, plan)| plan.bounds.is_empty() && plan.alternatives.is_empty())
            {
                self.source.gate.scans.note(&self.source.table, plan, 0);
            }
        }

        catch_panic(|| {
            // It is only missing if SQLite had no memory for its description.
            let plan = plan_for(&self.plan.as_ref().ok_or_else(|| stopped(ffi::SQLITE_NOMEM))?.1, given);
            self.note_reads();
            (self.there, self.unread, self.current) = (false, None, plan.clone());
            self.groups.clear();
            self.entry_columns.clear();
            self.rows.compute(&plan.computed);
            let Source { table, env, .. } = &self.source;
            let mut values = sought_values(&plan, given, &mut self.memory)?;
            let exact = plan.exact.iter().map(|at| {
                // A value such as infinity is compared, although no index can be searched for it.
                let unknown =
                    || Sought::One(given.iter().nth(*at).filter(|_| plan.unread.is_some()).map(value::verbatim));
                ExactBound::new(table, plan.bounds[*at], &mut values[*at])
                    .or_else(|| ExactBound::new(table, plan.bounds[*at], &mut unknown()))
            });
            let unsearchable = || Error::ModuleError("a random value is infinite, too large or not valid UTF-8".into());
            self.exact_bounds = exact.collect::<Option<_>>().ok_or_else(unsearchable)?;
            self.tests = Test::bind(table, &plan.tests, &values[plan.bounds.len()..]);
            let grouped = plan.grouping.clone().map(|grouping| Grouped::new(grouping, env.budget.empty()));
            self.seek(&plan, &values)?;
            // An index finds exactly the rows with an integer, so the first one is a match.
            self.stops_at_first = self.anti_join.is_some_and(|column| plan.bounds == [(column, Sign::Equal)])
                && plan.index.is_some()
                && plan.walk.is_none()
                && matches!(values[..], [Sought::One(Some(ddb_model::Value::Int(_)))]);
            self.grouped = None;
            grouped.map_or(Ok(()), |grouped| self.gather(grouped, &values))?;
            self.advance()
        })
    }

    fn next(&mut self) -> Result<()> {
        if self.stops_at_first {
            self.there = false;
            return Ok(());
        }
        catch_panic(|| self.advance())
    }

    fn eof(&self) -> bool {
        !self.there
    }

    fn column(&self, context: &mut Context, at: c_int) -> Result<()> {
        if let Some(VtabColumn::Column(position)) =
            self.unread.filter(|unread| self.places.get(at as usize) == Some(unread))
        {
            let row = self.view.row(&self.source.stored, &self.rows.key()).map_err(|error| self.noted(error))?;
            return context.set_result(self.source.env.report.probe.shown(
                self.source.table.columns[position].kind,
                row.as_ref().map_or(&Value::Null, |row| &row.values[position]).into(),
            ));
        }
        if let Some((position, value)) = self.entry_value(at) {
            let kind = self.source.table.columns[position].kind;
            return context.set_result(self.source.env.report.probe.shown(kind, (&value).into()));
        }
        let value = self.shown(at).map_err(|error| self.noted(error))?;
        if matches!(value, ToSqlOutput::Borrowed(ValueRef::Text(text) | ValueRef::Blob(text)) if text.len() > LONG_VALUE)
        {
            self.look(LOOK)?;
        }
        context.set_result(value)
    }

    fn rowid(&self) -> Result<i64> {
        let id = self.grouped.as_ref().map_or_else(|| self.rows.id(), |grouped| Ok(grouped.value(VtabColumn::RowId)));
        match id.map_err(|error| self.noted(error))? {
            ddb_model::ValueRef::Int(rowid) => Ok(rowid),
            _ => catch_panic(|| Err(Error::ModuleError("the table has no rowid".into()))),
        }
    }
}
