//! Backups over HTTP.

use warp::reply::Response;

use crate::model::Failure;
use crate::server::connection::in_flight::SendsBackup;
use crate::server::reply;
use crate::server::request::RequestContext;
use crate::service::Session;

/// `GET /v1/backup?table=`.
pub(in crate::server) async fn backup(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let tables = request.params.get("table").into_iter().flat_map(|names| names.split(',')).map(String::from);
    let backup = session.backup(tables.collect(), request.deadline).await?;
    let mut response = reply::stream("application/octet-stream", backup.value);
    response.extensions_mut().insert(SendsBackup);
    Ok(request.read_at(response, backup.revision))
}
