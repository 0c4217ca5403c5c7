//! Runs the checks of `CheckedFilters` on the rows of a table, for searches, exports, changes by filter and queues.

use std::sync::Arc;

use tokio::time::Instant;

use super::access_path::AccessPath;
use super::matching_rows::Rows;
use super::numeric_ids::{IdBounds, find_first};
use crate::request::{read_error, run_slice};
use crate::state::Service;
use ddb_model::{CheckedFilters, Failure, Filter, FilterType, Op, Table};
use ddb_sql::index_ends;
use ddb_store::{StoreError, View, try_nonblocking};

/// The filters of a request, with the rows that they are checked against.
#[derive(Clone)]
pub(crate) struct FilterGuard {
    view: View,
    table: Arc<Table>,
    pub(crate) checked: Arc<CheckedFilters>,
    /// The bounds on untyped ids.
    pub(crate) id_bounds: Option<IdBounds>,
}

/// Runs a short read on this thread, unless it has to wait for the disk.
async fn read_sample<T: Send + 'static>(
    service: &Service,
    read: impl Fn() -> Result<T, StoreError> + Send + 'static,
) -> Result<T, Failure> {
    let result = match try_nonblocking(&read) {
        Some(result) => result,
        None => Box::pin(run_slice(&service.node.answers.scan_permits, move || Ok(read()))).await?,
    };
    result.map_err(read_error(&service.group))
}

impl FilterGuard {
    /// Normalizes filters, and binds them to a table.
    pub(crate) async fn new(
        service: &Service,
        view: &View,
        table: &Arc<Table>,
        filters: &[Filter],
    ) -> Result<FilterGuard, Failure> {
        let now_ms = Some(service.group.leaders_time_ms());
        let checked = if filters.iter().any(|filter| filter.sampled_column(table).is_some()) {
            let view = view.clone();
            let table = table.clone();
            let filters = filters.to_vec();
            let check = move || Ok(view.check_filters(&table, &filters, now_ms));
            Box::pin(run_slice(&service.node.answers.scan_permits, check)).await?.map_err(read_error(&service.group))?
        } else {
            CheckedFilters::new(filters, table, &[], now_ms)
        };
        let checked = checked.map_err(|failure| with_url_hint(failure, filters, table, now_ms))?;
        let id_bounds = IdBounds::new(&checked.filters, table);
        Ok(FilterGuard { view: view.clone(), table: table.clone(), checked: Arc::new(checked), id_bounds })
    }

    /// Checks the filters against the table, whichever rows pass.
    pub(crate) async fn check_table(&self, service: &Service, deadline: Instant) -> Result<(), Failure> {
        if self.checked.orders_text_by_relative_time() {
            let checked = self.checked.clone();
            let rows = self.view.scan(&self.table, None);
            let refusals = rows.map(move |found| Ok(checked.check_relative_times(&found?.1).err()));
            if let Some(refusal) = Box::pin(find_first(service, refusals, deadline)).await? {
                return Err(refusal.into());
            }
        }
        Ok(())
    }

    /// As `check_table`, and returns the warning about untyped ids.
    pub(crate) async fn id_warning(&self, service: &Service, deadline: Instant) -> Result<Option<String>, Failure> {
        self.check_table(service, deadline).await?;
        Ok(self.id_bounds.as_ref().and_then(IdBounds::warning))
    }

    /// Shows the filters the extreme values of the index that a path reads, as its ranges may leave out what they cannot
    /// judge.
    pub(crate) async fn probe_index(&self, service: &Service, path: &AccessPath) -> Result<(), Failure> {
        let Some(index) = path.index() else { return Ok(()) };
        let probes = self.checked.index_probes();
        if probes.is_empty() {
            return Ok(());
        }
        let FilterGuard { view, table, checked, .. } = self.clone();
        let probe = move || {
            for (position, conditions) in &probes {
                let filter = &checked.conditions[*position];
                let Some(column) = filter.column() else { continue };
                for key in index_ends(&view, &table, index, column, conditions)? {
                    if let Some(row) = view.row(&table, &key)? {
                        // Its checks note what they see.
                        filter.passes(&row);
                    }
                }
            }
            Ok(())
        };
        read_sample(service, probe).await
    }

    /// The refusal of a write, if one of these rows passes by accident.
    pub(crate) async fn refusal(
        &self,
        service: &Service,
        rows: impl FnOnce() -> Rows,
        deadline: Instant,
    ) -> Result<Option<Failure>, Failure> {
        if !self.checked.may_refuse() {
            return Ok(None);
        }
        let checked = self.checked.clone();
        let refusals = rows().map(move |examined| Ok(examined?.found.and_then(|(_, row)| checked.refusal(&row))));
        let refusal = Box::pin(find_first(service, refusals, deadline)).await?;
        Ok(refusal.or_else(|| Some(self.checked.failure()?.with_consequence("nothing was written"))))
    }
}

/// Whether one of these filters may compare a time with a number, which fails its command.
pub(super) fn may_fail_at_a_row(filters: &[Filter], table: &Table) -> bool {
    filters.iter().any(|filter| {
        matches!(filter.normalized(table, None).op, Op::Typed(FilterType::UnboundedMillis | FilterType::Elapsed, _))
    })
}

/// Adds a hint if the refused filter would be valid with `+` for its blanks.
fn with_url_hint(failure: Failure, filters: &[Filter], table: &Table, now_ms: Option<u64>) -> Failure {
    let is_valid = |filter: &Filter| CheckedFilters::new(std::slice::from_ref(filter), table, &[], now_ms).is_ok();
    let with_plus = |filter: &Filter| Filter { text: filter.text.replace(' ', "+"), ..filter.clone() };
    if filters.iter().find(|filter| !is_valid(filter)).is_some_and(|filter| is_valid(&with_plus(filter))) {
        failure.hint("in a URL + means a blank: write it as %2B")
    } else {
        failure
    }
}
