//! Updates and deletes by filter over HTTP.

use warp::reply::Response;

use crate::request::{DDB_COMMAND, RequestContext, bad};
use crate::response::reply::{at_revision, bulk_error, changed_rows, json, with_notices};
use ddb_model::{Change, Failure, MAX_OPERATIONS, PutMode};
use ddb_protocol::{encode_taken, parse_cells};
use ddb_service::{BulkChanged, BulkError, Revisioned, Session, Take};

/// `PATCH /v1/tables/{table}/rows?filter=&all=&order=&limit=&dry_run=`.
pub(crate) async fn update(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    change_rows(session, &request, Change::Update(parse_cells(&request.body, PutMode::Update)?)).await
}

/// `DELETE /v1/tables/{table}/rows?filter=&all=&order=&limit=&dry_run=`.
pub(crate) async fn delete(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    change_rows(session, &request, Change::Delete).await
}

async fn change_rows(session: &Session, request: &RequestContext, change: Change) -> Result<Response, Failure> {
    if let Some(limit) = request.params.number("limit")? {
        return take_rows(session, request, change, limit).await;
    }
    if request.params.get("order").is_some() {
        return Err(bad("\"order\" goes with \"limit\""));
    }
    let filters = request.params.filters()?;
    match (filters.is_empty(), request.params.flag("all")?) {
        (true, false) => {
            return Err(bad("no filter is given; nothing was written").hint("to change all rows use all=true"));
        }
        (false, true) => return Err(bad("parameters \"filter\" and \"all\" cannot be used together")),
        _ => {}
    }
    // The part of a hashed table continues the command of the one before.
    let options = if session.shard_filter().is_some() { request.write_options()? } else { request.keyed_options()? };
    match session.change_by_filter(&request.table, &filters, change, &options).await {
        Ok(BulkChanged { changed, command, warning }) => {
            let mut response = changed_rows(&changed, &session.notices_with(warning))?;
            response.headers_mut().extend(command.map(|command| (DDB_COMMAND, command.into())));
            Ok(response)
        }
        Err(error) => bulk_error(BulkError { failure: session.with_misfit_hint(error.failure), ..error }),
    }
}

/// Changes the first rows only, and returns them.
async fn take_rows(
    session: &Session,
    request: &RequestContext,
    change: Change,
    limit: u64,
) -> Result<Response, Failure> {
    if !(1..=MAX_OPERATIONS as u64).contains(&limit) {
        return Err(bad(format!("parameter \"limit\" is {limit}; here it is 1 to {MAX_OPERATIONS}")));
    }
    let (filters, options) = (request.params.filters()?, request.keyed_options()?);
    if filters.is_empty() != request.params.flag("all")? {
        return Err(bad("either filters say which rows, or all=true").hint("for example: filter=state=queued"));
    }
    let take = Take { table: &request.table, filters, order: request.params.get("order"), limit: limit as u32, change };
    let (Revisioned { value: rows, revision }, warning) = session.take_rows(take, &options).await?;
    Ok(at_revision(
        json(200, with_notices(encode_taken(&request.table, &rows, revision), &session.notices_with(warning))),
        revision,
    ))
}
