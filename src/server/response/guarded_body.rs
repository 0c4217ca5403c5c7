//! Ends the body of a streamed answer as soon as its request would be refused. The check is repeated before each chunk
//! is sent, and regularly while there is nothing to send.

use std::time::Duration;

use futures::{StreamExt as _, stream};
use http_body_util::BodyExt as _;
use hyper::body::Body as _;
use hyper::header::CONTENT_TYPE;
use tokio::time::{MissedTickBehavior, interval};
use warp::reply::Response;

use super::reply;
use crate::connection::in_flight::Watching;
use ddb_model::Failure;
use ddb_protocol::feed_end;
use ddb_service::{RevocationCheck, Session};

/// How often the rights are checked while nothing is sent.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The same answer, which is interrupted once its request would be refused. `tables` finds those in the request's path
/// and query; answers that are no streams do without it.
pub(crate) fn until_revoked(response: Response, session: &Session, tables: impl FnOnce() -> Vec<String>) -> Response {
    if response.body().size_hint().exact().is_some() {
        return response;
    }
    session.stream_check(tables).into_iter().fold(response, guarded)
}

fn guarded(response: Response, guard: RevocationCheck) -> Response {
    let is_events = response.headers().get(CONTENT_TYPE).is_some_and(|kind| kind == "text/event-stream");
    let is_feed = response.extensions().get::<Watching>().is_some();
    let (head, body) = response.into_parts();
    let mut checks = interval(CHECK_INTERVAL);
    checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let chunks = stream::unfold(Some((body.into_data_stream(), guard, checks)), move |state| async move {
        let (mut chunks, mut guard, mut checks) = state?;
        loop {
            let next = tokio::select! {
                biased;
                next = chunks.next() => Some(next?),
                _ = checks.tick() => None,
            };
            match (guard.check().await, next) {
                // A feed consists of whole lines, and the last one can say why it ends.
                (Err(failure), _) if is_feed => return Some((Ok(feed_end(&failure, None, is_events).into()), None)),
                (Err(failure), _) => return Some((Err(failure), None)),
                (Ok(()), Some(next)) => {
                    let next = next.map_err(|error| Failure::internal(error.to_string()));
                    return Some((next, Some((chunks, guard, checks))));
                }
                (Ok(()), None) => {}
            }
        }
    });
    Response::from_parts(head, reply::streamed(chunks.boxed()).into_body())
}
