//! The start of the proxy, the connections of its clients, and its end.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use hyper::body::Incoming;
use hyper::header::HeaderValue;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request};
use hyper_util::rt::TokioIo;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::cluster::Cluster;
use super::node::BUFFER_BYTES;
use super::{forward, monitor};
use crate::local_server::accept;
use crate::{Client, ClientError};
use ddb_model::{Code, EIGHTH_EDITION, Failure};

/// A proxy for the drivers of one cluster.
pub struct Proxy {
    cluster: Arc<Cluster>,
    /// Only this has the proxy's own login, and it only fetches the members.
    client: Client,
}

impl Proxy {
    /// Finds the nodes of the client's cluster. `report` is later told when one goes down or comes back.
    ///
    /// # Errors
    /// No node answers, the login is refused, or the cluster's edition cannot repeat requests.
    pub async fn connect(client: Client, report: fn(&str)) -> Result<Proxy, ClientError> {
        debug_assert!(client.endpoints.all().iter().all(|own| own.socket().is_none()), "a socket would lend a login");
        let (client, id) = client.pinning_all().await?;
        if client.version().await?.edition < Some(EIGHTH_EDITION) {
            let message = format!("the proxy needs edition {EIGHTH_EDITION}, and the cluster has an older one");
            let hint = "start this release on all nodes, then run: ddb upgrade finish";
            return Err(Failure::new(Code::NeedsUpgrade, message).hint(hint).into());
        }
        client.learn_members(None).await?;
        let id = HeaderValue::try_from(id).map_err(|error| Failure::internal(error.to_string()))?;
        Ok(Proxy { cluster: Arc::new(Cluster::new(&client, id, report)), client: Client { tell: None, ..client } })
    }

    /// Serves until `shutdown` completes, and then until the running requests have finished.
    pub async fn serve(self, listener: TcpListener, shutdown: impl Future<Output = ()>) {
        let mut background = JoinSet::new();
        background.spawn(monitor::watch_nodes(self.cluster.clone()));
        let members = monitor::follow_members(self.cluster.clone(), self.client);
        let (stop, _) = watch::channel(());
        let accept_all = async {
            loop {
                tokio::spawn(connection(self.cluster.clone(), accept(&listener).await, stop.subscribe()));
            }
        };
        tokio::select! {
            () = shutdown => {}
            () = members => {}
            () = accept_all => {}
        }
        drop(listener);
        stop.send_replace(());
        stop.closed().await;
    }
}

/// A client's connection is never closed for being idle, because the client might send a write at that moment.
async fn connection(cluster: Arc<Cluster>, stream: TcpStream, mut stop: watch::Receiver<()>) {
    // Without the option, answers are only slower.
    let _ = stream.set_nodelay(true);
    let (cluster, has_feed) = (&*cluster, AtomicBool::new(false));
    let service = service_fn(|request| {
        has_feed.store(is_feed(&request), Ordering::Relaxed);
        async move { Ok::<_, Infallible>(forward::answer(cluster, request).await) }
    });
    let mut served =
        pin!(http1::Builder::new().max_buf_size(BUFFER_BYTES).serve_connection(TokioIo::new(stream), service));
    // It is no error if the client disconnects.
    tokio::select! {
        biased;
        _ = served.as_mut() => {}
        // A feed would never finish. Its reader resumes it.
        _ = stop.changed() => if !has_feed.load(Ordering::Relaxed) {
            served.as_mut().graceful_shutdown();
            let _ = served.await;
        }
    }
}

fn is_feed(request: &Request<Incoming>) -> bool {
    request.method() == Method::GET && request.uri().path().ends_with("/changes")
}
