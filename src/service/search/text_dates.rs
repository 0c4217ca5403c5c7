//! Refuses filters such as `until.lt=now` on a column that keeps its times as text.

use std::sync::Arc;

use tokio::time::Instant;

use super::numeric_ids::find_first;
use crate::state::Service;
use ddb_model::{Failure, Filter, Table, TimeBounds};
use ddb_store::View;

/// The refusal, if any row has a date in such a column. Rows that do not match count too: `gt=now` matches no date.
pub(crate) async fn text_date_refusal(
    service: &Service,
    view: &View,
    table: &Arc<Table>,
    filters: &[Filter],
    deadline: Instant,
) -> Result<Option<Failure>, Failure> {
    let bounds = TimeBounds::new(filters, table);
    if bounds.is_empty() {
        return Ok(None);
    }
    let scan = async {
        let refusals = view.scan(table, None).map(move |found| Ok(bounds.check(&found?.1).err().map(Failure::from)));
        find_first(service, refusals, deadline).await
    };
    Box::pin(scan).await
}
