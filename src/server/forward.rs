//! Passes a request on to the shard that has to answer it, and its answer back. That shard checks and audits it as if the
//! client had sent it there.

use std::time::Duration;

use futures::channel::mpsc;
use futures::{SinkExt as _, StreamExt as _};
use hyper::header::{
    ACCEPT, AUTHORIZATION, CONNECTION, CONTENT_LENGTH, CONTENT_TYPE, DATE, IF_MATCH, IF_NONE_MATCH, TRANSFER_ENCODING,
};
use hyper::{HeaderMap, Method, StatusCode};
use tokio::time::Instant;
use warp::reply::Response;

use super::reply;
use super::request::{DDB_COMMAND, IDEMPOTENCY_KEY, RequestContext};
use crate::model::{Code, Failure, ShardId, WriteOutcome};
use crate::protocol::decode_failure;
use crate::service::{Body, Exchange, Head, Session, Upload};

/// Within this time, a request that has met a node which has just ended is sent to another one.
const RESEND_TIME: Duration = Duration::from_millis(300);

/// Marks an answer of another shard.
#[derive(Clone, Copy)]
pub(super) struct Forwarded;

/// The head with which a request is forwarded. Other headers concern only the client's connection.
pub(super) fn head(method: &Method, path: &str, query: &str, headers: &HeaderMap) -> Head {
    let kept = [ACCEPT, AUTHORIZATION, CONTENT_TYPE, DDB_COMMAND, IDEMPOTENCY_KEY, IF_MATCH, IF_NONE_MATCH];
    let headers = headers.iter().filter(|(name, _)| kept.contains(name));
    Head {
        // The server leaves the body out.
        method: if method == Method::HEAD { Method::GET } else { method.clone() },
        path: if query.is_empty() { path.into() } else { format!("{path}?{query}") },
        headers: headers.map(|(name, value)| (name.clone(), value.clone())).collect(),
        caller: Default::default(),
    }
}

/// Forwards a request whose body has been read.
pub(super) async fn whole(
    session: &Session,
    shard: ShardId,
    head: Head,
    request: &RequestContext,
    is_write: bool,
) -> Result<Response, Failure> {
    let until = Instant::now() + RESEND_TIME;
    loop {
        let answer = session.forward(shard, head.clone(), Body::Whole(request.body.clone()), request.deadline).await;
        let has_ended = match &answer {
            Ok(Exchange { status: StatusCode::SERVICE_UNAVAILABLE, body: Body::Whole(body), .. }) => {
                decode_failure(body)
                    .is_some_and(|own| own.code == Code::ShuttingDown && own.fate == WriteOutcome::NotApplied)
            }
            Ok(_) => false,
            Err(failure) => failure.fate == WriteOutcome::Unknown && !is_write,
        };
        if !has_ended || Instant::now() >= until {
            return answer.map(response);
        }
    }
}

/// Forwards a request with a file, as that arrives.
pub(super) async fn upload(
    session: &Session,
    shard: ShardId,
    head: Head,
    request: &RequestContext,
    file: &mut Upload<'_>,
) -> Result<Response, Failure> {
    let (mut sender, chunks) = mpsc::channel(1);
    let send = async move {
        while let Some(chunk) = file.next().await {
            // If the shard does not read the rest, its answer says why.
            if chunk.is_err() || sender.send(chunk.ok()).await.is_err() {
                sender.close_channel();
                break;
            }
        }
        let _ = sender.send(None).await;
        std::future::pending().await
    };
    // `None` ends the file. Without it the request breaks off, so that a part of the file is not taken for all of it.
    let chunks = futures::stream::try_unfold(chunks, |mut chunks: mpsc::Receiver<Option<bytes::Bytes>>| async move {
        let chunk = chunks.next().await.ok_or_else(|| Failure::new(Code::BadRequest, "the body ended early"))?;
        Ok(chunk.map(|chunk| (chunk, chunks)))
    });
    tokio::select! {
        biased;
        answer = session.forward(shard, head, Body::Stream(chunks.boxed()), request.deadline) => answer.map(response),
        never = send => never,
    }
}

fn response(Exchange { status, mut headers, body }: Exchange) -> Response {
    let mut response = match body {
        Body::Whole(bytes) => Response::new(bytes.into()),
        Body::Stream(chunks) => reply::streamed(chunks),
    };
    for name in [CONNECTION, CONTENT_LENGTH, DATE, TRANSFER_ENCODING] {
        headers.remove(name);
    }
    (*response.status_mut(), *response.headers_mut()) = (status, headers);
    response.extensions_mut().insert(Forwarded);
    response
}
