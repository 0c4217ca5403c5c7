//! One attempt: sending a request to one endpoint, and its result.

use std::error::Error as _;
use std::time::Duration;

use super::Endpoint;
use super::http::Http;
use super::request::{Answer, Request};
use ddb_model::{Code, Failure, io_message};
use ddb_protocol::{decode_failure, format_duration};
use ddb_tls::explained;

/// The most time that a client reserves for a node's timeout answer to arrive.
const ANSWER_MARGIN: Duration = Duration::from_millis(100);

/// The longest timeout that a node accepts.
const MAX_NODE_TIMEOUT: Duration = Duration::from_secs(60);

/// The longest path and query that every node accepts. HTTP/1.1 sets no limit, but hyper answers 414 without a body
/// slightly below 64 KiB.
const MAX_PATH_BYTES: usize = 65_000;

/// The result of an attempt.
#[derive(Debug)]
pub(super) enum AttemptResult<T> {
    /// The request succeeded.
    Done(T),
    /// The node refused the request.
    Refused(Failure),
    /// There was no connection, so nothing was sent.
    NotSent(String),
    /// At least part of the request was sent, but there was no complete answer.
    Lost(String),
}

/// Sends `request` to `endpoint`, with the rest of the deadline as its timeout.
pub(super) async fn attempt(
    http: &Http,
    request: &Request,
    endpoint: &Endpoint,
    left: Duration,
) -> AttemptResult<Answer> {
    match open(http, request, endpoint, left).await {
        AttemptResult::Done(response) => whole(response).await,
        AttemptResult::Refused(failure) => AttemptResult::Refused(failure),
        AttemptResult::NotSent(reason) => AttemptResult::NotSent(reason),
        AttemptResult::Lost(reason) => AttemptResult::Lost(reason),
    }
}

/// Reads a complete answer.
pub(super) async fn whole(response: reqwest::Response) -> AttemptResult<Answer> {
    let status = response.status().as_u16();
    let command = response.headers().get("ddb-command").and_then(|value| value.to_str().ok()?.parse().ok());
    match response.bytes().await {
        Ok(body) => AttemptResult::Done(Answer { status, command, body }),
        Err(error) => AttemptResult::Lost(reason(&error)),
    }
}

/// As `attempt`, for an answer that is read as it arrives; it has a successful status.
pub(super) async fn open(
    http: &Http,
    request: &Request,
    endpoint: &Endpoint,
    left: Duration,
) -> AttemptResult<reqwest::Response> {
    send(http, request, endpoint, left, request.body.clone().into()).await
}

/// As `attempt`, with a body that is sent as it is read.
pub(super) async fn send(
    http: &Http,
    request: &Request,
    endpoint: &Endpoint,
    left: Duration,
    body: reqwest::Body,
) -> AttemptResult<reqwest::Response> {
    let timeout = (left - ANSWER_MARGIN.min(left / 10)).min(MAX_NODE_TIMEOUT);
    if request.path.len() > MAX_PATH_BYTES {
        let length = request.path.len();
        let message = format!(
            "the request's path and query have {length} bytes; at most {MAX_PATH_BYTES} are allowed; nothing was sent"
        );
        return AttemptResult::Refused(Failure::new(Code::TooLarge, message).hint("use fewer or shorter filters"));
    }
    let url = request.url(endpoint.base(), &format_duration(timeout));
    let mut builder = http.request(request.method.clone(), url, endpoint);
    for (name, value) in &request.headers {
        builder = builder.header(*name, value);
    }
    match builder.body(body).send().await {
        Ok(response) if response.status().is_success() => AttemptResult::Done(response),
        Ok(response) => refused(response).await,
        Err(error) if error.is_connect() || error.is_builder() => AttemptResult::NotSent(reason(&error)),
        Err(error) => AttemptResult::Lost(reason(&error)),
    }
}

/// Distinguishes the error of a node from the answer of another server.
async fn refused(response: reqwest::Response) -> AttemptResult<reqwest::Response> {
    let status = response.status().as_u16();
    let body = match response.bytes().await {
        Ok(body) => body,
        Err(error) => return AttemptResult::Lost(reason(&error)),
    };
    if let Some(failure) = decode_failure(&body) {
        // The request was refused before it was processed.
        if failure.code == Code::TlsRequired {
            return AttemptResult::NotSent(failure.message);
        }
        return AttemptResult::Refused(failure);
    }
    let why = format!("answered {status}, but not as a ddb node");
    // A gateway that fails may have passed the request on; any other server has not.
    if status >= 500 { AttemptResult::Lost(why) } else { AttemptResult::NotSent(why) }
}

/// The innermost cause, which is the specific one: `Connection refused (os error 111)`.
fn reason(error: &reqwest::Error) -> String {
    if let Some(said) = explained(error) {
        return said;
    }
    let mut cause: &dyn std::error::Error = error;
    while let Some(inner) = cause.source() {
        cause = inner;
    }
    let timed_out = error.is_timeout() && error.source().is_some();
    let text = if timed_out { "no connection in time".into() } else { cause.to_string() };
    io_message(&text).to_lowercase()
}
