//! Filters such as `id.lt=3` on ids that are integers, but have no type and so compare as texts. A search gets a
//! warning. A write is refused if it would take a row that the numbers leave out.

use std::ops::ControlFlow;
use std::sync::Arc;

use tokio::time::Instant;

use super::matching_rows::Rows;
use crate::request::{TimeSlice, check_deadline, run_slice, store_failure};
use crate::state::Service;
use ddb_model::{Code, Condition, Failure, Filter, KeyRange, NumericIdBound, Table, ValueRef, is_integer_id};
use ddb_store::{StoreError, View};

/// How many ids a warning is based on, so that paging by `id.gt=` stays cheap.
const SAMPLE_SIZE: usize = 256;

/// The numeric bounds of a request on the untyped ids of its table.
#[derive(Clone)]
pub(crate) struct IdBounds {
    table: Arc<Table>,
    bounds: Vec<NumericIdBound>,
}

impl IdBounds {
    /// `None` if there are none.
    pub(crate) fn new(filters: &[Filter], table: &Arc<Table>) -> Option<IdBounds> {
        let bounds = NumericIdBound::all(filters, table);
        (!bounds.is_empty()).then(|| IdBounds { table: table.clone(), bounds })
    }

    pub(crate) fn misjudge(&self, id: &str) -> bool {
        self.bounds.iter().any(|bound| bound.misjudges(id))
    }

    fn advice(&self) -> String {
        format!("create the table with id:int, or use SQL with CAST({} AS INTEGER)", self.bounds[0].filter.column)
    }

    pub(crate) fn warning(&self) -> String {
        let (table, advice) = (&self.table.name, self.advice());
        format!("the ids of table \"{table}\" have no type and are compared as text, so 10 comes before 3; {advice}")
    }

    /// The warning, unless the first ids show that it is not needed.
    pub(crate) async fn sampled_warning(&self, service: &Service, view: &View) -> Result<Option<String>, Failure> {
        let (bounds, view) = (self.clone(), view.clone());
        let is_needed = move || -> Result<bool, StoreError> {
            let (mut rows, mut is_misjudged) = (view.cursor(&bounds.table), false);
            rows.scan(&KeyRange::default())?;
            for _ in 0..SAMPLE_SIZE {
                match rows.advance()?.then(|| rows.id()).transpose()? {
                    Some(id @ ValueRef::Text(text)) if is_integer_id(id) => is_misjudged |= bounds.misjudge(text),
                    other => return Ok(other.is_none() && is_misjudged),
                }
            }
            Ok(true)
        };
        let is_needed =
            run_slice(&service.node.answers.scan_permits, move || is_needed().map_err(store_failure)).await?;
        Ok(is_needed.then(|| self.warning()))
    }

    /// The first of these rows that passes the conditions only because its id is a text.
    pub(crate) async fn first_misjudged(
        &self,
        service: &Service,
        (rows, conditions): (Rows, Vec<Condition>),
        deadline: Instant,
    ) -> Result<Option<String>, Failure> {
        let bounds = self.clone();
        let ids = rows.map(move |examined| {
            let passed = examined?.found.filter(|(_, row)| Condition::all_pass(&conditions, row));
            Ok(passed.map(|(key, _)| key.text(&bounds.table)).filter(|id| bounds.misjudge(id)))
        });
        find_first(service, ids, deadline).await
    }

    /// The error of a write that would take this misjudged row; `None` if not all ids are integers.
    pub(crate) async fn refusal(
        &self,
        service: &Service,
        view: &View,
        id: &str,
        deadline: Instant,
    ) -> Result<Option<Failure>, Failure> {
        let others =
            view.scan(&self.table, None).map(|found| Ok((!is_integer_id((&found?.1.id).into())).then_some(())));
        let message = format!(
            "row {id} of table \"{}\" matches only because its id is compared as text; nothing was written",
            self.table.name
        );
        let has_others = find_first(service, others, deadline).await?.is_some();
        Ok((!has_others).then(|| Failure::new(Code::TypeMismatch, message).hint(self.advice())))
    }
}

/// The first item that is not `None`, searched in time slices.
pub(super) async fn find_first<T: Send + 'static>(
    service: &Service,
    mut items: impl Iterator<Item = Result<Option<T>, StoreError>> + Send + 'static,
    deadline: Instant,
) -> Result<Option<T>, Failure> {
    loop {
        check_deadline(deadline)?;
        let search = move || {
            let slice = TimeSlice::new();
            for _ in (1..).take_while(|results| !slice.is_over(*results)) {
                match items.next().transpose().map_err(store_failure)? {
                    Some(None) => {}
                    last => return Ok(ControlFlow::Break(last.flatten())),
                }
            }
            Ok(ControlFlow::Continue(items))
        };
        match run_slice(&service.node.answers.scan_permits, search).await? {
            ControlFlow::Break(found) => return Ok(found),
            ControlFlow::Continue(rest) => items = rest,
        }
    }
}
