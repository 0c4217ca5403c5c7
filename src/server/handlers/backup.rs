//! Backups and dumps over HTTP.

use warp::reply::Response;

use crate::connection::in_flight::SendsBackup;
use crate::request::RequestContext;
use crate::response::reply;
use ddb_model::Failure;
use ddb_service::Session;

/// `GET /v1/dump?table=&schema_only=`.
pub(crate) async fn dump(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let dump = session.dump(tables(&request), request.params.flag("schema_only")?, request.deadline).await?;
    let response = reply::stream("text/plain; charset=utf-8", dump.value);
    Ok(request.read_at(response, dump.revision))
}

fn tables(request: &RequestContext) -> Vec<String> {
    request.params.get("table").into_iter().flat_map(|names| names.split(',')).map(String::from).collect()
}

/// `GET /v1/backup?table=`.
pub(crate) async fn backup(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let backup = session.backup(tables(&request), request.deadline).await?;
    let mut response = reply::stream("application/octet-stream", backup.value);
    response.extensions_mut().insert(SendsBackup);
    Ok(request.read_at(response, backup.revision))
}
