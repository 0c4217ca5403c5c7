//! Searches over HTTP.

use warp::reply::Response;

use crate::request::{Params, RequestContext, bad};
use crate::response::reply;
use ddb_model::{Failure, Filter, Op, check_table_name};
use ddb_protocol::RowShape;
use ddb_service::{Search, Session};

/// `GET /search?table=&column=&value=`.
pub(crate) async fn search_v0(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let table = request.params.get("table").ok_or_else(|| bad("parameter \"table\" is missing"))?;
    check_table_name(table)?;
    let filters = match (request.params.get("column"), request.params.get("value")) {
        (None, None) => Vec::new(),
        (Some(column), Some(value)) => vec![Filter::new(column, Op::Eq, value)?],
        _ => return Err(bad("parameters \"column\" and \"value\" require each other")),
    };
    search(session, &request, table, filters, RowShape::Search { table: table.into() }).await
}

/// `GET /v1/tables/{table}/rows?filter=&columns=&order=&limit=&cursor=&explain=`.
pub(crate) async fn rows(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    search(session, &request, &request.table, request.params.filters()?, RowShape::Page).await
}

async fn search(
    session: &Session,
    request: &RequestContext,
    table: &str,
    filters: Vec<Filter>,
    shape: RowShape,
) -> Result<Response, Failure> {
    let params = &request.params;
    let (limit, explain, count) = (params.limit()?, switch(params, "explain")?, switch(params, "count")?);
    let (columns, order, cursor) = (params.get("columns"), params.get("order"), params.get("cursor"));
    let search =
        Search { table, filters, words: params.get("match"), columns, order, limit, cursor, explain, count, shape };
    let rows = session.search(search, &request.read_options()).await?;
    Ok(request.read_at(reply::payload("application/json", rows.value), rows.revision))
}

fn switch(params: &Params, name: &str) -> Result<bool, Failure> {
    match params.get(name) {
        None | Some("0" | "false") => Ok(false),
        Some("1" | "true") => Ok(true),
        Some(_) => Err(bad(format!("parameter \"{name}\" must be 1 or 0"))),
    }
}
