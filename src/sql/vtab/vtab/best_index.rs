//! Answers SQLite's planner: turns the conditions and the order that it offers into a plan with a cost.

use std::ffi::c_int;
use std::sync::{Arc, PoisonError};

use rusqlite::Result;
use rusqlite::types::ValueRef;
use rusqlite::vtab::{DistinctMode, IndexConstraintOp, IndexFlags, IndexInfo, OrderBy};

use super::Tab;
use super::remote_plan::{most_selective, remote_plan};
use crate::limits::spare_next_allocation;
use crate::plan::{
    Alternative, Asked, Needs, PlanHints, ReadPlan, ScanPlan, Sign, SortTerm, VtabColumn, add_estimates, assumptions,
    best, hidden_terms, keeps_order, serves, term_position, with_implied_indexes,
};
use crate::query::Request;
use crate::values::{moment, value};
use crate::vtab::{grouped, pushdown};
use ddb_model::{ColumnType, ExactType, Expression, IndexTerm, Node, Table, Value, Walk, covered_columns};

/// The most conditions that a plan considers. SQLite tests all of them anyway.
const MAX_CONSTRAINTS: usize = 256;

const ASSUMED_PATTERN_SELECTIVITY: f64 = 0.25;

impl Tab {
    /// The conditions that a plan may use.
    fn constraints(&self, request: &Request, info: &IndexInfo, hints: &PlanHints) -> Result<Vec<Asked>> {
        let table = &self.source.table;
        let mut asked: Vec<Asked> = Vec::new();
        for (at, constraint) in info.constraints().enumerate().take(MAX_CONSTRAINTS) {
            let Some(place) = self.place(constraint.column()) else { continue };
            if matches!(place, VtabColumn::Column(_)) && has_value(info, at, constraint.operator()) {
                self.source.shared.filter(request, table, place.name(table));
            }
            let Some(mut sign) = sign(&constraint.operator()).filter(|_| constraint.is_usable()) else { continue };
            let collated = if sign.is_null_test() {
                Some(place)
            } else {
                self.with_collation(place, info.collation(at).unwrap_or_default())
            };
            let Some(collated) =
                collated.filter(|collated| *collated == place || hints.compared.with_volatile.is_empty())
            else {
                continue;
            };
            let matches_null =
                constraint.operator() == IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_IS && place != VtabColumn::RowId;
            if matches_null && !hints.compared.with_volatile.is_empty() {
                continue;
            }
            if sign == Sign::Equal {
                let is_number = place.kind(table).has_numeric_affinity();
                match info.rhs_value(at).ok().flatten() {
                    _ if info.is_in_constraint(at)? => sign = Sign::AnyOf,
                    Some(ValueRef::Integer(_) | ValueRef::Real(_)) if is_number || !hints.casts_constants => {
                        sign = Sign::Literal;
                    }
                    None if (!is_number || hints.has_distinct) && hints.is_in_row_value(place.name(table)) => continue,
                    _ => {}
                }
            }
            // A value in a list may be a number, and an index on an untyped column does not find all that equals one.
            let is_untyped = matches!(place, VtabColumn::Column(at) if table.columns[at].kind == ColumnType::Any);
            if sign == Sign::AnyOf && is_untyped && !hints.compared.with_both_forms.contains(&(table.id, place)) {
                continue;
            }
            let literal = info
                .rhs_value(at)
                .ok()
                .flatten()
                .and_then(value::sought)
                .or(sign.is_null_test().then_some(Value::Null));
            let is_join =
                literal.is_none() && sign != Sign::AnyOf && hints.compared.with_columns.contains(&(table.id, place));
            // Row ids are never null.
            if !sign.is_null_test() || matches!(place, VtabColumn::Column(_)) {
                // Beside a numeric column, a text that spells a number is less than any other.
                let is_converted = (table.is_exact()
                    || table.columns.len() > self.source.stored.columns.len() && !sign.is_equal()
                    || matches!(place.kind(table), ColumnType::Exact(_)))
                    && !place.kind(table).has_numeric_affinity()
                    && hints.compared.with_numeric_columns.contains(&(table.id, place));
                let is_indexable = serves(place.kind(table), sign) && !(is_converted && literal.is_none());
                asked.push(Asked {
                    at,
                    place: collated,
                    matches_null,
                    sign,
                    literal,
                    is_indexable,
                    is_join,
                    selectivity: None,
                });
            }
        }
        Ok(asked)
    }

    /// The best access path, and the table as it sees it if it has a partial index.
    fn choose(&self, request: &Request, asked: &mut [Asked], needs: Needs<'_>) -> (ScanPlan, Option<Table>) {
        let (table, rows, order) = (&*self.source.table, self.source.rows, needs.order);
        if let Some(remote) = &request.notes.remote {
            let plan =
                remote_plan(table, rows, asked, needs, remote.tables.supports_ordered_search() && !table.is_exact());
            let selectivity = |column| remote.selectivity(table, column, &request.notes.budget);
            return (most_selective(table, rows, asked, plan, selectivity), None);
        }
        // A write to a hashed table finds its shard by the ids that it reads.
        if request.notes.reads.is_some() && request.view.distribution(&table.name).is_hashed() {
            let by_id: Vec<Asked> = asked.iter().filter(|asked| asked.place == VtabColumn::RowId).cloned().collect();
            return (best(table, rows, &by_id, Needs { order, ..Needs::default() }), None);
        }
        if !asked.iter().any(|asked| asked.place == VtabColumn::RowId && asked.sign.is_equal()) {
            add_estimates(&request.view, &self.source.stored, rows, asked);
        }
        let partial = with_implied_indexes(table, asked);
        let planned = partial.as_ref().unwrap_or(table);
        let mut way = best(planned, rows, asked, needs);
        let is_unsorted = |index| !keeps_order(&request.view, table, index, order).unwrap_or(false);
        if way.walk.and(way.index).is_some_and(is_unsorted) {
            way = best(planned, rows, asked, Needs::default());
        }
        let is_partial = way.index.is_some_and(|index| table.indexes[index].columns.is_empty());
        way.is_covering &= !is_partial;
        (way, partial.filter(|_| is_partial))
    }

    /// The order that SQLite asks for, or else that of a table `WITHOUT ROWID` whose key has `DESC`.
    fn order(&self, info: &IndexInfo, asked: &[Asked]) -> Vec<SortTerm> {
        if info.num_of_order_by() > 0 {
            let term = |by: OrderBy<'_>| Some((self.place(by.column())?, by.is_order_by_desc()));
            return info.order_bys().map(term).collect::<Option<_>>().unwrap_or_default();
        }
        let table = &self.source.table;
        let is_fixed = |place: &usize| {
            asked.iter().any(|asked| asked.place == VtabColumn::Column(*place) && asked.sign.is_equal())
        };
        let first = table.name_columns().find(|place| !is_fixed(place)).filter(|place| table.is_descending(*place));
        Vec::from_iter(first.map(|place| (VtabColumn::Column(place), true)))
    }

    /// Offers SQLite the best plan.
    pub(super) fn plan(&self, info: &mut IndexInfo) -> Result<()> {
        let request = self.source.shared.request()?;
        let (table, hints) = (&self.source.table, request.notes.hints());
        let mut asked = self.constraints(&request, info, &hints)?;
        let order = self.order(info, &asked);
        let is_sortable = order.iter().all(|(column, _)| *column != VtabColumn::Revision);
        let limit = hints.limit.filter(|_| matches!(info.distinct(), DistinctMode::Ordered) && is_sortable);
        // A read set is made of whole rows.
        let columns = self.stored_columns(info.col_used()).filter(|_| request.notes.reads.is_none());
        let needs = Needs { order: &order, limit, columns: columns.as_deref() };
        let (way, partial) = self.choose(&request, &mut asked, needs);
        let mut arguments = Vec::new();
        let (mut plan, cost) = self.read_plan((&request, info), (&way, partial), (&asked, needs), &mut arguments);
        if !way.one && is_sortable && hints.compared.with_volatile.is_empty() && request.notes.remote.is_none() {
            self.add_alternatives((&request, info), &mut plan, (&asked, needs), &mut arguments);
        }
        if plan.alternatives.is_empty()
            && plan.exact.is_empty()
            && !way.taken.iter().any(|taken| taken.is_join)
            && request.notes.remote.is_none()
        {
            leave_bounded_unread(table, &mut plan, needs, &hints);
        }
        for (position, at) in arguments.into_iter().enumerate() {
            info.constraint_usage(at).set_argv_index(position as c_int + 1);
            info.constraint_usage(at).set_omit(plan.exact.contains(&position));
            // One by one, SQLite would compare the values without the types of both sides, and find rows twice.
            if asked.iter().any(|asked| asked.at == at && asked.sign == Sign::AnyOf) {
                info.set_in_constraint(at, true)?;
            }
        }
        if way.one {
            info.set_idx_flags(IndexFlags::SQLITE_INDEX_SCAN_UNIQUE);
        }
        info.set_idx_num(way.number);
        info.set_estimated_rows((way.matching_rows(&asked) * pattern_selectivity(info)).max(1.0) as i64);
        info.set_estimated_cost(cost);
        self.offer(plan, info);
        Ok(())
    }

    /// The plan for an access path, and its cost. It adds the conditions whose values it needs to `arguments`.
    fn read_plan(
        &self,
        (request, info): (&Request, &IndexInfo),
        (way, partial): (&ScanPlan, Option<Table>),
        (asked, Needs { order, columns, .. }): (&[Asked], Needs<'_>),
        arguments: &mut Vec<usize>,
    ) -> (ReadPlan, f64) {
        let (table, hints) = (&self.source.table, request.notes.hints());
        let is_volatile = |asked: &Asked| {
            !asked.sign.is_null_test()
                && hints.compared.with_volatile.contains(&((table.id, asked.place), asked.sign.is_equal()))
        };
        let mut tested = pushdown::tested(table, asked, &way.taken);
        tested.retain(|asked| !is_volatile(asked));
        // Shards return the rows with given ids in ascending order only.
        let is_remote_order = request.notes.remote.is_some() && way.walk == Some(Walk::Backward);
        // The same rows would be read for each row of another table.
        let repeats = !way.one && !is_remote_order && !way.taken.iter().any(|taken| taken.is_join);
        let is_hashed = |asked: &&Asked| {
            let is_equijoin = asked.is_join && asked.sign == Sign::Equal && asked.place != VtabColumn::Revision;
            repeats && is_equijoin && !asked.matches_null && !is_volatile(asked)
        };
        let hashed: Vec<Asked> = way.others(asked).filter(is_hashed).cloned().collect();
        let untested = hashed.iter().filter(|hashed| tested.iter().all(|tested| tested.at != hashed.at));
        let valued: Vec<&Asked> = way.taken.iter().chain(&tested).chain(untested).collect();
        let may_group = way.walk.is_none() && request.notes.groups && !way.one;
        let grouping = (may_group && self.groups(order, &info.distinct(), &hints)).then(|| {
            let by: Vec<VtabColumn> = order.iter().map(|(column, _)| *column).collect();
            // The mask does not tell whether the rowid is used.
            let rowid = table.has_rowid().then_some(VtabColumn::RowId);
            let kept = self.used(info.col_used()).chain(rowid).filter(|place| !by.contains(place)).collect();
            (by, kept)
        });
        let comparisons = |all: &[Asked]| all.iter().map(|own| (own.place, own.sign)).collect();
        let used = |is_needed: bool| self.used(info.col_used()).filter(move |_| is_needed);
        let computes = used(hints.compared.has_index_terms)
            .chain(valued.iter().map(|own| own.place))
            .any(|place| self.is_hidden_term(place));
        let positions = valued.iter().zip(0..).skip(way.taken.len());
        let plan = ReadPlan {
            index: way.index,
            partial: partial.map(Arc::new),
            order: if way.walk.is_some() { order.into() } else { Vec::new() },
            walk: way.walk,
            covered: covered_prefix(table, way, columns).filter(|_| !computes),
            skips_duplicates: hints.ignores_duplicates,
            hashed: positions.filter(|(own, _)| is_hashed(own)).map(|(own, at)| (own.place, at)).collect(),
            bounds: comparisons(&way.taken),
            exact: (0..way.taken.len()).filter(|at| is_volatile(&way.taken[*at])).collect(),
            tests: comparisons(&tested),
            grouping,
            columns: used(request.notes.remote.is_some()).filter_map(VtabColumn::position).collect(),
            indexed_terms: way.indexed_terms,
            null_safe: (0..way.taken.len()).filter(|at| way.taken[*at].matches_null).collect(),
            computed: if computes { hidden_terms(table) } else { Vec::new() },
            arguments: valued.iter().map(|own| argument(arguments, own)).collect(),
            ..ReadPlan::default()
        };
        (plan, way.hashed_cost(&hashed).max(way.least_join_cost(table)))
    }

    /// Adds the plans for partial indexes that only apply for some values of the parameters.
    fn add_alternatives(
        &self,
        (request, info): (&Request, &IndexInfo),
        plan: &mut ReadPlan,
        (asked, needs): (&[Asked], Needs<'_>),
        arguments: &mut Vec<usize>,
    ) {
        for index in 0..self.source.table.indexes.len() {
            let Some(mut assumed) = assumptions(&self.source.table, index, asked) else { continue };
            let (way, partial) = self.choose(request, &mut assumed, needs);
            if way.index == Some(index) {
                let changed = assumed.iter().zip(asked).filter(|(_, before)| before.literal.is_none());
                let conditions = changed
                    .filter_map(|(own, _)| own.literal.clone().map(|value| (argument(arguments, own), value)))
                    .collect();
                let (other, _) = self.read_plan((request, info), (&way, partial), (&assumed, needs), arguments);
                plan.alternatives.push(Alternative { conditions, plan: other.into() });
            }
        }
        // SQLite is promised the order by all of them, or by none.
        let promise_order = |plan: &mut ReadPlan| {
            if !has_order(plan) {
                (plan.order, plan.indexed_terms, plan.covered) = (needs.order.into(), Some(0), None);
            }
        };
        if has_order(plan) || needs.limit.is_some() && plan.alternatives.iter().any(|other| has_order(&other.plan)) {
            promise_order(plan);
            plan.alternatives.iter_mut().for_each(|other| promise_order(Arc::make_mut(&mut other.plan)));
        }
    }

    /// Keeps a plan under its description, by which SQLite will ask for it.
    fn offer(&self, plan: ReadPlan, info: &mut IndexInfo) {
        let table = &self.source.table;
        let (mut description, mut plans) =
            (plan.describe(table), self.source.plans.lock().unwrap_or_else(PoisonError::into_inner));
        // Names with spaces can make different plans read the same.
        while plans.get(&description).is_some_and(|other| **other != plan) {
            description.push(' ');
        }
        spare_next_allocation();
        info.set_idx_str(&description);
        info.set_order_by_consumed(has_order(&plan));
        let bytes = description.len() + plan.bytes();
        if plans.insert(description, Arc::new(plan)).is_none() {
            self.source.shared.plan_bytes.fetch_add(bytes, std::sync::atomic::Ordering::Relaxed);
        }
    }

    /// Whether to group rows here, if SQLite needs them in this order, or only grouped. With a limit, an order may be
    /// needed for a few rows only, and SQLite keeps no others. In a join SQLite sorts the result instead: lookups in
    /// the order of the scan find most rows in the page of the previous one.
    fn groups(&self, order: &[SortTerm], wanted: &DistinctMode, hints: &PlanHints) -> bool {
        !hints.has_join
            && !order.is_empty()
            && order
                .iter()
                .all(|(place, is_descending)| !is_descending && grouped::groups(&self.source.table, Some(*place)))
            && match wanted {
                DistinctMode::Grouped => true,
                DistinctMode::Ordered => hints.groups_without_limit,
                _ => false,
            }
    }

    /// The columns that are used according to SQLite's mask, whose last bit stands for all further ones.
    fn used(&self, mask: u64) -> impl Iterator<Item = VtabColumn> {
        let last = u64::BITS as usize - 1;
        self.places.iter().enumerate().filter(move |(at, _)| mask >> (*at).min(last) & 1 == 1).map(|(_, place)| *place)
    }

    /// The positions of the used columns besides the id; `None` if the revision is used.
    fn stored_columns(&self, mask: u64) -> Option<Vec<usize>> {
        let id = self.source.table.id_column().map_or(VtabColumn::RowId, VtabColumn::Column);
        self.used(mask).filter(|column| *column != id).map(VtabColumn::position).collect()
    }

    /// The column with SQLite's number.
    fn place(&self, column: c_int) -> Option<VtabColumn> {
        let place = usize::try_from(column).ok().and_then(|column| self.places.get(column)).copied();
        if column == self.id || column < 0 { Some(VtabColumn::RowId) } else { place }
    }

    /// The plain or hidden column that has the values of a column in this collation. Without one, a condition is useless.
    fn with_collation(&self, place: VtabColumn, collation: &str) -> Option<VtabColumn> {
        let table = &self.source.table;
        if collation.eq_ignore_ascii_case(self.collation(place)) {
            return Some(place);
        }
        let nocase = ["BINARY", "NOCASE"].iter().position(|known| collation.eq_ignore_ascii_case(known))? == 1;
        let term =
            IndexTerm { expression: Expression(vec![Node::Column(table.columns[place.position()?].id)]), nocase };
        term_position(table, &term)
            .map(VtabColumn::Column)
            .filter(|hidden| self.is_hidden_term(*hidden) && *hidden != place)
    }

    fn is_hidden_term(&self, place: VtabColumn) -> bool {
        place.position().is_some_and(|position| position >= self.source.stored.columns.len())
    }

    /// The collation with the same order as our keys.
    fn collation(&self, place: VtabColumn) -> &'static str {
        match place {
            VtabColumn::Column(index) if self.source.table.columns[index].kind == ColumnType::Timestamp => {
                moment::COLLATION
            }
            VtabColumn::Column(index) if self.source.table.is_nocase(index) => "NOCASE",
            _ => "BINARY",
        }
    }
}

fn has_order(plan: &ReadPlan) -> bool {
    plan.walk.is_some() || plan.grouping.is_some() || plan.indexed_terms.is_some()
}

/// The position of a condition's value among a cursor's arguments, to which it is added if necessary.
fn argument(arguments: &mut Vec<usize>, asked: &Asked) -> usize {
    arguments.iter().position(|at| *at == asked.at).unwrap_or_else(|| {
        arguments.push(asked.at);
        arguments.len() - 1
    })
}

/// Lets the index alone answer for a range of times, although its entries do not keep how those are written. The cursor then
/// tests these bounds in place of SQLite.
fn leave_bounded_unread(table: &Table, plan: &mut ReadPlan, needs: Needs<'_>, hints: &PlanHints) {
    let (Some(index), Some(used), Some(&(last, sign))) = (plan.index, needs.columns, plan.bounds.last()) else {
        return;
    };
    let fixed: Vec<usize> = covered_columns(table, &table.indexes[index]).collect();
    let is_time =
        matches!(last.kind(table), ColumnType::Timestamp | ColumnType::Variant | ColumnType::Exact(ExactType::Numeric));
    let is_plain = !has_order(plan)
        && plan.partial.is_none()
        && plan.hashed.is_empty()
        && plan.computed.is_empty()
        && table.is_as_declared();
    if is_time
        && is_plain
        && !sign.is_equal()
        && !hints.casts_constants
        && plan.bounds.iter().all(|(_, sign)| *sign != Sign::NotNull)
        && hints.only_bounded.contains(&last.name(table).to_ascii_lowercase())
        && used.iter().all(|position| fixed.contains(position) || last.position() == Some(*position))
    {
        plan.exact = (0..plan.bounds.len()).filter(|at| plan.bounds[*at].0 == last).collect();
        plan.unread = Some(last);
    }
}

/// How many leading columns of a covering index have to be decoded for the `used` ones.
fn covered_prefix(table: &Table, plan: &ScanPlan, used: Option<&[usize]>) -> Option<usize> {
    let (index, used) = plan.index.zip(used).filter(|_| plan.is_covering)?;
    let needed = covered_columns(table, &table.indexes[index]).zip(1..).filter(|(position, _)| used.contains(position));
    Some(needed.last().map_or(0, |(_, count)| count))
}

/// The share of the rows that pass `LIKE` and `GLOB`, which only SQLite tests.
fn pattern_selectivity(info: &IndexInfo) -> f64 {
    use IndexConstraintOp::{SQLITE_INDEX_CONSTRAINT_GLOB as GLOB, SQLITE_INDEX_CONSTRAINT_LIKE as LIKE};
    let has_pattern = info.constraints().any(|term| term.is_usable() && matches!(term.operator(), LIKE | GLOB));
    if has_pattern { ASSUMED_PATTERN_SELECTIVITY } else { 1.0 }
}

/// Whether a constraint compares a column with values, and not with another column.
fn has_value(info: &IndexInfo, at: usize, operator: IndexConstraintOp) -> bool {
    match operator {
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_LIMIT | IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_OFFSET => false,
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_ISNULL | IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_ISNOTNULL => {
            true
        }
        _ => matches!(info.rhs_value(at), Ok(Some(_))) || info.is_in_constraint(at).unwrap_or_default(),
    }
}

fn sign(operator: &IndexConstraintOp) -> Option<Sign> {
    Some(match operator {
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_EQ | IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_IS => Sign::Equal,
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_GT => Sign::Greater,
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_GE => Sign::AtLeast,
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_LT => Sign::Less,
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_LE => Sign::AtMost,
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_ISNULL => Sign::Null,
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_ISNOTNULL => Sign::NotNull,
        _ => return None,
    })
}
