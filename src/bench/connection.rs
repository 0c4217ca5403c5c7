//! Connections from a session to its node: its own HTTP/1.1 connection, or a stream of a shared HTTP/2 connection.

use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;
use http::{HeaderValue, Method, Request, Response, header};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::TcpStream;
use tokio::sync::Mutex;

use ddb_tls::Connector;
use ddb_world::Stream;

/// How a run reaches the nodes, and who it is to them.
#[derive(Clone, Debug, Default)]
pub struct Access {
    /// The value of `Authorization`.
    pub authorization: Option<HeaderValue>,
    /// Opens TLS connections; `None` if the run uses plain HTTP.
    pub tls: Option<Connector>,
}

/// A connection that is opened on demand, and again after a failure.
pub(super) struct Connection {
    host: String,
    access: Access,
    way: Way,
}

enum Way {
    /// Its own connection, while it is open.
    Alone(Option<Open>),
    /// A stream of a shared connection.
    Shared(SharedConnection),
}

type Http1Connection = http1::Connection<TokioIo<Box<dyn Stream>>, Full<Bytes>>;

/// An open connection. The task that waits for an answer also drives the connection: a separate task would be woken for
/// every request.
struct Open {
    sender: http1::SendRequest<Full<Bytes>>,
    driver: Pin<Box<Http1Connection>>,
}

/// An HTTP/2 connection that several sessions share, driven by its own task.
#[derive(Clone, Debug, Default)]
pub(super) struct SharedConnection(Arc<Mutex<Option<http2::SendRequest<Full<Bytes>>>>>);

impl Connection {
    /// A connection of its own.
    pub(super) fn alone(host: &str, access: &Access) -> Connection {
        Connection { host: host.into(), access: access.clone(), way: Way::Alone(None) }
    }

    /// A stream of a shared connection to this host.
    pub(super) fn on(trunk: &SharedConnection, host: &str, access: &Access) -> Connection {
        Connection { host: host.into(), access: access.clone(), way: Way::Shared(trunk.clone()) }
    }

    /// Sends a request and returns the status and body of the answer.
    pub(super) async fn send(
        &mut self,
        method: Method,
        path: &str,
        kind: &str,
        body: String,
    ) -> Result<(u16, Bytes), String> {
        let mut request = Request::builder().method(method);
        request = match self.way {
            Way::Alone(_) => request.uri(path).header(header::HOST, &self.host),
            Way::Shared(_) => request.uri(format!("{}://{}{path}", self.access.scheme(), self.host)),
        };
        if let Some(authorization) = &self.access.authorization {
            request = request.header(header::AUTHORIZATION, authorization);
        }
        if !kind.is_empty() {
            request = request.header(header::CONTENT_TYPE, kind);
        }
        let request = request.body(Full::new(Bytes::from(body))).map_err(|e| e.to_string())?;
        match &mut self.way {
            Way::Alone(open) => exchange(&self.host, &self.access, open, request).await,
            Way::Shared(trunk) => trunk.exchange(&self.host, &self.access, request).await,
        }
        .map_err(|e| format!("{}: {e}", self.host))
    }
}

type Failed = Box<dyn std::error::Error + Send + Sync>;

async fn exchange(
    host: &str,
    access: &Access,
    kept: &mut Option<Open>,
    request: Request<Full<Bytes>>,
) -> Result<(u16, Bytes), Failed> {
    // Taken while it is in use, so that a failed connection is not reused.
    let mut open = match kept.take() {
        Some(open) if open.sender.is_ready() => open,
        _ => {
            let (sender, driver) = http1::handshake(access.dial(host).await?).await?;
            Open { sender, driver: Box::pin(driver) }
        }
    };
    let Open { sender, driver } = &mut open;
    let answered = async {
        let answer = whole(sender.send_request(request).await?).await?;
        sender.ready().await.map(|()| answer)
    };
    let answered = tokio::select! {
        answered = answered => answered?,
        Err(e) = driver => return Err(e.into()),
    };
    *kept = Some(open);
    Ok(answered)
}

impl SharedConnection {
    async fn exchange(
        &self,
        host: &str,
        access: &Access,
        request: Request<Full<Bytes>>,
    ) -> Result<(u16, Bytes), Failed> {
        let mut sender = self.sender(host, access).await?;
        Ok(whole(sender.send_request(request).await?).await?)
    }

    async fn sender(&self, host: &str, access: &Access) -> Result<http2::SendRequest<Full<Bytes>>, Failed> {
        let mut open = self.0.lock().await;
        if let Some(sender) = open.as_ref().filter(|sender| !sender.is_closed()) {
            return Ok(sender.clone());
        }
        let (sender, driver) = http2::handshake(TokioExecutor::new(), access.dial(host).await?).await?;
        tokio::spawn(driver);
        *open = Some(sender.clone());
        Ok(sender)
    }
}

/// The status and the complete body of an answer.
async fn whole(answer: Response<Incoming>) -> hyper::Result<(u16, Bytes)> {
    let status = answer.status().as_u16();
    Ok((status, answer.into_body().collect().await?.to_bytes()))
}

impl Access {
    fn scheme(&self) -> &'static str {
        if self.tls.is_some() { "https" } else { "http" }
    }

    async fn dial(&self, host: &str) -> Result<TokioIo<Box<dyn Stream>>, Failed> {
        let stream = TcpStream::connect(host).await?;
        stream.set_nodelay(true)?;
        Ok(TokioIo::new(match &self.tls {
            Some(tls) => tls.connect(host, stream).await?,
            None => Box::new(stream),
        }))
    }
}
