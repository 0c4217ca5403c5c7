//! One attempt: sending a request to one endpoint, and its result.

use std::time::Duration;

use tokio::time::Instant;

use super::http::{Http, reason};
use super::identity::{OTHER_CLUSTER, is_misdirected};
use super::request::{Answer, Request};
use crate::Endpoint;
use ddb_model::{Code, Failure};
use ddb_protocol::{SqlShape, decode_failure, format_duration};

/// The most time that a client reserves for a node's timeout answer to arrive.
const ANSWER_MARGIN: Duration = Duration::from_millis(100);

/// The longest timeout that a node accepts.
pub(crate) const MAX_NODE_TIMEOUT: Duration = Duration::from_secs(60);

/// The longest path and query that every node accepts. HTTP/1.1 sets no limit, but hyper answers 414 without a body
/// slightly below 64 KiB.
const MAX_PATH_BYTES: usize = 65_000;

/// The result of an attempt.
#[derive(Debug)]
pub(crate) enum AttemptResult<T> {
    /// The request succeeded.
    Done(T),
    /// The node refused the request.
    Refused(Failure),
    /// There was no connection, so nothing was sent.
    NotSent(String),
    /// At least part of the request was sent, but there was no complete answer.
    Lost(String),
}

impl<T> AttemptResult<T> {
    /// The answer, or else the same result for another type of answer.
    fn into_done<U>(self) -> Result<T, AttemptResult<U>> {
        match self {
            AttemptResult::Done(answer) => Ok(answer),
            AttemptResult::Refused(failure) => Err(AttemptResult::Refused(failure)),
            AttemptResult::NotSent(reason) => Err(AttemptResult::NotSent(reason)),
            AttemptResult::Lost(reason) => Err(AttemptResult::Lost(reason)),
        }
    }

    pub(super) fn map<U>(self, convert: impl FnOnce(T) -> U) -> AttemptResult<U> {
        match self.into_done() {
            Ok(answer) => AttemptResult::Done(convert(answer)),
            Err(other) => other,
        }
    }
}

/// Sends `request` to `endpoint`, with the rest of the deadline as its timeout.
pub(crate) async fn attempt(
    http: &Http,
    request: &Request,
    endpoint: &Endpoint,
    left: Duration,
) -> AttemptResult<Answer> {
    match open(http, request, endpoint, left).await.into_done() {
        Ok(response) => whole(response).await,
        Err(other) => other,
    }
}

/// An answer that is read whole, unless it consists of lines.
pub(crate) enum Opened {
    Whole(Answer),
    Lines(reqwest::Response, Endpoint),
}

/// As `attempt`, or as `open` if the answer consists of lines.
pub(crate) async fn attempt_or_open(
    http: &Http,
    request: &Request,
    endpoint: &Endpoint,
    left: Duration,
) -> AttemptResult<Opened> {
    let response = match open(http, request, endpoint, left).await.into_done() {
        Ok(response) => response,
        Err(other) => return other,
    };
    if response.headers().get("content-type").is_some_and(|kind| kind == SqlShape::Lines.content_type()) {
        return AttemptResult::Done(Opened::Lines(response, endpoint.clone()));
    }
    whole(response).await.map(Opened::Whole)
}

/// Reads a complete answer.
pub(crate) async fn whole(response: reqwest::Response) -> AttemptResult<Answer> {
    let status = response.status().as_u16();
    let command = response.headers().get("ddb-command").and_then(|value| value.to_str().ok()?.parse().ok());
    match response.bytes().await {
        Ok(body) => AttemptResult::Done(Answer { status, command, body }),
        Err(error) => AttemptResult::Lost(reason(&error)),
    }
}

/// As `attempt`, for an answer that is read as it arrives; it has a successful status.
pub(crate) async fn open(
    http: &Http,
    request: &Request,
    endpoint: &Endpoint,
    left: Duration,
) -> AttemptResult<reqwest::Response> {
    send(http, request, endpoint, left, request.body.clone().into()).await
}

/// As `attempt`, with a body that is sent as it is read.
pub(crate) async fn send(
    http: &Http,
    request: &Request,
    endpoint: &Endpoint,
    left: Duration,
    body: reqwest::Body,
) -> AttemptResult<reqwest::Response> {
    if request.path.len() > MAX_PATH_BYTES {
        let length = request.path.len();
        let message = format!(
            "the request's path and query have {length} bytes; at most {MAX_PATH_BYTES} are allowed; nothing was sent"
        );
        return AttemptResult::Refused(Failure::new(Code::TooLarge, message).hint("use fewer or shorter filters"));
    }
    let (timeout, began) = (left - ANSWER_MARGIN.min(left / 10), Instant::now());
    let verified = match http.verify(endpoint, timeout).await {
        Ok(verified) => verified,
        Err(reason) => return AttemptResult::NotSent(reason),
    };
    let timeout = timeout.saturating_sub(began.elapsed());
    let timeout = if request.is_large { timeout } else { timeout.min(MAX_NODE_TIMEOUT) };
    let url = request.url(&endpoint.base(), &format_duration(timeout));
    let mut builder = http.request(request.method.clone(), url, &verified);
    for (name, value) in &request.headers {
        builder = builder.header(*name, value);
    }
    match builder.body(body).send().await {
        Ok(response) if response.status().is_success() => {
            if let Some(warnings) = &http.warnings
                && let Some(text) = response.headers().get("ddb-warning").and_then(|value| value.to_str().ok())
            {
                warnings.push(text);
            }
            AttemptResult::Done(response)
        }
        Ok(response) if is_misdirected(&response) => AttemptResult::NotSent(OTHER_CLUSTER.into()),
        Ok(response) => refused(response).await,
        Err(error) if error.is_connect() || error.is_builder() => AttemptResult::NotSent(reason(&error)),
        Err(error) => AttemptResult::Lost(reason(&error)),
    }
}

/// Distinguishes the error of a node from the answer of another server.
async fn refused(response: reqwest::Response) -> AttemptResult<reqwest::Response> {
    let status = response.status().as_u16();
    let is_unready = status == 503 && response.url().path() == "/readyz";
    let body = match response.bytes().await {
        Ok(body) => body,
        Err(error) => return AttemptResult::Lost(reason(&error)),
    };
    if let Some(failure) = decode_failure(&body) {
        // The request was refused before it was processed.
        if failure.code == Code::TlsRequired {
            return AttemptResult::NotSent(failure.message);
        }
        // A proxy has lost the node, and says so in the words of one.
        if status == 502 {
            return AttemptResult::Lost(failure.message);
        }
        return AttemptResult::Refused(failure);
    }
    if is_unready {
        let checks = String::from_utf8_lossy(&body).trim().replace('\n', "; ");
        let message = format!("the node is not ready: {}", ddb_model::excerpt(&checks, 400));
        return AttemptResult::Refused(Failure::new(Code::NoLeader, message));
    }
    let why = format!("answered {status}, but not as a ddb node");
    // A gateway that fails may have passed the request on; any other server has not.
    if status >= 500 { AttemptResult::Lost(why) } else { AttemptResult::NotSent(why) }
}
