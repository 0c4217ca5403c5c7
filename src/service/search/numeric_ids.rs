//! Bounds on untyped ids, such as `id.lt=3`. A write is refused if it would take a row only because of the order of the
//! ids. Where they all sort as texts, a number as a bound also gets a warning.

use std::ops::ControlFlow;
use std::sync::Arc;

use tokio::time::Instant;

use super::matching_rows::Rows;
use crate::request::{TimeSlice, check_deadline, run_slice, store_failure};
use crate::state::Service;
use ddb_model::{Code, Condition, Failure, Filter, IdBound, Table};
use ddb_store::StoreError;

/// The bounds of a request on the untyped ids of its table.
#[derive(Clone)]
pub(crate) struct IdBounds {
    table: Arc<Table>,
    bounds: Vec<IdBound>,
}

impl IdBounds {
    /// `None` if there are none.
    pub(crate) fn new(filters: &[Filter], table: &Arc<Table>) -> Option<IdBounds> {
        let bounds = IdBound::all(filters, table);
        (!bounds.is_empty()).then(|| IdBounds { table: table.clone(), bounds })
    }

    /// Whether a row that has passed them would not have in another untyped column.
    pub(crate) fn misjudge(&self, id: &str) -> bool {
        self.bounds.iter().any(|bound| bound.excludes(id))
    }

    fn advice(&self) -> String {
        let column = &self.bounds[0].filter.column;
        if self.table.has_numeric_ids() {
            format!(
                "create the table with id:int or id:text, or use SQL with {column} COLLATE BINARY for the order of texts"
            )
        } else {
            format!("create the table with id:int, or use SQL with CAST({column} AS INTEGER)")
        }
    }

    /// The warning for a table whose ids all sort as texts.
    pub(crate) fn warning(&self) -> Option<String> {
        (!self.table.has_numeric_ids()).then(|| {
            let (table, advice) = (&self.table.name, self.advice());
            format!(
                "the ids of table \"{table}\" have no type and are compared as text, so 10 comes before 3; {advice}"
            )
        })
    }

    /// The first of these rows that passes the conditions only because of the order of the ids.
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

    fn describe(&self, id: &str) -> String {
        let cause = if self.table.has_numeric_ids() {
            "ids that are integers come before all others"
        } else {
            "its id is compared as text"
        };
        format!("row {id} of table \"{}\" matches only because {cause}", self.table.name)
    }

    /// The error of a write that would take this misjudged row.
    pub(crate) fn refusal(&self, id: &str) -> Failure {
        Failure::new(Code::TypeMismatch, format!("{}; nothing was written", self.describe(id))).hint(self.advice())
    }

    /// What a dry run says in its place.
    pub(crate) fn dry_run_warning(&self, id: &str) -> String {
        format!("{}, so the write would be refused; {}", self.describe(id), self.advice())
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
