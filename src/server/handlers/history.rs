//! The history over HTTP: the changes of a table, the versions of a row, and the limits.

use warp::reply::Response;

use crate::request::RequestContext;
use crate::response::reply::{at_revision, encoded, json};
use ddb_model::Failure;
use ddb_protocol::{parse_history_limits, span_text};
use ddb_service::{PageRequest, Revisioned, Session};

/// The default number of commands or versions.
const DEFAULT_LIMIT: u64 = 100;
const MAX_LIMIT: u64 = 1_000;

fn limit(request: &RequestContext) -> Result<u64, Failure> {
    Ok(request.params.limit()?.unwrap_or(DEFAULT_LIMIT).min(MAX_LIMIT))
}

/// `GET /v1/tables/{table}/history?since=&limit=&cursor=`, and `GET /v1/history/commands` for all tables.
pub(crate) async fn commands(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let params = &request.params;
    let page = PageRequest { since: params.get("since"), limit: limit(&request)?, cursor: params.number("cursor")? };
    let commands = match request.table.is_empty() {
        true => session.all_commands(page, request.deadline).await?,
        false => session.table_history(&request.table, page, &request.read_options()).await?,
    };
    Ok(request.read_at(encoded(200, &commands)?, commands.revision))
}

/// `GET /v1/tables/{table}/rows/{id}/history?since=&limit=&cursor=`.
pub(crate) async fn versions(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let params = &request.params;
    let page = PageRequest { since: params.get("since"), limit: limit(&request)?, cursor: params.get("cursor") };
    let versions =
        session.row_history(&request.table, (&request.row_id, params.flag("key")?), page, request.deadline).await?;
    Ok(request.read_at(json(200, versions.value), versions.revision))
}

/// `GET /v1/history?at=`.
pub(crate) async fn info(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let info = session.history_info(&request.read_options()).await?;
    Ok(request.read_at(encoded(200, &info.value)?, info.revision))
}

/// `PUT /v1/history`.
pub(crate) async fn limit_history(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let change = |limits| parse_history_limits(&request.body, limits);
    let Revisioned { value: limits, revision } = session.limit_history(change, &request.keyed_options()?).await?;
    let (keep, mb) = (span_text(limits.keep_ms), limits.max_bytes >> 20);
    let body = format!("{{\"keep\":\"{keep}\",\"max_mb\":{mb},\"revision\":{revision}}}");
    Ok(at_revision(json(200, body), revision))
}
