//! Searches over HTTP.

use warp::reply::Response;

use crate::request::{MAX_TIMEOUT, Params, RequestContext, bad, preferences, prefers};
use crate::response::reply;
use ddb_model::{Failure, Filter, Op, check_table_name};
use ddb_protocol::{RowShape, SqlShape};
use ddb_service::{Search, Session, ViewAnswer};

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
    if request.names_view {
        return search_view(session, request, search).await;
    }
    let limit = limit.into_iter().chain(max_page_size(request)).min();
    let rows = session.search(Search { limit, ..search }, &request.read_options()).await?;
    Ok(request.read_at(reply::payload("application/json", rows.value), rows.revision))
}

async fn search_view(session: &Session, request: &RequestContext, search: Search<'_>) -> Result<Response, Failure> {
    let query_time = prefers(&request.headers, "long-query").then_some(MAX_TIMEOUT);
    let content_type = SqlShape::Lines.content_type();
    Ok(match session.search_view(search, query_time, &request.read_options()).await? {
        ViewAnswer::Begun(rows) => request.read_at(reply::payload(content_type, rows.value), rows.revision),
        ViewAnswer::Pending(lines) => reply::stream(content_type, lines),
    })
}

/// The most rows that a request prefers for a page of a table. The answer for a view has no pages.
fn max_page_size(request: &RequestContext) -> Option<u64> {
    let size = preferences(&request.headers).find_map(|preference| preference.strip_prefix("max-page-size="))?;
    size.parse().ok().filter(|size| *size > 0)
}

fn switch(params: &Params, name: &str) -> Result<bool, Failure> {
    match params.get(name) {
        None | Some("0" | "false") => Ok(false),
        Some("1" | "true") => Ok(true),
        Some(_) => Err(bad(format!("parameter \"{name}\" must be 1 or 0"))),
    }
}
