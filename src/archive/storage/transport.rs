//! Sends the requests to a bucket, and tells the user of the failures that `object_store` retries in silence.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use futures::TryFutureExt as _;
use futures::future::BoxFuture;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use parking_lot::Mutex;
use reqwest::StatusCode;
use tokio::time::Instant;

/// An endpoint that has never answered is probably wrong, and gets only so many attempts.
const FIRST_ATTEMPTS: u32 = 5;
const NOTE_INTERVAL: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
struct State {
    has_answered: bool,
    first_attempts: u32,
    last_note: Option<Instant>,
}

/// Clones share their connections.
#[derive(Clone, Debug)]
pub(super) struct Transport {
    client: HttpClient,
    note: fn(&str),
    state: Arc<Mutex<State>>,
}

pub(super) fn root_cause(error: &(dyn Error + 'static)) -> String {
    std::iter::successors(Some(error), |&error| error.source()).last().unwrap_or(error).to_string()
}

fn is_transient(status: StatusCode) -> bool {
    status.is_server_error() && status != StatusCode::NOT_IMPLEMENTED
        || [StatusCode::TOO_MANY_REQUESTS, StatusCode::REQUEST_TIMEOUT].contains(&status)
}

/// S3 reports an idle connection with 400, which the library would not retry.
async fn with_timeout_status(response: HttpResponse) -> Result<HttpResponse, HttpError> {
    if response.status() != StatusCode::BAD_REQUEST {
        return Ok(response);
    }
    let (mut head, body) = response.into_parts();
    let body = body.bytes().await?;
    if String::from_utf8_lossy(&body).contains("<Code>RequestTimeout</Code>") {
        head.status = StatusCode::REQUEST_TIMEOUT;
    }
    Ok(HttpResponse::from_parts(head, body.into()))
}

impl Transport {
    pub(super) fn new(client: reqwest::Client, note: fn(&str)) -> Transport {
        Transport { client: HttpClient::new(client), note, state: Arc::default() }
    }

    fn observe(&self, result: Result<HttpResponse, HttpError>) -> Result<HttpResponse, HttpError> {
        let mut state = self.state.lock();
        state.has_answered |= result.is_ok();
        if !state.has_answered {
            state.first_attempts += 1;
            if state.first_attempts < FIRST_ATTEMPTS {
                return result;
            }
            // The library does not retry this kind.
            return result.map_err(|error| HttpError::new(HttpErrorKind::Unknown, error));
        }
        let cause = match &result {
            Ok(response) if is_transient(response.status()) => response.status().to_string(),
            Err(error) if error.kind() != HttpErrorKind::Unknown => root_cause(error),
            _ => return result,
        };
        if state.last_note.is_none_or(|time| time.elapsed() >= NOTE_INTERVAL) {
            state.last_note = Some(Instant::now());
            drop(state);
            (self.note)(&format!("a request to S3 failed: {cause}; trying again"));
        }
        result
    }
}

impl HttpService for Transport {
    fn call<'s, 'f>(&'s self, request: HttpRequest) -> BoxFuture<'f, Result<HttpResponse, HttpError>>
    where
        's: 'f,
        Self: 'f,
    {
        Box::pin(async move { self.observe(self.client.execute(request).and_then(with_timeout_status).await) })
    }
}

impl HttpConnector for Transport {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}
