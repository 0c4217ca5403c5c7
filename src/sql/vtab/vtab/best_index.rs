//! Answers SQLite's planner: turns the conditions and the order that it offers into a plan with a cost.

use std::ffi::c_int;
use std::sync::Arc;

use rusqlite::Result;
use rusqlite::vtab::{DistinctMode, IndexConstraintOp, IndexFlags, IndexInfo, OrderBy};

use super::Tab;
use super::remote_plan::{most_selective, remote_plan};
use crate::limits::spare_next_allocation;
use crate::plan::{
    Alternative, Asked, Needs, PlanHints, ReadPlan, ScanPlan, Sign, SortTerm, TieRules, VtabColumn, add_estimates,
    assumptions, best, hidden_terms, keeps_order, with_implied_indexes,
};
use crate::query::Request;
use crate::remote::OrderedSearch;
use crate::vtab::{grouped, pushdown};
use ddb_model::{ColumnType, ExactType, Table, Walk, covered_columns};

const ASSUMED_PATTERN_SELECTIVITY: f64 = 0.25;

/// The ties of a remote table follow its plan, which therefore assumes this size unless the table is joined.
const ASSUMED_REMOTE_ROWS: u64 = 1 << 20;

impl Tab {
    /// The best access path, and the table as it sees it if it has a partial index.
    fn choose(&self, request: &Request, asked: &mut [Asked], needs: Needs<'_>) -> (ScanPlan, Option<Table>) {
        let (table, rows, order) = (&*self.source.table, self.source.rows, needs.order);
        if let Some(remote) = &request.env.remote {
            let rows = if request.env.hints().has_one_table { ASSUMED_REMOTE_ROWS } else { rows };
            let can_search = remote.tables.supports_ordered_search() && OrderedSearch::suits(table);
            let plan = remote_plan(table, rows, asked, needs, can_search);
            let selectivity = |column| remote.selectivity(table, column, &request.env.budget);
            return (most_selective(table, rows, asked, plan, selectivity), None);
        }
        // A write to a hashed table finds its shard by the ids that it reads.
        if request.env.reads.is_some() && request.view.distribution(&table.name).is_hashed() {
            let by_id: Vec<Asked> = asked.iter().filter(|asked| asked.place == VtabColumn::RowId).cloned().collect();
            return (best(table, rows, &by_id, Needs { order, ..Needs::default() }), None);
        }
        let (view, scanned) = self.source.location(request);
        if !asked.iter().any(|asked| asked.place == VtabColumn::RowId && asked.sign.is_equal()) {
            add_estimates(view, &self.source.stored, rows, asked);
        }
        let partial = with_implied_indexes(table, asked);
        let planned = partial.as_ref().unwrap_or(table);
        let mut way = best(planned, rows, asked, needs);
        let is_unsorted = |index| !keeps_order(view, scanned, index, &way.order).unwrap_or(false);
        if way.walk.and(way.index).is_some_and(is_unsorted) {
            way = best(planned, rows, asked, Needs { ties: needs.ties, ..Needs::default() });
        }
        let is_partial = way.index.is_some_and(|index| table.indexes[index].columns.is_empty());
        way.is_covering &= !is_partial;
        (way, partial.filter(|_| is_partial))
    }

    /// The order that SQLite asks for.
    fn order(&self, info: &IndexInfo) -> Vec<SortTerm> {
        let term = |by: OrderBy<'_>| Some(SortTerm::new(self.place(by.column())?, by.is_order_by_desc()));
        let order: Vec<SortTerm> = info.order_bys().map(term).collect::<Option<_>>().unwrap_or_default();
        // Only SQLite can sort by revisions, which do not matter after the id.
        let mut deciding = order.iter().take_while(|term| term.column != VtabColumn::RowId);
        if deciding.any(|term| term.column == VtabColumn::Revision) { Vec::new() } else { order }
    }

    /// The `tie_order` under these conditions, unless the result hides it, or the table is remote or looked up by a join.
    fn ties(&self, (request, info): (&Request, &IndexInfo), asked: &[Asked], needs: Needs<'_>) -> Vec<SortTerm> {
        let table = &*self.source.table;
        let hints = request.env.hints();
        let is_page = needs.limit.is_some() && !needs.order.is_empty();
        let has_descending_key = table.name_columns().any(|position| table.is_descending(position));
        // A correlated subquery may rely on such an index for the latest row of each parent.
        let is_descending = || has_descending_key || !hints.has_join && self.directions.has_descending(table);
        let is_lookup = asked.iter().any(|asked| asked.is_join) && !is_page && !is_descending();
        if is_lookup || hints.hides_order.get(&table.id) == Some(&true) || request.env.remote.is_some() {
            return Vec::new();
        }
        let partial = with_implied_indexes(table, asked);
        let rules = TieRules {
            table: partial.as_ref().unwrap_or(table),
            directions: &self.directions,
            asked,
            used: needs.columns,
            // SQLite updates and deletes by rowid, and a join's lookups are quickest in that order.
            may_scan_index: hints.is_query && !hints.has_join,
        };
        let order = self.order(info);
        let is_sorted = |position: &usize| order.iter().any(|term| term.column.position() == Some(*position));
        match info.distinct() {
            DistinctMode::Distinct => rules.distinct_order(Needs { order: &order, ties: &[], ..needs }),
            _ if hints.ignores_duplicates && needs.columns.is_some_and(|used| used.iter().all(is_sorted)) => Vec::new(),
            _ => rules.tie_order(&order),
        }
    }

    /// Offers SQLite the best plan.
    pub(super) fn plan(&self, info: &mut IndexInfo) -> Result<()> {
        let request = self.source.shared.request()?;
        let (table, hints) = (&self.source.table, request.env.hints());
        let mut asked = self.constraints(&request, info, &hints)?;
        let order = self.order(info);
        // SQLite reads all rows for an order that it does not offer.
        let may_stop = matches!(info.distinct(), DistinctMode::Ordered) && !(order.is_empty() && hints.has_order_by);
        let limit = hints.limit.filter(|_| may_stop);
        let columns = self.stored_columns(info.col_used());
        let needs = Needs { order: &order, ties: &[], limit, offset: hints.offset, columns: columns.as_deref() };
        let ties = self.ties((&request, info), &asked, needs);
        // For `DISTINCT`, the ties are the whole order.
        let is_distinct = matches!(info.distinct(), DistinctMode::Distinct) && !ties.is_empty();
        let needs = Needs { order: if is_distinct { &[] } else { needs.order }, ties: &ties, ..needs };
        let (way, partial) = self.choose(&request, &mut asked, needs);
        let mut arguments = Vec::new();
        let (mut plan, cost) = self.read_plan((&request, info), (&way, partial), (&asked, needs), &mut arguments);
        if !way.one && hints.compared.with_volatile.is_empty() && request.env.remote.is_none() {
            self.add_alternatives((&request, info), &mut plan, (&asked, needs), &mut arguments);
        }
        if plan.alternatives.is_empty()
            && plan.exact.is_empty()
            && !way.taken.iter().any(|taken| taken.is_join)
            && request.env.remote.is_none()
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
        info.set_estimated_cost(cost * self.search_order_penalty(info, &hints));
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
        let (table, hints) = (&self.source.table, request.env.hints());
        let is_volatile = |asked: &Asked| {
            !asked.sign.is_null_test()
                && hints.compared.with_volatile.contains(&((table.id, asked.place), asked.sign.is_equal()))
        };
        let mut tested = pushdown::tested(table, asked, &way.taken);
        tested.retain(|asked| !is_volatile(asked));
        // Shards return the rows with given ids in ascending order only.
        let is_remote_order = request.env.remote.is_some() && way.walk == Some(Walk::Backward);
        // The same rows would be read for each row of another table.
        let repeats = !way.one && !is_remote_order && !way.taken.iter().any(|taken| taken.is_join);
        let is_hashed = |asked: &&Asked| {
            let is_equijoin = asked.is_join && asked.sign == Sign::Equal && asked.place != VtabColumn::Revision;
            repeats && is_equijoin && !asked.matches_null && !is_volatile(asked)
        };
        let mut hashed: Vec<Asked> = way.others(asked).filter(is_hashed).cloned().collect();
        hashed.extend(self.midnight_joins(info).iter().filter(is_hashed).cloned());
        let untested = hashed.iter().filter(|hashed| tested.iter().all(|tested| tested.at != hashed.at));
        let valued: Vec<&Asked> = way.taken.iter().chain(&tested).chain(untested).collect();
        let is_in_order = way.order.first().is_some_and(|term| !term.is_tie);
        // Rows that the cursor may have to sort cannot be grouped.
        let may_group = !is_in_order
            && way.indexed_terms.is_none()
            && way.walk.and(way.index).is_none()
            && !request.env.report.crowded.load(std::sync::atomic::Ordering::Relaxed)
            && !way.one;
        let grouping = (may_group && self.groups(order, &info.distinct(), &hints)).then(|| {
            let by: Vec<VtabColumn> = order.iter().map(|term| term.column).collect();
            // The mask does not tell whether the rowid is used.
            let rowid = table.has_rowid().then_some(VtabColumn::RowId);
            let kept = self.used(info.col_used()).chain(rowid).filter(|place| !by.contains(place)).collect();
            (by, kept)
        });
        let comparisons = |all: &[Asked]| all.iter().map(|own| (own.place, own.sign)).collect();
        let used = |is_needed: bool| self.used(info.col_used()).filter(move |_| is_needed);
        let computes = used(hints.compared.has_index_terms)
            .chain(valued.iter().map(|own| own.place))
            .chain(way.order.iter().map(|term| term.column))
            .any(|place| self.is_hidden_term(place));
        let positions = valued.iter().zip(0..).skip(way.taken.len());
        let plan = ReadPlan {
            index: way.index,
            partial: partial.map(Arc::new),
            order: way.order.clone(),
            walk: way.walk,
            covered: covered_prefix(table, way, columns).filter(|_| !computes),
            skips_duplicates: hints.ignores_duplicates,
            hashed: positions.filter(|(own, _)| is_hashed(own)).map(|(own, at)| (own.place, at)).collect(),
            bounds: comparisons(&way.taken),
            exact: (0..way.taken.len()).filter(|at| is_volatile(&way.taken[*at])).collect(),
            by_text: way
                .taken
                .iter()
                .map(|own| self.orders_ids_as_texts(info, (own.at, own.place, own.sign)))
                .collect(),
            tests: comparisons(&tested),
            grouping,
            columns: used(request.env.remote.is_some()).filter_map(VtabColumn::position).collect(),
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
            let ties = self.ties((request, info), &assumed, needs);
            let (way, partial) = self.choose(request, &mut assumed, Needs { ties: &ties, ..needs });
            // An index that changes the order of ties does so whatever it costs, and so comes first.
            let changes_ties = ties != needs.ties;
            if way.index == Some(index) || changes_ties {
                let changed = assumed.iter().zip(asked).filter(|(_, before)| before.literal.is_none());
                let conditions = changed
                    .filter_map(|(own, _)| own.literal.clone().map(|value| (argument(arguments, own), value)))
                    .collect();
                let (other, _) = self.read_plan((request, info), (&way, partial), (&assumed, needs), arguments);
                let position = if changes_ties { 0 } else { plan.alternatives.len() };
                plan.alternatives.insert(position, Alternative { conditions, plan: other.into() });
            }
        }
        // SQLite is promised the order by all of them, or by none.
        let order = self.order(info);
        let promise_order = |plan: &mut ReadPlan| {
            if !has_order(plan) {
                plan.order = [&order[..], &plan.order[..]].concat();
                (plan.walk, plan.indexed_terms, plan.covered) = (None, Some(0), None);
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
        let (mut description, mut plans) = (plan.describe(table), self.source.plans.lock());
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
            && order.iter().all(|term| !term.is_descending && grouped::groups(&self.source.table, Some(term.column)))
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
}

/// Whether a plan gives the order that SQLite asks for.
fn has_order(plan: &ReadPlan) -> bool {
    plan.grouping.is_some() || plan.order.first().is_some_and(|term| !term.is_tie)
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
        && plan.walk.is_none_or(|walk| walk == Walk::Forward)
        && plan.indexed_terms.is_none()
        && plan.partial.is_none()
        && plan.hashed.is_empty()
        && plan.computed.is_empty()
        && table.is_stored_in_order();
    if is_time
        && is_plain
        && !sign.is_equal()
        && !hints.casts_constants
        && plan.bounds.iter().all(|(_, sign)| *sign != Sign::NotNull)
        && hints.only_bounded.contains(&(table.id, last))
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
