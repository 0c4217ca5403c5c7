//! The routes of archivers.

use std::collections::BTreeSet;

use futures::TryStreamExt as _;
use warp::reply::Response;

use crate::connection::in_flight::SendsBackup;
use crate::request::{RequestContext, bad};
use crate::response::reply;
use ddb_model::{Failure, ShardId, excerpt};
use ddb_protocol::parse_archive_confirmation;
use ddb_service::Session;

const FRAMES: &str = "application/octet-stream";

fn parse_shard(text: &str) -> Result<ShardId, Failure> {
    text.parse().map_err(|_| bad(format!("\"{}\" is not a shard", excerpt(text, 40))))
}

/// `GET /v1/archive/point`.
pub(crate) async fn point(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let mut frames = session.archive_snapshot(&BTreeSet::new(), request.deadline).await?;
    Ok(reply::bytes(200, FRAMES, frames.try_next().await?.unwrap_or_default()))
}

/// `GET /v1/archive/snapshot?of=`.
pub(crate) async fn snapshot(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let shards = request.params.get("of").unwrap_or("0").split(',').map(parse_shard).collect::<Result<_, _>>()?;
    let mut response = reply::stream(FRAMES, session.archive_snapshot(&shards, request.deadline).await?);
    response.extensions_mut().insert(SendsBackup);
    Ok(response)
}

/// `GET /v1/archive/log?of=&after=&to=`.
pub(crate) async fn log(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let index =
        |name: &str| request.params.number(name)?.ok_or_else(|| bad(format!("the parameter \"{name}\" is missing")));
    let (shard, after, to) = (parse_shard(request.params.get("of").unwrap_or("0"))?, index("after")?, index("to")?);
    Ok(reply::bytes(200, FRAMES, session.archive_log(shard, after, to, request.deadline).await?))
}

/// `POST /v1/archive`.
pub(crate) async fn confirm(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let confirmation = parse_archive_confirmation(&request.body)?;
    session.confirm_archive(Some(confirmation), request.deadline).await?;
    Ok(reply::json(200, "{}"))
}

/// `DELETE /v1/archive`.
pub(crate) async fn forget(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    session.confirm_archive(None, request.deadline).await?;
    Ok(reply::json(200, "{}"))
}
