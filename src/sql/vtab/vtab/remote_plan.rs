//! Chooses how a table in other shards is read.

use std::sync::LazyLock;

use quick_cache::sync::Cache;

use crate::plan::{Asked, MIN_ROWS, Needs, ScanPlan, SortTerm, VtabColumn, best, by_row_id, through};
use crate::vtab::pushdown;
use ddb_model::{IndexState, Table};

const MAX_CACHED: usize = 1_024;

/// A table's name, the revision of its schema, its rounded number of rows, and the position of a column.
type SampleKey = (String, u64, u64, usize);

/// The selectivities that earlier queries have sampled. A sample costs more than a small join.
static SELECTIVITIES: LazyLock<Cache<SampleKey, f64>> = LazyLock::new(|| Cache::new(MAX_CACHED));

/// The access path for a table in other shards, whose rows are merged by their ids.
pub(super) fn remote_plan(table: &Table, rows: u64, asked: &[Asked], needs: Needs<'_>, can_search: bool) -> ScanPlan {
    let unordered = best(table, rows, asked, Needs::default());
    let Some(order @ [SortTerm { column: VtabColumn::RowId, is_descending, .. }]) = needs.order.get(..1) else {
        return unordered;
    };
    let is_page = match unordered.index {
        index if !can_search => index.is_none() && !is_descending,
        None => !(*is_descending && unordered.taken.iter().any(|taken| taken.sign.is_equal())),
        // Each shard finds the index again by the tests.
        Some(_) => {
            let is_tested = pushdown::tested(table, &unordered.taken, &[]).len() == unordered.taken.len();
            needs.limit.is_some()
                && is_tested
                && !asked.iter().any(|asked| asked.is_join || asked.place == VtabColumn::RowId && asked.sign.is_equal())
        }
    };
    if is_page {
        ScanPlan { cost: unordered.cost, ..by_row_id(table, rows.max(1) as f64, asked, order) }
    } else {
        unordered
    }
}

/// Chooses among the indexes of a remote table that seem as good for a join as that of `plan`.
pub(super) fn most_selective(
    table: &Table,
    rows: u64,
    asked: &[Asked],
    plan: ScanPlan,
    sample: impl Fn(usize) -> Option<f64>,
) -> ScanPlan {
    if rows < MIN_ROWS || plan.rows <= 1.0 || plan.index.is_none() || !asked.iter().any(|asked| asked.is_join) {
        return plan;
    }
    let ready = (0..table.indexes.len()).filter(|index| table.indexes[*index].state == IndexState::Ready);
    let mut tied: Vec<ScanPlan> =
        ready.filter_map(|index| through(table, index, rows as f64, asked, Needs::default())).collect();
    tied.retain(|other| other.cost <= plan.cost);
    if tied.len() < 2 {
        return plan;
    }
    let selectivity = |column: usize| {
        let key: SampleKey = (table.name.clone(), table.revision, rows, column);
        let cached = SELECTIVITIES.get(&key);
        cached.or_else(|| sample(column).inspect(|share| SELECTIVITIES.insert(key, *share)))
    };
    let share = |plan: &ScanPlan| -> f64 {
        plan.taken
            .iter()
            .filter(|taken| taken.sign.is_equal())
            .filter_map(|taken| selectivity(taken.place.position()?))
            .product()
    };
    tied.into_iter().min_by(|a, b| share(a).total_cmp(&share(b))).unwrap_or(plan)
}
