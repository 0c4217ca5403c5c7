//! Finds expired rows on the leader, by its clock, and proposes their deletion. While its clock differs from most
//! voters', nothing expires.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::model::{Actor, Condition, Filter, IndexPlan, MAX_TRANSACTION_BYTES, Op, Table, Value, Write, utc};
use crate::replication::Group;
use crate::store::{StoreError, View};

/// The time between two searches.
const SEARCH_INTERVAL: Duration = Duration::from_millis(200);
/// The most rows per write, and its timeout.
const MAX_ROWS: usize = 1_000;
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// The time of the last search.
#[derive(Default)]
pub(super) struct Expiry(Option<Instant>);

impl Expiry {
    /// Deletes the rows that have expired.
    pub(super) async fn run(&mut self, group: &Group) {
        if self.0.is_some_and(|last| last.elapsed() < SEARCH_INTERVAL) {
            return;
        }
        self.0 = Some(Instant::now());
        for table in group.local().expiring() {
            loop {
                let Some(now_ms) = group.agreed_time_ms() else { return };
                let (view, own) = (group.local(), table.clone());
                let row_ids = match crate::world::spawn_blocking(move || expired_rows(&view, &own, now_ms)).await {
                    Ok(Ok(row_ids)) => row_ids,
                    Ok(Err(error)) => return group.note(&error),
                    Err(_) => return,
                };
                if row_ids.is_empty() {
                    break;
                }
                let write = Write::Expire { table: table.name.clone(), row_ids };
                if let Err(failure) = group.propose(&Actor::Trusted, write, None, Instant::now() + WRITE_TIMEOUT).await
                {
                    // The next search tries again.
                    tracing::debug!("rows whose time has come were not deleted: {failure}");
                    return;
                }
            }
        }
    }
}

/// The ids of the first expired rows, found by the index on their expiry time; none while it is being built.
fn expired_rows(view: &View, table: &Arc<Table>, now_ms: u64) -> Result<Vec<String>, StoreError> {
    let column = table.ttl.and_then(|id| table.place_of(id)).map(|place| &table.columns[place].name);
    let now = utc(i128::from(now_ms) * 1_000_000);
    let filter = column.zip(now).and_then(|(column, now)| Filter::new(column, Op::Le, &now).ok());
    let Some(Ok(conditions)) = filter.map(|filter| Condition::bind_all(&[filter], table)) else {
        return Ok(Vec::new());
    };
    let Some(plan) = IndexPlan::best(table, &conditions, None) else { return Ok(Vec::new()) };
    let rows = view.rows_under(table, view.walk(table, &plan).take(MAX_ROWS));
    let due = rows.filter(|row| row.as_ref().map_or(true, |(_, row)| Condition::all_pass(&conditions, row)));
    // The history keeps the rows of a write together.
    let (mut row_ids, mut bytes) = (Vec::new(), 0);
    for row in due {
        let (key, row) = row?;
        row_ids.push(key.text(table));
        bytes += row.values.iter().map(Value::size).sum::<usize>();
        if bytes >= MAX_TRANSACTION_BYTES {
            break;
        }
    }
    Ok(row_ids)
}
