//! Takes the next rows of a queue: changes the first matching rows and returns them, in one step.
//!
//! The write names more rows than it takes, and takes the first of them that still match when it is applied. So
//! concurrent workers get different rows, and few of them have to try again.

use warp::reply::Response;

use super::read::dry_run_write;
use super::warnings::history_lost;
use crate::model::{Applied, Change, Code, Effect, Failure, MAX_OPERATIONS, Order, ReadRow, Write};
use crate::protocol::encode_taken;
use crate::replication::ReadWant;
use crate::server::app::App;
use crate::server::query::access_path::bound;
use crate::server::query::first_rows::first_rows;
use crate::server::query::time_slice::in_time;
use crate::server::reply::{at_revision, json, with_warnings};
use crate::server::request::{RequestContext, bad};
use crate::server::slow_log::Wait;

/// How many more rows are named than are taken.
const SPARE_ROWS: usize = 63;

/// `PATCH` and `DELETE /v1/tables/{table}/rows?filter=&order=&limit=&dry_run=`.
pub(super) async fn take(app: &App, ask: &RequestContext, change: Change, limit: u64) -> Result<Response, Failure> {
    let most = usize::try_from(limit).ok().filter(|most| (1..=MAX_OPERATIONS).contains(most));
    let most = most.ok_or_else(|| bad(format!("parameter \"limit\" is {limit}; here it is 1 to {MAX_OPERATIONS}")))?;
    let filters = ask.params.filters()?;
    let (dry, is_all) = (ask.params.flag("dry_run")?, ask.params.flag("all")?);
    if filters.is_empty() != is_all {
        return Err(bad("either filters say which rows, or all=true").hint("for example: filter=state=queued"));
    }
    // The digest of the key covers the request without its rows, which may differ from one attempt to the next.
    let template = Write::TakeRows {
        table: ask.table.clone(),
        row_ids: Vec::new(),
        filters: filters.clone(),
        change,
        most: most as u32,
    };
    let key = ask.key(&template)?;
    loop {
        let view = ask.trace.waits(Wait::Quorum, app.group.read(&ask.by, ReadWant::default(), ask.deadline)).await?;
        let table = view.table(&ask.table)?;
        let order = ask.params.get("order").map(|order| Order::parse(&table, order)).transpose()?.flatten();
        let conditions = bound(&filters, &table, app.group.leaders_time_ms())?;
        let found = first_rows(app, &view, &table, &conditions, order, most + SPARE_ROWS, ask.deadline).await?;
        if found.is_empty() && (dry || key.is_none()) {
            return Ok(answer(&ask.table, &[], view.revision(), None));
        }
        let mut write = template.clone();
        if let Write::TakeRows { row_ids, .. } = &mut write {
            *row_ids = found;
        }
        let revision = view.revision();
        let done = if dry {
            dry_run_write(app, view, write).await.map(|applied| Applied { revision, ..applied })
        } else {
            ask.trace.waits(Wait::Write, app.propose(ask, write, key.clone(), ask.deadline)).await
        };
        match done {
            Ok(Applied { revision, effect: Effect::Taken(rows) }) => {
                let warning = if dry { None } else { history_lost(app, ask, revision, rows.len() as u64).await };
                return Ok(answer(&ask.table, &rows, revision, warning));
            }
            Ok(other) => return Err(Failure::internal(format!("the taking of rows was answered with {other:?}"))),
            // Other writes took all of them, but there may be more.
            Err(failure) if failure.code == Code::Conflict && in_time(ask.deadline).is_ok() => {}
            Err(failure) => return Err(failure),
        }
    }
}

fn answer(table: &str, rows: &[ReadRow], revision: u64, warning: Option<String>) -> Response {
    at_revision(json(200, with_warnings(encode_taken(table, rows, revision), warning.as_slice())), revision)
}
