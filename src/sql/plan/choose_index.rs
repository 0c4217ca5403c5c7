//! The access path of a virtual table: a full scan, the row id, or an index.
//!
//! SQLite asks for the best one before any value is known.

use std::cmp::{Ordering, Reverse};
use std::ffi::c_int;

use super::index_order::{SortTerm, begins_with_lists, has_columns, index_walk};
use ddb_model::{ColumnType, Ids, IndexState, Table, Value, Walk, covered_columns};

/// A column of a virtual table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum VtabColumn {
    RowId,
    Column(usize),
    Revision,
}

impl VtabColumn {
    /// The column at this position of the table.
    pub(crate) fn at(table: &Table, position: usize) -> VtabColumn {
        if table.id_column() == Some(position) { VtabColumn::RowId } else { VtabColumn::Column(position) }
    }

    pub(crate) fn position(self) -> Option<usize> {
        if let VtabColumn::Column(position) = self { Some(position) } else { None }
    }

    /// The type of its values.
    pub(crate) fn kind(self, table: &Table) -> ColumnType {
        match self {
            VtabColumn::Column(position) => table.columns[position].kind,
            VtabColumn::RowId if table.ids() == Ids::Text => ColumnType::Text,
            VtabColumn::RowId | VtabColumn::Revision => ColumnType::Int,
        }
    }

    pub(crate) fn is_nocase(self, table: &Table) -> bool {
        matches!(self, VtabColumn::Column(position) if table.is_nocase(position))
    }

    pub(super) fn is_nullable(self, table: &Table) -> bool {
        matches!(self, VtabColumn::Column(position) if !table.columns[position].not_null)
    }

    pub(crate) fn name(self, table: &Table) -> &str {
        match self {
            // The hidden column of an exact table yields its name to a declared one.
            VtabColumn::RowId
                if table.is_exact()
                    && table.hides_ids()
                    && table.columns.iter().any(|column| column.name.eq_ignore_ascii_case("row_id")) =>
            {
                "_ddb_rowid"
            }
            VtabColumn::RowId => table.id_name(),
            VtabColumn::Column(column) => &table.columns[column].name,
            VtabColumn::Revision => "_revision",
        }
    }
}

/// A comparison operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) enum Sign {
    /// `=`, with a value that is known only when the query runs.
    Equal,
    /// `=`, with a literal number.
    Literal,
    /// `IN`: equal to any value of a list, which is passed as a whole.
    AnyOf,
    Greater,
    AtLeast,
    Less,
    AtMost,
    /// `IS NULL` and `IS NOT NULL`. They are never sent to another shard.
    Null,
    NotNull,
}

impl Sign {
    const WORDS: [(&'static str, Sign); 9] = [
        ("=", Sign::Equal),
        ("==", Sign::Literal),
        ("=any", Sign::AnyOf),
        (">", Sign::Greater),
        (">=", Sign::AtLeast),
        ("<", Sign::Less),
        ("<=", Sign::AtMost),
        ("is null", Sign::Null),
        ("is not null", Sign::NotNull),
    ];

    /// The operator in the text of a plan.
    pub(crate) fn word(self) -> &'static str {
        Self::WORDS.iter().find(|(_, sign)| *sign == self).map_or("=", |(word, _)| word)
    }

    pub(crate) fn is_equal(self) -> bool {
        matches!(self, Sign::Equal | Sign::Literal | Sign::AnyOf | Sign::Null)
    }

    pub(crate) fn is_null_test(self) -> bool {
        matches!(self, Sign::Null | Sign::NotNull)
    }

    /// Whether a value with this ordering relative to the other one passes.
    pub(crate) fn holds(self, order: Ordering) -> bool {
        match self {
            Sign::Equal | Sign::Literal | Sign::AnyOf | Sign::Null => order.is_eq(),
            Sign::NotNull => order.is_ne(),
            Sign::Greater => order.is_gt(),
            Sign::AtLeast => order.is_ge(),
            Sign::Less => order.is_lt(),
            Sign::AtMost => order.is_le(),
        }
    }
}

/// A condition that SQLite offers to the virtual table.
#[derive(Clone, Debug)]
pub(crate) struct Asked {
    /// Its position among all conditions offered.
    pub(crate) at: usize,
    pub(crate) place: VtabColumn,
    pub(crate) sign: Sign,
    /// The other side, if it is a literal.
    pub(crate) literal: Option<Value>,
    /// Whether an index on the column finds all rows that pass.
    pub(crate) is_indexable: bool,
    /// Whether the other side may be a column of another table.
    pub(crate) is_join: bool,
    /// Whether it is `IS` with a value that may be null.
    pub(crate) matches_null: bool,
    /// The share of the rows that pass, if there is a sample.
    pub(crate) selectivity: Option<f64>,
}

impl Asked {
    /// The estimated number of rows that pass, out of `rows`. A bound leaves a quarter, as SQLite assumes as well.
    fn narrow(&self, rows: f64) -> f64 {
        match self.selectivity {
            Some(selectivity) => rows * selectivity,
            None if self.sign.is_equal() => rows.sqrt(),
            None if self.sign == Sign::NotNull => rows,
            None => rows / 4.0,
        }
        .max(1.0)
    }
}

/// The cost of a row that is looked up after its entry in an index.
const LOOKUP_COST: f64 = 3.0;

/// The cost of sorting a row.
const SORT_COST: f64 = 2.0;

/// How many times a row costs more if an index is read group by group.
const GROUP_COST: f64 = 4.0;

/// About how many rows a cursor sorts in one pass over its input.
const ROWS_PER_PASS: f64 = 200_000.0;

/// A plan to read a table.
#[derive(Debug)]
pub(crate) struct ScanPlan {
    pub(crate) number: c_int,
    /// The position of the index; `None` to read by row id.
    pub(crate) index: Option<usize>,
    /// The conditions whose values are needed.
    pub(crate) taken: Vec<Asked>,
    /// The estimated number of rows read.
    pub(crate) rows: f64,
    /// The estimated cost, in rows read sequentially.
    pub(crate) cost: f64,
    /// Whether at most one row can match.
    pub(crate) one: bool,
    /// The order of its rows; empty if it has none that is needed.
    pub(crate) order: Vec<SortTerm>,
    /// How it is read, if that gives the order.
    pub(crate) walk: Option<Walk>,
    /// If no single walk gives the order: how many of its terms the index gives, group by group. With 0, all rows are sorted.
    pub(crate) indexed_terms: Option<usize>,
    /// Whether the index has all the columns that are needed.
    pub(crate) is_covering: bool,
}

/// What SQLite needs of the rows.
#[derive(Clone, Copy, Default)]
pub(crate) struct Needs<'a> {
    pub(crate) order: &'a [SortTerm],
    /// The `tie_order`, which every plan must keep.
    pub(crate) ties: &'a [SortTerm],
    /// After about how many rows it may stop.
    pub(crate) limit: Option<f64>,
    /// How many of those rows it skips.
    pub(crate) offset: f64,
    /// The positions of the columns besides the id; `None` for whole rows.
    pub(crate) columns: Option<&'a [usize]>,
}

impl ScanPlan {
    /// The conditions that do not narrow what it reads.
    pub(crate) fn others<'a>(&self, asked: &'a [Asked]) -> impl Iterator<Item = &'a Asked> {
        asked.iter().filter(|asked| self.taken.iter().all(|taken| taken.at != asked.at))
    }

    /// The estimated number of rows that pass all conditions.
    pub(crate) fn matching_rows(&self, asked: &[Asked]) -> f64 {
        self.others(asked).fold(self.rows, |rows, asked| asked.narrow(rows))
    }

    /// Its cost if the rows are needed in an order, and perhaps only the first ones.
    pub(super) fn ordered_cost(&self, asked: &[Asked], limit: Option<f64>) -> f64 {
        let cost = self.cost * self.indexed_terms.map_or(1.0, |terms| GROUP_COST + 1.0 / terms as f64);
        match (self.walk, limit) {
            // In the inner loop of a join it would be read to its end.
            (Some(_), Some(limit)) if !self.others(asked).any(|asked| asked.is_join) => {
                cost * (limit / self.matching_rows(asked)).min(1.0)
            }
            (Some(_), _) => cost,
            (None, _) => self.cost + SORT_COST * (self.matching_rows(asked) - 1.0),
        }
    }

    /// Its cost with the sorting that is left to the cursor or to SQLite.
    fn total_cost(&self, table: &Table, asked: &[Asked], needs: Needs<'_>) -> f64 {
        let rows = self.matching_rows(asked);
        match (self.walk, self.indexed_terms) {
            (None, Some(_)) => self.cost * (1.0 + rows / ROWS_PER_PASS) + (SORT_COST + LOOKUP_COST) * rows,
            (None, None) if needs.order.is_empty() => self.cost,
            (Some(_), _) if !self.order.starts_with(needs.order) => {
                self.ordered_cost(asked, None) + SORT_COST * (rows - 1.0)
            }
            _ => self.ordered_cost(asked, needs.limit) * self.share_with_offset(table, asked, needs),
        }
    }

    /// The share of its cost that remains under an `OFFSET`. A skipped row is only looked up to test a condition for
    /// which its entry in the index is not enough.
    fn share_with_offset(&self, table: &Table, asked: &[Asked], needs: Needs<'_>) -> f64 {
        let Some(index) = self.index.filter(|_| self.walk.is_some() && self.indexed_terms.is_none()) else {
            return 1.0;
        };
        let is_in_entry = |taken: &Asked| {
            covered_columns(table, &table.indexes[index]).any(|position| taken.place.position() == Some(position))
        };
        let skips_lookups = || self.others(asked).next().is_none() && self.taken.iter().all(is_in_entry);
        match needs.limit {
            Some(limit) if needs.offset > 0.0 && !self.is_covering && skips_lookups() => {
                let skipped = needs.offset / limit;
                1.0 - skipped + skipped / LOOKUP_COST
            }
            _ => 1.0,
        }
    }

    /// A lookup by rowid in a join costs several scanned rows. Otherwise a large child would always be scanned first.
    pub(crate) fn least_join_cost(&self, table: &Table) -> f64 {
        if table.is_exact() && self.index.is_none() && self.taken.iter().any(|taken| taken.is_join) {
            1.0 + LOOKUP_COST
        } else {
            0.0
        }
    }

    /// Its cost with a hash index for these conditions. SQLite knows no cost of building one, so a part is in each lookup.
    pub(crate) fn hashed_cost(&self, hashed: &[Asked]) -> f64 {
        let rows = hashed.iter().fold(self.rows, |rows, asked| asked.narrow(rows));
        if hashed.is_empty() { self.cost } else { self.cost.min(self.cost.sqrt() + (LOOKUP_COST + 1.0) * rows) }
    }
}

/// The positions of the indexes that can be read. The table itself comes first: `None`, or its key if it has no rowid.
pub(super) fn access_paths(table: &Table, asked: &[Asked]) -> impl Iterator<Item = Option<usize>> {
    let key = table.clustered_key().filter(|_| asked.iter().all(|asked| asked.place != VtabColumn::RowId));
    let first = key.filter(|key| !key.columns.is_empty()).and_then(|key| table.index(&key.name).ok());
    let ready = (0..table.indexes.len()).filter(move |index| table.indexes[*index].state == IndexState::Ready);
    std::iter::once(first).chain(ready.map(Some).filter(move |index| *index != first))
}

/// The plan for one of the `access_paths`.
pub(super) fn plan_path(
    table: &Table,
    index: Option<usize>,
    all: f64,
    asked: &[Asked],
    needs: Needs<'_>,
) -> Option<ScanPlan> {
    match index {
        Some(index) => through(table, index, all, asked, needs),
        None => Some(by_row_id(table, all, asked, needs.order)),
    }
}

/// The plans for an access path that keep the order of ties.
fn candidates(table: &Table, index: Option<usize>, all: f64, asked: &[Asked], needs: Needs<'_>) -> Vec<ScanPlan> {
    let whole = [needs.order, needs.ties].concat();
    let plan = |needs: Needs<'_>| plan_path(table, index, all, asked, needs);
    let Some(ordered) = plan(Needs { order: &whole, ..needs }) else { return Vec::new() };
    if ordered.indexed_terms.is_none() && (ordered.walk.is_some() || needs.ties.is_empty()) {
        return vec![ordered];
    }
    let Some(first_tie) = needs.ties.first() else {
        // Reading by groups may cost more than leaving the order to SQLite.
        return plan(Needs { limit: None, ..needs }).into_iter().chain([ordered]).collect();
    };
    // SQLite's sort is stable, so it is enough that the rows which it finds equal come in order.
    let columns = index.and_then(|index| super::index_columns(table, index)).unwrap_or_default();
    let sorted_later = columns.into_iter().filter(|column| needs.order.iter().any(|term| term.column == *column));
    let mut order: Vec<SortTerm> = sorted_later.map(|column| SortTerm::tie(column, first_tie.is_descending)).collect();
    order.extend(needs.ties);
    let walks = plan(Needs { order: &order, ..needs }).into_iter().chain([ordered]).filter(|plan| plan.walk.is_some());
    let sorted = plan(Needs::default()).map(|plan| ScanPlan { order: whole, indexed_terms: Some(0), ..plan });
    walks.chain(sorted).collect()
}

/// The cheapest plan to read `table`, which has `all` rows, with these conditions.
pub(crate) fn best(table: &Table, all: u64, asked: &[Asked], needs: Needs<'_>) -> ScanPlan {
    let all = all.max(1) as f64;
    let mut paths = access_paths(table, asked).map(|index| candidates(table, index, all, asked, needs));
    let mut plans = paths.next().unwrap_or_default();
    let may_walk = needs.limit.is_some() || !needs.ties.is_empty();
    let is_useful = |plan: &ScanPlan| !plan.taken.is_empty() || plan.walk.is_some() && (may_walk || plan.is_covering);
    plans.extend(paths.flatten().filter(is_useful));
    // SQLite does not count that an ordered plan stops early, and must not avoid it for its full cost.
    let cost = plans.iter().map(|plan| plan.cost).fold(f64::MAX, f64::min);
    // The lookups of a join have no order of ties, but in an exact table they use an index at any size, as in SQLite.
    let is_lookup = |plan: &ScanPlan| plan.taken.iter().any(|taken| taken.is_join && taken.sign.is_equal());
    if table.is_exact() && needs.order.is_empty() && plans.iter().any(is_lookup) {
        plans.retain(|plan| !plan.taken.is_empty());
        // The first of equally cheap plans wins. SQLite prefers a covering index, then the shortest and newest.
        let rank = |index: usize| {
            let is_covering = needs.columns.is_some_and(|used| has_columns(table, index, used))
                || table.clustered_key().is_some_and(|key| key.id == table.indexes[index].id);
            (!is_covering, table.indexes[index].columns.len(), Reverse(index))
        };
        plans.sort_by_key(|plan| plan.index.map(rank));
    }
    let costs = plans.into_iter().map(|plan| (plan.total_cost(table, asked, needs), plan));
    let best = costs.min_by(|(left, _), (right, _)| left.total_cmp(right));
    best.map_or_else(|| by_row_id(table, all, asked, needs.order), |(_, plan)| ScanPlan { cost, ..plan })
}

pub(crate) fn by_row_id(table: &Table, all: f64, asked: &[Asked], order: &[SortTerm]) -> ScanPlan {
    let own = || asked.iter().filter(|own| own.place == VtabColumn::RowId);
    let equal = own().filter(|own| own.sign.is_equal()).min_by_key(|own| own.sign == Sign::AnyOf);
    let own: Vec<&Asked> = match equal {
        Some(equal) => vec![equal],
        None => own().collect(),
    };
    let equal = own.first().filter(|own| own.sign.is_equal());
    let (number, rows) = match equal {
        Some(_) => (1, 1.0),
        None if own.is_empty() => (0, all),
        None => (2, own.iter().fold(all, |rows, bound| bound.narrow(rows))),
    };
    // A number that is not a literal may equal several texts: "7" and "07".
    let one = equal.is_some_and(|own| match own.sign {
        Sign::AnyOf => false,
        sign => sign == Sign::Literal || table.id_type() == Some(ColumnType::Int),
    });
    // The rows are like an index without columns.
    let walk = index_walk(table, &[], 0, order);
    ScanPlan {
        number,
        index: None,
        taken: own.into_iter().cloned().collect(),
        rows,
        cost: rows,
        one,
        order: walk.map_or_else(Vec::new, |_| order.into()),
        walk,
        indexed_terms: None,
        is_covering: false,
    }
}

/// The plan to use an index; `None` for one on expressions.
pub(crate) fn through(table: &Table, position: usize, all: f64, asked: &[Asked], needs: Needs<'_>) -> Option<ScanPlan> {
    let (index, columns) = (&table.indexes[position], super::index_columns(table, position)?);
    let (mut taken, mut fixed) = (Vec::<Asked>::new(), 0);
    for column in columns.iter().take_while(|column| **column != VtabColumn::RowId) {
        let fitting = || asked.iter().filter(|own| own.place == *column && own.is_indexable);
        let Some(equal) = fitting().filter(|own| own.sign.is_equal()).min_by_key(|own| own.matches_null) else {
            taken.extend(fitting().cloned());
            break;
        };
        taken.push(equal.clone());
        fixed += 1;
    }
    let has = |sign: Sign| taken.iter().any(|own| own.sign == sign);
    let is_unique =
        index.unique && fixed == columns.len() && !has(Sign::Null) && !taken.iter().any(|own| own.matches_null);
    let rows = if is_unique { 1.0 } else { taken.iter().fold(all, |rows, own| own.narrow(rows)) };
    // The columns of an index often depend on each other. Lookups that cannot multiply rows should come first in a join.
    let is_underestimated = !is_unique && fixed > 1 && taken.iter().all(|own| own.is_join && own.selectivity.is_some());
    let rows = if is_underestimated { rows.max(taken[0].narrow(all).sqrt()) } else { rows };
    let is_number = |column: &VtabColumn| {
        matches!(column.kind(table).for_commands(), ColumnType::Int | ColumnType::Float | ColumnType::Bool)
    };
    // A sample may be outdated, and a parameter may have a rare value. So an index that narrows anything beats a scan.
    let looked_up = if taken.iter().any(|own| own.selectivity.is_some() && own.sign != Sign::NotNull) {
        rows / (1.0 + LOOKUP_COST * rows / all)
    } else {
        rows
    };
    let may_order = !has(Sign::AnyOf) || begins_with_lists(table, &taken, needs.order);
    let walk = index_walk(table, &columns, fixed, needs.order).filter(|_| may_order);
    let is_short = needs.limit.is_some_and(|limit| limit * GROUP_COST < rows);
    let is_by_groups = walk.is_none() && may_order && (is_short || !needs.ties.is_empty());
    let indexed_terms = Some(super::index_order::indexed_terms(table, &columns, fixed, needs.order))
        .filter(|terms| is_by_groups && *terms > 0);
    let first_term = indexed_terms.and_then(|_| super::unfixed(table, &columns[..fixed], needs.order).next());
    let walk = walk.or(first_term.map(|term| if term.is_descending { Walk::Backward } else { Walk::Forward }));
    let is_covered = |needed: &usize| covered_columns(table, index).any(|position| position == *needed);
    let is_covering = indexed_terms.is_none()
        && walk.is_none_or(|walk| walk == Walk::Forward)
        && needs.columns.is_some_and(|all| all.iter().all(is_covered));
    Some(ScanPlan {
        number: 3,
        index: Some(position),
        rows,
        cost: 1.0 + if is_covering { looked_up } else { LOOKUP_COST * looked_up },
        one: is_unique && columns.iter().all(is_number) && !has(Sign::AnyOf),
        order: walk.map_or_else(Vec::new, |_| needs.order.into()),
        walk,
        indexed_terms,
        is_covering,
        taken,
    })
}

/// Whether an index on a column of this type finds all rows that pass the condition in SQL.
pub(crate) fn serves(kind: ColumnType, sign: Sign) -> bool {
    match kind {
        ColumnType::Int
        | ColumnType::Float
        | ColumnType::Text
        | ColumnType::Timestamp
        | ColumnType::Date
        | ColumnType::Bytes
        | ColumnType::Variant
        | ColumnType::Exact(_)
        | ColumnType::Decimal(_) => true,
        ColumnType::Bool => sign.is_equal() || sign == Sign::NotNull,
        // In SQL numbers come before all texts; in an index, texts that are numbers are sorted among them.
        ColumnType::Any => sign.is_equal() || sign == Sign::NotNull,
        ColumnType::Json => false,
    }
}
