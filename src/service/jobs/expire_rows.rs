//! Finds expired rows on the leader, by its clock, and proposes their deletion. While its clock differs from most
//! voters', nothing expires.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use ddb_model::{
    Actor, Applied, Condition, Effect, Filter, IndexPlan, MAX_TRANSACTION_BYTES, Op, Table, Value, Write, utc,
};
use ddb_replication::Group;
use ddb_store::{StoreError, View};

/// The time between two searches.
const SEARCH_INTERVAL: Duration = Duration::from_millis(200);
/// The most rows per write, and its timeout.
const MAX_ROWS: usize = 1_000;
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// The time of the last search, and of the next one for tables in which foreign keys hold expired rows, by id.
#[derive(Default)]
pub(super) struct Expiry {
    searched: Option<Instant>,
    postponed: BTreeMap<u32, Instant>,
}

/// The next rows to delete, and how many expired rows before them have to stay.
struct Due {
    row_ids: Vec<String>,
    blocked: usize,
}

impl Expiry {
    /// Deletes the rows that have expired.
    pub(super) async fn run(&mut self, group: &Group) {
        if self.searched.is_some_and(|last| last.elapsed() < SEARCH_INTERVAL) {
            return;
        }
        self.searched = Some(Instant::now());
        self.postponed.retain(|_, until| *until > Instant::now());
        for table in group.local().expiring() {
            let (began, mut blocked) = (Instant::now(), 0);
            while !self.postponed.contains_key(&table.id) {
                let Some(now_ms) = group.agreed_time_ms() else { return };
                let (view, own) = (group.local(), table.clone());
                let due = match ddb_world::spawn_blocking(move || deletable_rows(&view, &own, now_ms, blocked)).await {
                    Ok(Ok(due)) => due,
                    Ok(Err(error)) => return group.note(&error),
                    Err(_) => return,
                };
                blocked = due.blocked;
                if due.row_ids.is_empty() {
                    // Looking at rows that stay takes a tenth of the time at most.
                    self.postponed.extend(
                        (blocked > 0).then(|| (table.id, Instant::now() + 10 * began.elapsed().min(WRITE_TIMEOUT))),
                    );
                    break;
                }
                let write = Write::Expire { table: table.name.clone(), row_ids: due.row_ids };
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

/// The first expired rows after the `blocked` ones of which any can be deleted.
fn deletable_rows(view: &View, table: &Arc<Table>, now_ms: u64, mut blocked: usize) -> Result<Due, StoreError> {
    loop {
        let row_ids = expired_rows(view, table, now_ms, blocked)?;
        if row_ids.is_empty() || !view.has_keys(table)? {
            return Ok(Due { row_ids, blocked });
        }
        let write = Write::Expire { table: table.name.clone(), row_ids: row_ids.clone() };
        if !matches!(view.dry_run_write(&write, now_ms)?, Ok(Applied { effect: Effect::Changed { rows: 0, .. }, .. })) {
            return Ok(Due { row_ids, blocked });
        }
        blocked += row_ids.len();
    }
}

/// The ids of the next expired rows, found by the index on their expiry time; none while it is being built.
fn expired_rows(view: &View, table: &Arc<Table>, now_ms: u64, skipped: usize) -> Result<Vec<String>, StoreError> {
    let column = table.ttl.and_then(|id| table.place_of(id)).map(|place| &table.columns[place].name);
    let now = utc(i128::from(now_ms) * 1_000_000);
    let filter = column.zip(now).and_then(|(column, now)| Filter::new(column, Op::Le, &now).ok());
    let Some(Ok(conditions)) = filter.map(|filter| Condition::bind_all(&[filter], table)) else {
        return Ok(Vec::new());
    };
    let Some(plan) = IndexPlan::best(table, &conditions, None) else { return Ok(Vec::new()) };
    let rows = view.rows_under(table, view.walk(table, &plan).skip(skipped).take(MAX_ROWS));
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
