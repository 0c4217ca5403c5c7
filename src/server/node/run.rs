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
use tokio::sync::watch;
use warp::Filter;
use warp::reply::Response;

use super::live_settings::LiveSettings;
use crate::Limits;
use crate::app::App;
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
    run_by(live, (listener, None, None), group, limits, shutdown).await;
}

/// The same by a configuration that may change, and also on the node's local socket.
pub(crate) async fn run_by(
    live: Arc<LiveSettings>,
    (listener, tls, local): (impl Listener, Option<Arc<Acceptor>>, Option<UnixListener>),
    group: Group,
    limits: Limits,
    shutdown: impl Future<Output = ()>,
) {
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
            listen::serve((local, None), limits, places, service.clone(), stopped(stopping.clone())).await;
        }
    };
    let shutdown = async {
        shutdown.await;
        stop.send_replace(true);
    };
    tokio::select! {
        biased;
        _ = future::join3(
            listen::serve((listener, tls), limits, connections, service.clone(), stopped(stopping.clone())),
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
                path,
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
