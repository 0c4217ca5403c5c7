//! The access path of a search for words.

use std::sync::Arc;

use tokio::time::Instant;

use super::{AccessPath, Search};
use crate::session::Session;
use crate::sql::{CancelOnDrop, sql_failure, wait_for_index};
use ddb_model::{Code, Failure, Table};
use ddb_sql::find_words;
use ddb_store::View;

impl Session {
    /// The rows with the words of a search: the best first, unless it has an order. It waits for the index.
    #[crate::boxed]
    pub(super) async fn path_by_words(
        &self,
        (view, table): (&View, &Arc<Table>),
        text: &str,
        search: &Search<'_>,
        deadline: Instant,
    ) -> Result<AccessPath, Failure> {
        if search.cursor.is_some() && search.order.is_none() {
            return Err(Failure::new(Code::BadRequest, "a search for words has no cursor unless it has an order")
                .hint("raise the limit, or add order=row_id"));
        }
        let (is_ranked, limit) = (
            search.order.is_none() && !search.count,
            search.limit.filter(|_| search.order.is_none() && search.filters.is_empty()),
        );
        loop {
            let cancellation = CancelOnDrop::until(deadline);
            let (view, table, text, gate, group) =
                (view.clone(), table.clone(), text.to_string(), cancellation.0.clone(), self.group().clone());
            let find = move || {
                find_words((&view, &table), &text, is_ranked, limit, &gate).map_err(|error| sql_failure(error, &group))
            };
            match crate::request::run_slice(&self.service.node.query_permits, find).await {
                Err(failure) if wait_for_index(&failure, deadline).await => {}
                keys => return keys.map(|keys| AccessPath::Keys { index: None, keys: keys.into() }),
            }
        }
    }
}
