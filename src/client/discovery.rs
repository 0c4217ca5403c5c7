//! Discovery of nodes: a client that runs for long learns the members of the cluster, so that it outlives the nodes
//! that it was given.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, PoisonError, RwLock, Weak};
use std::time::Duration;

use reqwest::Method;

use super::attempt::{AttemptResult, whole};
use super::endpoint::Endpoint;
use super::http::Http;
use super::methods::{Client, read};
use super::request::Request;
use ddb_model::{Member, NodeStatus};

/// How often a client asks for the members.
const INTERVAL: Duration = Duration::from_secs(30);
/// The timeout of that request.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The endpoints of a client; clones share them.
#[derive(Clone)]
pub(super) struct Endpoints(Arc<Known>);

struct Known {
    given: Vec<Endpoint>,
    /// The given endpoints, followed by the other members of the cluster.
    all: RwLock<Arc<[Endpoint]>>,
    /// Whether somebody keeps them up to date.
    followed: AtomicBool,
}

impl Endpoints {
    pub(super) fn new(given: &[Endpoint]) -> Endpoints {
        let (given, all) = (given.to_vec(), RwLock::new(given.into()));
        Endpoints(Arc::new(Known { given, all, followed: AtomicBool::new(false) }))
    }

    /// The current endpoints.
    pub(super) fn all(&self) -> Arc<[Endpoint]> {
        self.0.all.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Replaces the members that were learned before. The given endpoints stay, because one may be a proxy.
    fn learn(&self, members: Vec<Endpoint>) {
        let new = members.into_iter().filter(|member| !self.0.given.contains(member));
        let all = self.0.given.iter().cloned().chain(new).collect();
        *self.0.all.write().unwrap_or_else(PoisonError::into_inner) = all;
    }
}

impl Client {
    /// The current endpoints: those that were given, and the members that were learned.
    pub fn endpoints(&self) -> Arc<[Endpoint]> {
        self.endpoints.all()
    }

    /// Whether this client learns the members of its cluster.
    pub fn follows_members(&self) -> bool {
        self.endpoints.0.followed.load(Ordering::Relaxed)
    }

    /// Learns the members of the cluster now and every 30 seconds, until all clones of this client are dropped. `asker`
    /// is a client of the same cluster with its own connections: this happens on a separate thread, because the
    /// caller's tasks may be suspended for hours, as at the prompt of a shell.
    pub fn follow_members(&self, asker: Client) {
        // All members cannot be reached through a socket.
        let has_socket = self.endpoints().iter().any(|endpoint| endpoint.socket().is_some());
        if has_socket || self.endpoints.0.followed.swap(true, Ordering::Relaxed) {
            return;
        }
        let (known, http) = (Arc::downgrade(&self.endpoints.0), self.http.clone());
        let run = move || {
            if let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() {
                runtime.block_on(follow(&known, &http, asker));
            }
        };
        // Without the thread the client works with the endpoints that it has.
        let _ = std::thread::Builder::new().name("ddb-members".into()).spawn(run);
    }

    /// A client for each member of the cluster, with its endpoint; none if no node names them.
    pub async fn of_each_member(&self) -> Vec<(Endpoint, Client)> {
        let Some((teller, mut all)) = self.ask_members().await else { return Vec::new() };
        all.extend(self.status().await.iter().flat_map(|status| members(&teller, &status.other_nodes)));
        self.http.extend_login(&teller, &all);
        let client = |member: Endpoint| {
            let endpoints = Endpoints::new(std::slice::from_ref(&member));
            (member, self.clone().with_endpoints(endpoints))
        };
        all.into_iter().map(client).collect()
    }

    /// The members of the cluster, and the node that named them.
    async fn ask_members(&self) -> Option<(Endpoint, Vec<Endpoint>)> {
        let request = Request::read(Method::GET, "/v1/nodes");
        let (response, teller) = self.begin(&request).await.ok()?;
        let AttemptResult::Done(answer) = whole(response).await else { return None };
        let nodes: Vec<NodeStatus> = read(&request, &answer).ok()?;
        Some((teller.clone(), members(&teller, &nodes)))
    }
}

async fn follow(known: &Weak<Known>, http: &Http, asker: Client) {
    loop {
        let Some(endpoints) = known.upgrade().map(Endpoints) else { return };
        let asker = asker.until(TIMEOUT).with_endpoints(endpoints.clone());
        if let Some((teller, members)) = asker.ask_members().await {
            for http in [http, &asker.http] {
                http.extend_login(&teller, &members);
            }
            endpoints.learn(members);
        }
        drop((endpoints, asker));
        tokio::time::sleep(INTERVAL).await;
    }
}

/// The addresses of the nodes that can serve requests. A node that is reached through TLS names no others.
fn members(teller: &Endpoint, nodes: &[NodeStatus]) -> Vec<Endpoint> {
    let scheme = |endpoint: &Endpoint| endpoint.as_str().split("://").next().map(String::from);
    let serving = nodes.iter().filter(|node| !matches!(node.member, Some(Member::Waiting | Member::Joining)));
    let endpoints = serving.filter_map(|node| Endpoint::parse(&node.address).ok());
    endpoints.filter(|endpoint| scheme(endpoint) == scheme(teller)).collect()
}
