//! `--limit` of update and delete: takes the next rows of a queue, and with `--wait` follows the change feed until it
//! has got one.

use std::time::{Duration, SystemTime};

use tokio::time::{Instant, sleep, timeout_at};

use super::show::check_returning;
use crate::commands::watch::wait_for_change;
use crate::context::Context;
use crate::error::{CliError, exit};
use ddb_client::{ChangeRows, Client, Search};
use ddb_model::{Filter, Op, Value, instant, relative_time, stored_instant};
use ddb_protocol::RowObject;

/// The pause after a request that found no leader, and the least one before a row that seems due is tried again.
const PAUSE: Duration = Duration::from_millis(100);

/// The longest time for which one request is sent again. Nodes remember its idempotency key for twice as long.
const MAX_RETRY_TIME: Duration = Duration::from_secs(300);

/// Takes up to `limit` rows, and at least one, if the table has the columns `returning`.
///
/// # Errors
/// Exit code 4 if there was none within `wait`.
pub(super) async fn take(
    client: &Client,
    rows: &ChangeRows,
    (order, limit): (Option<&str>, u64),
    wait: Option<Duration>,
    returning: &[String],
    context: &Context,
) -> Result<Vec<RowObject>, CliError> {
    let deadline = Instant::now() + wait.unwrap_or_default();
    let (mut has_answered, mut unchecked) = (false, returning);
    loop {
        // The wait never cuts a request short: it may have taken a row. For the same reason a request outlasts an
        // outage, as only its own retries can learn that.
        let left = Duration::from_secs(deadline.duration_since(Instant::now()).min(MAX_RETRY_TIME).as_secs());
        let request = async {
            check_returning(&client.until(left.max(client.timeout())), &rows.table, unchecked).await?;
            Ok::<_, CliError>(client.until(left.max(client.timeout())).take_rows(rows, order, limit).await?)
        };
        let result = request.await;
        // If no node has ever answered, the address is probably wrong.
        has_answered |= !result.as_ref().is_err_and(|error| error.exit() == exit::UNREACHABLE);
        let taken = match result {
            Err(error) if error.is_outage() && has_answered && Instant::now() < deadline => {
                sleep(PAUSE).await;
                continue;
            }
            taken => taken?,
        };
        if !taken.rows.is_empty() {
            return Ok(taken.rows);
        }
        unchecked = &[];
        if Instant::now() >= deadline {
            break;
        }
        // The feed is silent during an outage too, so a last request tells whether the queue is empty.
        timeout_at(deadline, wait_for_candidate(client, rows, taken.revision, context)).await.unwrap_or(Ok(()))?;
    }
    let waited = wait.map_or(String::new(), |wait| format!(" after {wait:?}"));
    let message = format!("no row of {} passes{waited}; nothing was changed", rows.table);
    Err(CliError::Result { exit: exit::NOT_FOUND, message })
}

/// Returns when a row may pass that did not at `revision`: it was changed, or its time has come (`due.le=now`).
async fn wait_for_candidate(
    client: &Client,
    rows: &ChangeRows,
    revision: u64,
    context: &Context,
) -> Result<(), CliError> {
    let now_ms = SystemTime::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as u64);
    let bound = |filter: &Filter| instant(&relative_time(&filter.text, now_ms)?);
    let is_timed = |filter: &Filter| matches!(filter.op, Op::Lt | Op::Le) && bound(filter).is_some();
    let (timed, fixed): (Vec<Filter>, Vec<Filter>) = rows.filters.iter().cloned().partition(is_timed);
    let due = async {
        // No row is due before the earliest one has passed each of these filters.
        let mut longest = None;
        for filter in &timed {
            let (table, filters, order) = (rows.table.clone(), fixed.clone(), Some(filter.column.clone()));
            let search = Search { table, filters, order, limit: Some(1), ..Search::default() };
            let Ok(page) = client.until(client.timeout()).search(&search).next().await else {
                return sleep(PAUSE).await;
            };
            let mut values = page.into_iter().flat_map(|page| page.rows).flat_map(|row| row.data);
            let Some((_, earliest)) = values.find(|(name, _)| *name == filter.column) else { continue };
            let earliest = matches!(earliest, Value::Text(_)).then(|| stored_instant((&earliest).into())).flatten();
            longest = longest.max(earliest.zip(bound(filter)).map(|(earliest, bound)| earliest - bound));
        }
        match longest {
            Some(nanos) => sleep(Duration::from_nanos(nanos.clamp(0, u64::MAX.into()) as u64).max(PAUSE)).await,
            None => std::future::pending().await,
        }
    };
    let changed = wait_for_change(client, &rows.table, &fixed, revision, |change| change.after.is_some(), context);
    tokio::select! {
        changed = changed => changed,
        () = due => Ok(()),
    }
}
