//! The warp filter, and running the server.

use std::convert::Infallible;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use futures::future;
use hyper::Uri;
use hyper::service::{Service as _, service_fn};
use hyper::upgrade::OnUpgrade;
use hyper_util::service::TowerToHyperService;
use tokio::net::UnixListener;
use tokio::sync::{oneshot, watch};
use warp::Filter;
use warp::reply::Response;

use super::live_settings::LiveSettings;
use crate::Limits;
use crate::app::App;
use crate::connection::dyn_listener::DynListener;
use crate::connection::listen::{self, ConnectionInfo};
use crate::observe::http_metrics;
use crate::routing::Request;
use ddb_replication::Group;
use ddb_service::Service;
use ddb_tls::Acceptor;
use ddb_world::Listener;

/// The most connections to the local socket.
const LOCAL_CONNECTIONS: usize = 64;

/// How long the peers' connections may take to close.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Serves `group` on `listener` until `shutdown` resolves. Then requests in flight get up to five seconds to finish,
/// and the peers' connections two more to close.
pub async fn run(listener: impl Listener, group: Group, limits: Limits, shutdown: impl Future<Output = ()>) {
    let service = Service::start(group.clone(), limits.answers);
    let live = LiveSettings::new(&group, service, listener.is_loopback(), limits.connections, None);
    let (stop, stopped) = oneshot::channel();
    let shutdown = async {
        shutdown.await;
        drop(stop);
    };
    future::join(shutdown, run_by(live, Listeners::plain(listener), group, limits, stopped)).await;
}

/// Where a node accepts connections.
pub(crate) struct Listeners<'a> {
    pub(super) network: Box<dyn DynListener + 'a>,
    /// Lets the connections from the network use TLS.
    pub(super) tls: Option<Arc<Acceptor>>,
    pub(super) local: Option<UnixListener>,
}

impl<'a> Listeners<'a> {
    /// One listener, without TLS or a local socket.
    pub(crate) fn plain(listener: impl Listener + 'a) -> Listeners<'a> {
        Listeners { network: Box::new(listener), tls: None, local: None }
    }
}

/// As `run`, with settings that may change. The server also stops if the sender of `shutdown` is dropped.
#[crate::boxed]
pub(crate) async fn run_by(
    live: Arc<LiveSettings>,
    listeners: Listeners<'_>,
    group: Group,
    limits: Limits,
    shutdown: oneshot::Receiver<()>,
) {
    let Listeners { network, tls, local } = listeners;
    let (end, ending) = watch::channel(false);
    let connections = live.connections.clone();
    let app = Arc::new(App::new(group.clone(), limits, live, ending));
    let load = app.load.clone();
    let refusals = app.refused_connections.clone();
    let inner = TowerToHyperService::new(warp::service(filter(app)));
    let service = service_fn(move |request| inner.call(with_path(request)));
    let (stop, stopping) = watch::channel(false);
    let stopped = |mut stopping: watch::Receiver<bool>| async move { drop(stopping.wait_for(|stop| *stop).await) };
    let locally = async {
        if let Some(local) = local {
            // It has its own connection slots, so that an operator can reach a full node.
            let places = Arc::new(AtomicUsize::new(LOCAL_CONNECTIONS));
            listen::serve(Box::new(local), None, limits, places, service.clone(), stopped(stopping.clone())).await;
        }
    };
    let shutdown = async {
        let _ = shutdown.await;
        stop.send_replace(true);
    };
    tokio::select! {
        biased;
        _ = future::join3(
            listen::serve(network, tls, limits, connections, service.clone(), stopped(stopping.clone())),
            locally,
            shutdown,
        ) => {}
        () = http_metrics::upkeep() => {}
        () = load.record(|| group.now_ms()) => {}
        () = crate::observe::connection_alarm::run(&group, &refusals) => {}
    }
    drop(service);
    end.send_replace(true);
    // Each open connection has a receiver; the others were dropped with the service.
    if tokio::time::timeout(CLOSE_TIMEOUT, end.closed()).await.is_err() {
        tracing::debug!("a peer's connection did not close in time");
    }
}

/// Adds a path if the request has none, as with CONNECT: warp would panic.
fn with_path<B>(mut request: hyper::Request<B>) -> hyper::Request<B> {
    if request.uri().path_and_query().is_none() {
        *request.uri_mut() = Uri::from_static("/");
    }
    request
}

/// A single filter for all routes: a chain of alternatives would test them one by one, and could not distinguish a
/// wrong method from a wrong path.
fn filter(app: Arc<App>) -> impl Filter<Extract = (Response,), Error = warp::Rejection> + Clone + Send + Sync {
    warp::method()
        .and(warp::path::full())
        .and(query())
        .and(warp::header::headers_cloned())
        .and(warp::ext::optional::<ConnectionInfo>())
        .and(warp::ext::optional::<OnUpgrade>())
        .and(warp::body::stream())
        .then(move |method, path, query, headers, connection: Option<ConnectionInfo>, upgrade, body| {
            let connection = connection.unwrap_or_default();
            // Boxed, as it is moved several times.
            Box::pin(app.clone().answer(Request {
                method,
                path: crate::routing::RequestPath(path),
                query,
                headers,
                connection,
                upgrade,
                body: Box::pin(body),
            }))
        })
}

/// The query; empty if there is none.
fn query() -> impl Filter<Extract = (String,), Error = Infallible> + Clone {
    warp::query::raw().or_else(|_| future::ok::<_, Infallible>((String::new(),)))
}
