//! Table replacements over HTTP: rows are imported into a hidden table, which takes the place of the old one at one
//! revision.

use std::sync::Arc;

use warp::reply::Response;

use super::write::apply;
use crate::model::{
    Code, Failure, Need, Reason, Refusal, RestoreStep, Table, TableRight, Write, check_name, hidden_name, replacement,
};
use crate::protocol::Replaced;
use crate::replication::ReadWant;
use crate::server::app::App;
use crate::server::query::time_slice::unreadable;
use crate::server::reply::{at_revision, encoded};
use crate::server::request::RequestContext;
use crate::store::View;

/// The name of the restore for the request's path.
fn restore(ask: &RequestContext) -> Result<String, Failure> {
    check_name("replacement", &ask.row_id)?;
    Ok(replacement(&ask.table, &ask.row_id))
}

/// `PUT /v1/tables/{table}/replacements/{replacement}`: creates an empty one with the table's current schema.
pub(in crate::server) async fn begin(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let (restore, table) = (restore(&ask)?, ask.table.clone());
    apply(app, &ask, Write::Restore(RestoreStep::CopyWhole { restore, table })).await?;
    answer(&ask, 0, app.group.read(&ask.by, ReadWant::default(), ask.deadline).await?.revision())
}

/// `POST /v1/tables/{table}/replacements/{replacement}?yes=`: replaces the table's rows.
pub(in crate::server) async fn end(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let (restore, table) = (restore(&ask)?, ask.table.clone());
    let view = app.group.read(&ask.by, ReadWant::default(), ask.deadline).await?;
    let old = view.rows(&*view.table(&table)?).map_err(unreadable(&app.group))?;
    if !ask.params.flag("yes")? && old > 0 {
        let message = format!("table \"{table}\" has {old} rows, which would be replaced; nothing was changed");
        return Err(Failure::new(Code::ConfirmationNeeded, message).hint("confirm it with yes=true"));
    }
    // If it is sent again with its idempotency key, it gets the old answer, although the rows were already moved.
    let rows = view.filled(&restore, &table).map_err(unreadable(&app.group))?.map_or(old, |(_, rows)| rows);
    let applied = apply(app, &ask, Write::Restore(RestoreStep::Replace { restore, table })).await?;
    answer(&ask, rows, applied.revision)
}

/// `DELETE /v1/tables/{table}/replacements/{replacement}`: removes it; the table keeps its rows.
pub(in crate::server) async fn drop(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let applied = apply(app, &ask, Write::Restore(RestoreStep::Abandon { restore: restore(&ask)? })).await?;
    answer(&ask, 0, applied.revision)
}

fn answer(ask: &RequestContext, rows: u64, revision: u64) -> Result<Response, Failure> {
    Ok(at_revision(encoded(200, &Replaced { table: ask.table.clone(), rows, revision })?, revision))
}

/// The hidden table that an import fills: with the table's own name, and with its name in writes.
pub(super) fn copy(app: &App, view: &View, table: &str, name: &str) -> Result<(Arc<Table>, String), Failure> {
    check_name("replacement", name)?;
    view.check(Need::Table(TableRight::Write, table))?;
    let restore = replacement(table, name);
    let copy = view.filled(&restore, table).map_err(unreadable(&app.group))?;
    let (copy, _) = copy.ok_or_else(|| Refusal::from(Reason::RestoreEnded {}))?;
    let mut shown = Table::clone(&copy);
    shown.name = table.into();
    Ok((Arc::new(shown), hidden_name(&restore, table)))
}

/// The error of a write to such a table, with the real name in its message.
pub(super) fn worded(failure: Failure, written: &str, table: &str) -> Failure {
    if written == table { failure } else { Failure { message: failure.message.replace(written, table), ..failure } }
}
