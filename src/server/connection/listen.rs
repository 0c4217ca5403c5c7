//! The accept loop and the lifetime of connections: deadlines, and draining on shutdown.
//!
//! It serves any hyper service and does not know the routes.

use std::convert::Infallible;
use std::error::Error;
use std::future::{Future, poll_fn};
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use hyper::body::{Body, Incoming};
use hyper::header::{CONTENT_LENGTH, HOST, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::Service;
use hyper::{Method, Request, Response, StatusCode, Version};
use hyper_util::rt::TokioIo;
use hyper_util::server::conn::auto;
use tokio::sync::watch;
use tokio::task::{JoinSet, unconstrained};
use tokio::time::Instant;

use super::dyn_listener::{Connection, DynListener};
use super::in_flight::{Capacity, CountedBody, InFlight, MAX_SEND_SIZE, SendsBackup, Watching};
use super::limits::Limits;
use super::socket::{Everywhere, Socket, Traffic};
use super::streams::Streams;
use crate::observe::http_metrics;
use ddb_tls::{Accepted, Acceptor, Shown};
use ddb_world::{Origin, Stream, descriptor_shortage, lacks_descriptor, report_descriptor_shortage};

mod connection_limiter;
#[cfg(test)]
mod tests;

use connection_limiter::{ConnectionLimiter, ConnectionSlot};

/// The pause when the system has no file descriptor left.
const RETRY_ACCEPT: Duration = Duration::from_millis(50);

/// How long there must be no failures before the log says that connections are accepted again.
const RECOVERED_AFTER: Duration = Duration::from_secs(10);

/// How long a stopping server accepts clients that connected before, and how long a new client has for its first
/// request: if its connection were closed at once, a proxy could not tell whether its request was processed.
const LAST_CALL: Duration = Duration::from_millis(100);

/// The largest head of a request, and the size of a connection's read buffer.
const BUFFER: usize = 64 << 10;

/// The HTTP/2 window of a stream: how much of a body may be sent before it is read.
const WINDOW: u32 = 64 << 10;

/// The window of all streams of a connection together. h2 also derives from it how many small pieces may wait: 2,000
/// here. With fewer, a client that sends a file line by line loses its connection when the node is busy.
const CONNECTION_WINDOW: u32 = 1 << 20;

/// What a request has to know of its connection; added to its extensions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ConnectionInfo {
    pub(crate) origin: Origin,
    /// Whether it uses TLS, or the cluster key.
    pub(crate) transport: Shown,
    /// The request is HTTP/1.0, which needs no `Host`.
    pub(crate) http10: bool,
    /// The connection is a reserved one, for peers and health checks.
    pub(crate) reserve: bool,
    /// The node is over its limit of requests in flight.
    pub(crate) crowded: bool,
}

/// Serves connections until `shutdown` resolves, then lets requests in flight finish. `connections` is the current
/// limit, which can change. With an acceptor, the connections may use TLS.
pub(crate) async fn serve<S, B>(
    listener: Box<dyn DynListener + '_>,
    tls: Option<Arc<Acceptor>>,
    limits: Limits,
    connections: Arc<AtomicUsize>,
    service: S,
    shutdown: impl Future<Output = ()>,
) where
    S: Service<Request<Incoming>, Response = Response<B>, Error = Infallible> + Clone + Send + 'static,
    S::Future: Send + 'static,
    B: Body<Data = Bytes> + Send + Unpin + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    let (stop, stopping) = watch::channel(false);
    let mut doors = ConnectionLimiter::new(connections, limits.reserve);
    let everywhere = Arc::<Everywhere>::default();
    let mut connections = JoinSet::new();
    let mut failed = None;
    let mut shutdown = pin!(shutdown);
    let mut shortage = pin!(descriptor_shortage());
    let mut end: Option<Instant> = None;
    while end.is_none_or(|end| Instant::now() < end) {
        tokio::select! {
            biased;
            () = &mut shutdown, if end.is_none() => end = Some(Instant::now() + LAST_CALL),
            Some(_) = connections.join_next() => {}
            () = &mut shortage => {
                shortage.set(descriptor_shortage());
                doors.shed_clients();
            }
            accepted = accept(&*listener, &mut failed) => {
                let Some((stream, origin)) = accepted else { continue };
                let traffic = Arc::new(Traffic { everywhere: everywhere.clone(), ..Traffic::default() });
                if let Some(place) = doors.enter(&traffic, origin == Origin::LocalSocket).await {
                    let (service, stopping) = (service.clone(), stopping.clone());
                    let (stream, is_reserve) = ((stream, origin, tls.clone()), place.is_reserve());
                    let task = connections.spawn(connection(stream, place, traffic.clone(), limits, service, stopping));
                    if !is_reserve {
                        doors.add_client(traffic, task);
                    }
                }
            }
            // The listener was polled again: no connection is waiting.
            () = tokio::task::yield_now(), if end.is_some() => break,
        }
    }
    drop(listener);
    // Fails only if there are no connections.
    let _ = stop.send(true);
    let drained = async { while connections.join_next().await.is_some() {} };
    if tokio::time::timeout(limits.drain, drained).await.is_err() {
        tracing::warn!(left = connections.len(), "requests were still in flight when the time to finish them was over");
    }
}

/// The next connection, or `None` if accepting failed and the loop should try again. `failed` is the time of the last
/// failure, so that only the beginning and the end of a series are logged.
async fn accept(listener: &dyn DynListener, failed: &mut Option<Instant>) -> Option<Connection> {
    match listener.next_connection().await {
        Ok(stream) => {
            if failed.is_some_and(|at| at.elapsed() >= RECOVERED_AFTER) {
                *failed = None;
                tracing::info!("connections are accepted again");
            }
            Some(stream)
        }
        // These errors concern one connection, not the listener.
        Err(error) if matches!(error.kind(), io::ErrorKind::ConnectionAborted | io::ErrorKind::ConnectionReset) => None,
        Err(error) => {
            if failed.replace(Instant::now()).is_none() {
                tracing::warn!(%error, "cannot accept connections for the moment");
            }
            tokio::time::sleep(RETRY_ACCEPT).await;
            // It may be a peer's.
            if lacks_descriptor(&error) {
                report_descriptor_shortage();
            }
            None
        }
    }
}

/// Completes when the server stops.
async fn stopped(mut stopping: watch::Receiver<bool>) {
    let told = stopping.clone();
    // The sender is dropped only after it has sent the value. `unconstrained`, because a task that has used up its
    // budget would not be woken.
    let mut stop = pin!(unconstrained(stopping.wait_for(|stop| *stop)));
    let mut woken: Option<Waker> = None;
    poll_fn(|cx| {
        // Connections call this at every step. Once a wake-up is registered, checking the value is enough.
        let waits = woken.as_ref().is_some_and(|woken| woken.will_wake(cx.waker()));
        if waits && told.has_changed().is_ok_and(|changed| !changed) {
            return Poll::Pending;
        }
        woken = Some(cx.waker().clone());
        stop.as_mut().poll(cx).map(|_| ())
    })
    .await;
}

/// Counts a connection while it is open.
struct Open(metrics::Gauge);

impl Open {
    fn new() -> Open {
        let open = http_metrics::connections();
        open.increment(1);
        Open(open)
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        self.0.decrement(1);
    }
}

async fn connection<S, B>(
    (stream, origin, tls): (Box<dyn Stream>, Origin, Option<Arc<Acceptor>>),
    mut place: ConnectionSlot,
    traffic: Arc<Traffic>,
    limits: Limits,
    service: S,
    stopping: watch::Receiver<bool>,
) where
    S: Service<Request<Incoming>, Response = Response<B>, Error = Infallible> + Send + 'static,
    S::Future: Send + 'static,
    B: Body<Data = Bytes> + Send + Unpin + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    let _open = Open::new();
    let reserve = place.is_reserve();
    // Below TLS, so that its deadlines cover the handshake and see what is actually written.
    let socket = Socket::new(stream, traffic.clone(), &limits);
    let Some((stream, transport)) = open(socket, tls, &mut place, &stopping).await else { return };
    let (io, seen) = (TokioIo::new(stream), traffic.clone());
    let service = hyper::service::service_fn(move |mut request: Request<Incoming>| {
        let http2 = request.version() == Version::HTTP_2;
        let mut in_flight = InFlight::begin(&traffic, http2);
        let capacity = in_flight.capacity(limits.requests);
        let crowded = capacity == Capacity::Crowded;
        let http10 = request.version() == Version::HTTP_10;
        request.extensions_mut().insert(ConnectionInfo { origin, transport, http10, reserve, crowded });
        if http2 {
            name_host(&mut request);
        }
        let no_body = http2 && request.method() == Method::HEAD;
        let answer = (capacity != Capacity::Nothing).then(|| service.call(request));
        let traffic = traffic.clone();
        async move {
            // Only over HTTP/2, where the client may send the request again.
            let Some(answer) = answer else { return Err(h2::Error::from(h2::Reason::REFUSED_STREAM)) };
            let Ok(mut response) = answer.await;
            if response.status() == StatusCode::SWITCHING_PROTOCOLS {
                traffic.upgraded.store(true, Ordering::Relaxed);
            }
            in_flight.sends_backup = response.extensions_mut().remove::<SendsBackup>().is_some();
            traffic.sends_backup.store(in_flight.sends_backup, Ordering::Relaxed);
            if response.extensions_mut().remove::<Watching>().is_some() {
                in_flight.watches();
            }
            if no_body {
                name_length(&mut response);
            }
            Ok(response.map(|body| CountedBody::new((!no_body).then_some(body), http2, in_flight)))
        }
    });
    let result = if reserve {
        // Reserved connections are for peers and health checks, which use HTTP/1; and over HTTP/1 a refused client can
        // be disconnected.
        let mut http1 = http1::Builder::new();
        let served = http1.header_read_timeout(None).max_buf_size(BUFFER).serve_connection(io, service);
        drive(served.with_upgrades(), |served| served.graceful_shutdown(), &seen, place, stopping)
            .await
            .map_err(Into::into)
    } else {
        let protocols = protocols(&limits);
        let served = protocols.serve_connection_with_upgrades(io, service);
        drive(served, |served| served.graceful_shutdown(), &seen, place, stopping).await
    };
    if let Err(error) = result {
        tracing::debug!(error, "a connection ended early");
    }
}

/// Finds out whether a client uses TLS, and does the handshake. `None` if the connection ended before that, its slot is
/// needed, or the server has stopped.
async fn open(
    socket: Socket<Box<dyn Stream>>,
    tls: Option<Arc<Acceptor>>,
    place: &mut ConnectionSlot,
    stopping: &watch::Receiver<bool>,
) -> Option<(Accepted<Socket<Box<dyn Stream>>>, Shown)> {
    let Some(tls) = tls else { return Some((Accepted::unseen(socket), Shown::Plain)) };
    let (came, reserve) = (Instant::now(), place.is_reserve());
    let late = async {
        stopped(stopping.clone()).await;
        tokio::time::sleep_until(came + LAST_CALL).await;
    };
    // Boxed, because connections without TLS should not have room for it.
    let accepted = tokio::select! {
        biased;
        accepted = Box::pin(tls.accept(socket, reserve)) => accepted,
        () = late => return None,
        () = place.is_needed() => return None,
    };
    accepted.inspect_err(|error| tracing::debug!(%error, "a connection ended before its first request")).ok()
}

/// Serves a connection until it ends or its slot is needed. After the server has stopped, only requests in flight are
/// finished.
async fn drive<F, E>(
    served: F,
    finish: impl FnOnce(Pin<&mut F>),
    traffic: &Traffic,
    mut place: ConnectionSlot,
    stopping: watch::Receiver<bool>,
) -> Result<(), E>
where
    F: Future<Output = Result<(), E>>,
{
    let (mut served, came) = (pin!(served), Instant::now());
    tokio::select! {
        biased;
        result = served.as_mut() => result,
        () = stopped(stopping) => {
            let first = poll_fn(|cx| match served.as_mut().poll(cx) {
                Poll::Pending if traffic.begun.load(Ordering::Relaxed) == 0 => Poll::Pending,
                Poll::Pending => Poll::Ready(None),
                Poll::Ready(result) => Poll::Ready(Some(result)),
            });
            if let Ok(Some(result)) = tokio::time::timeout_at(came + LAST_CALL, first).await {
                return result;
            }
            finish(served.as_mut());
            served.await
        }
        // Nothing is lost: peers and health checks connect again.
        () = place.is_needed() => Ok(()),
    }
}

/// Supports HTTP/1, and HTTP/2 for clients that begin with its preface.
fn protocols(limits: &Limits) -> auto::Builder<Streams> {
    let mut builder =
        auto::Builder::new(Streams { progress: limits.progress, backup_progress: limits.backup_progress() });
    builder.http1().header_read_timeout(None).max_buf_size(BUFFER);
    builder
        .http2()
        .max_concurrent_streams(limits.streams)
        .max_header_list_size(BUFFER as u32)
        .max_send_buf_size(MAX_SEND_SIZE)
        .initial_stream_window_size(WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW);
    builder
}

/// Sets the host from the authority of an HTTP/2 request, as in HTTP/1.
fn name_host(request: &mut Request<Incoming>) {
    let authority = request.uri().authority().and_then(|name| HeaderValue::from_str(name.as_str()).ok());
    if let Some(authority) = authority {
        request.headers_mut().entry(HOST).or_insert(authority);
    }
}

/// Sets the content length in the answer to a HEAD request; hyper does this for HTTP/1 only.
fn name_length<B: Body>(response: &mut Response<B>) {
    if let Some(length) = response.body().size_hint().exact() {
        response.headers_mut().entry(CONTENT_LENGTH).or_insert(length.into());
    }
}
