//! An HTTP exchange over the simulated network, with a deadline.

use std::cell::RefCell;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::StatusCode;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::time::timeout;

use crate::workload::{Request, Response};
use crate::world::{name, port};

thread_local! {
    /// The token that the clients of this thread's simulation send.
    static LOGIN: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// From now on all requests have this token, unless they have another one.
pub(crate) fn log_in(token: &str) {
    LOGIN.set(Some(format!("Bearer {token}")));
}

/// From now on requests have no token.
pub(crate) fn log_out() {
    LOGIN.set(None);
}

/// The result of a request.
pub(crate) enum Reply {
    /// It was not sent.
    NotSent,
    /// It may have arrived.
    Lost,
    /// An answer: its status, its `ddb-revision`, its body.
    Answer(StatusCode, Option<u64>, Value),
}

/// A client's connection, reused while it works.
#[derive(Default)]
pub(crate) struct Http {
    kept: Option<(u64, SendRequest<Full<Bytes>>)>,
}

impl Http {
    /// Sends a request to `node`, with `time` as its timeout.
    pub(crate) async fn ask(
        &mut self,
        node: u64,
        time: Duration,
        request: (&str, &str),
        headers: &[(&str, String)],
        body: Option<Value>,
    ) -> Reply {
        let body = body.map(|body| ("application/json", Bytes::from(body.to_string())));
        match self.fetch(node, time, request, headers, body).await {
            Ok((status, revision, body)) => {
                Reply::Answer(status, revision, serde_json::from_slice(&body).unwrap_or(Value::Null))
            }
            Err(unanswered) => unanswered,
        }
    }

    /// One attempt; the error says whether the request may have arrived.
    pub(crate) async fn send(&mut self, node: u64, time: Duration, request: &Request) -> Result<Response, bool> {
        let Request { method, path, headers, body } = request;
        match self.fetch(node, time, (method, path), headers, body.clone()).await {
            Ok((status, _, body)) => Ok(Response::new(status.as_u16(), body)),
            Err(reply) => Err(!matches!(reply, Reply::NotSent)),
        }
    }

    /// As `ask`, returning the status, the `ddb-revision` and the bytes of the answer.
    pub(crate) async fn fetch(
        &mut self,
        node: u64,
        time: Duration,
        (method, path): (&str, &str),
        headers: &[(&str, String)],
        body: Option<(&str, Bytes)>,
    ) -> Result<(StatusCode, Option<u64>, Bytes), Reply> {
        let kept = self.kept.take().filter(|(to, sender)| *to == node && !sender.is_closed());
        let mut sender = match kept {
            Some((_, sender)) => sender,
            None => match timeout(time, connect(node)).await {
                Ok(Some(sender)) => sender,
                _ => return Err(Reply::NotSent),
            },
        };
        let mut request =
            hyper::Request::builder().method(method).uri(path).header("host", format!("{}:{}", name(node), port(node)));
        for (name, value) in headers {
            request = request.header(*name, value);
        }
        if !headers.iter().any(|(name, _)| *name == "authorization")
            && let Some(login) = LOGIN.with_borrow(Clone::clone)
        {
            request = request.header("authorization", login);
        }
        if let Some((kind, _)) = body {
            request = request.header("content-type", kind);
        }
        let body = body.map_or_else(Bytes::new, |(_, body)| body);
        let request = request.body(Full::new(body)).unwrap();
        let exchange = async {
            let response = sender.send_request(request).await.ok()?;
            let (head, body) = response.into_parts();
            let body = body.collect().await.ok()?.to_bytes();
            let revision = head.headers.get("ddb-revision").and_then(|value| value.to_str().ok()?.parse().ok());
            Some((head.status, revision, body))
        };
        match timeout(time, exchange).await {
            Ok(Some(answer)) => {
                self.kept = Some((node, sender));
                Ok(answer)
            }
            _ => Err(Reply::Lost),
        }
    }
}

async fn connect(node: u64) -> Option<SendRequest<Full<Bytes>>> {
    let stream = turmoil::net::TcpStream::connect((name(node), port(node))).await.ok()?;
    let (sender, connection) = handshake(TokioIo::new(stream)).await.ok()?;
    tokio::spawn(connection);
    Some(sender)
}
