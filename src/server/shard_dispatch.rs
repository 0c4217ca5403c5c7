//! Processing a request in a cluster with shards: it is answered here or forwarded, and routed again if its table moves.

use hyper::HeaderMap;
use warp::reply::Response;

use super::app::App;
use super::request::{DDB_COMMAND, RequestContext};
use super::routes::{Endpoint, Route};
use super::shard_target::target;
use super::{forward, reply};
use ddb_model::{Code, Failure, WriteOutcome};
use ddb_protocol::Written;
use ddb_service::{Head, Route as Destination, Session, Target, Upload};

/// The most bytes of a write that is sent to its shard in a batch.
const MAX_PLAIN_BYTES: usize = 64 << 10;

/// Whether it is a request for one row, which this node can answer by a call to its shard.
fn is_plain(endpoint: Endpoint, request: &RequestContext) -> bool {
    use Endpoint::{DeleteRow, DeleteV0, GetRow, InsertNew, InsertV0, PatchRow, PutRow, UpdateV0};
    matches!(endpoint, GetRow | PutRow | PatchRow | DeleteRow | InsertNew | InsertV0 | UpdateV0 | DeleteV0)
        && request.body.len() <= MAX_PLAIN_BYTES
        && request.params.get("at").is_none()
        && !request.headers.contains_key(DDB_COMMAND)
}

/// Whether the shard has to get the whole request after such a call, to wait for a catalog or to find its leader.
fn needs_forwarding(failure: &Failure, is_write: bool) -> bool {
    use Code::{Forbidden, NoLeader, ShuttingDown, TableMoved, TableNotFound, Unauthenticated};
    match failure.fate {
        WriteOutcome::Unknown => !is_write && failure.code == NoLeader,
        WriteOutcome::NotApplied => {
            matches!(failure.code, TableMoved | TableNotFound | Forbidden | Unauthenticated | ShuttingDown)
        }
    }
}

impl App {
    /// Answers a request whose body has been read.
    pub(super) async fn route_in_shards(
        &self,
        route: &Route,
        session: &mut Session,
        request: RequestContext,
        head: impl Fn(&HeaderMap) -> Head,
    ) -> Result<Response, Failure> {
        let (target, sql_may_write) = target(route.endpoint, &request)?;
        if matches!(target, Target::Node) {
            session.route(&target, None, request.deadline).await?;
            return self.route(route.endpoint, session, request).await;
        }
        let is_write = route.is_write() || sql_may_write;
        let refuse = |failure: Failure| if sql_may_write { Ok(reply::failure(&failure, true)) } else { Err(failure) };
        let key = request.key().ok().flatten().filter(|_| is_write);
        loop {
            let answer = match session.route(&target, key, request.deadline).await {
                Ok(Destination::Here) => self.route(route.endpoint, session, request.attempt()).await,
                Ok(Destination::Forward(shard)) => {
                    // In a trial, the shard records what it would refuse.
                    if is_plain(route.endpoint, &request) && !session.is_on_trial() {
                        session.relay = Some(shard);
                        match self.route(route.endpoint, session, request.attempt()).await {
                            Err(failure) if needs_forwarding(&failure, is_write) => session.relay = None,
                            answer => return answer,
                        }
                    }
                    let answer = Box::pin(forward::whole(session, shard, head(&request.headers), &request, is_write));
                    return answer.await.or_else(refuse);
                }
                Ok(Destination::Each(shards, split_id)) => {
                    Box::pin(forward::to_each(session, (shards, split_id), &head(&request.headers), &request)).await
                }
                Ok(Destination::Dropped(revision)) => {
                    let body = Written::encode(&request.table, None, revision);
                    return Ok(reply::at_revision(reply::json(200, body), revision));
                }
                Err(failure) => return refuse(failure),
            };
            let failure = match &answer {
                Ok(response) => response.extensions().get::<Failure>().cloned(),
                Err(failure) => Some(failure.clone()),
            };
            match failure {
                Some(failure) if session.is_redirected(&failure, request.deadline) => {
                    if forward::forwards_left(&request.headers) == 0 {
                        return answer;
                    }
                }
                Some(failure) if Box::pin(session.is_outdated(&failure, request.deadline)).await => {}
                _ => return answer,
            }
        }
    }
}

/// The answer of another shard to a request with a file; `None` if it has to be answered here.
pub(super) async fn forward_upload(
    route: &Route,
    session: &mut Session,
    request: &RequestContext,
    head: Head,
    file: &mut Upload<'_>,
) -> Result<Option<Response>, Failure> {
    match session
        .route_upload(&target(route.endpoint, request)?.0, request.key().ok().flatten(), request.deadline)
        .await?
    {
        Destination::Forward(shard) => forward::upload(session, shard, head, request, file).await.map(Some),
        Destination::Here | Destination::Each(..) | Destination::Dropped(_) => Ok(None),
    }
}
