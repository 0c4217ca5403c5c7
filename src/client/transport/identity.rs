//! The identity of a cluster. The user vouches for the endpoints that were given. Any other address gets a request or
//! the login only right after the node there has shown the same cluster id, and each request names that id again.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use reqwest::header::HeaderName;
use reqwest::{Response, StatusCode};
use tokio::time::Instant;

use crate::Endpoint;
use ddb_model::{ClusterStatus, Member, NodeStatus};

pub(super) const CLUSTER_ID: HeaderName = HeaderName::from_static("ddb-cluster-id");

/// The value of that header while a cluster has no id.
pub(super) const NO_ID: &str = "none";

/// The nodes of a new cluster learn its id one by one, shortly after the first election. A client asks a node without
/// one again this often, with this pause.
pub(super) const ID_RETRIES: u32 = 20;
pub(super) const ID_PAUSE: Duration = Duration::from_millis(50);

/// Why an address was not used.
pub(crate) const OTHER_CLUSTER: &str = "the node there belongs to another cluster";

/// How a cluster is recognized.
#[derive(Clone)]
pub(super) enum Identity {
    /// By its random id.
    Id(String),
    /// By the name and the members in this status, because it shows no id.
    Members(Box<ClusterStatus>),
}

/// The cluster that a client is bound to, and the addresses that are known to belong to it.
pub(crate) struct Pinning {
    given: Vec<Endpoint>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    identity: Option<Identity>,
    /// The addresses that passed their last check, with its time.
    verified: HashMap<String, Instant>,
    warn: Option<fn(&str)>,
    has_warned: bool,
}

impl Pinning {
    pub(crate) fn new(given: &[Endpoint]) -> Pinning {
        Pinning { given: given.to_vec(), state: Mutex::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the node of an endpoint needs no check.
    pub(crate) fn is_given(&self, endpoint: &Endpoint) -> bool {
        self.given.iter().any(|given| given.node() == endpoint.node())
    }

    pub(super) fn identity(&self) -> Option<Identity> {
        self.state().identity.clone()
    }

    pub(crate) fn id(&self) -> Option<String> {
        if let Some(Identity::Id(id)) = &self.state().identity { Some(id.clone()) } else { None }
    }

    pub(super) fn pin(&self, identity: Identity) {
        self.state().identity = Some(identity);
    }

    /// Records the result of a check.
    pub(super) fn record(&self, endpoint: &Endpoint, has_passed: bool) {
        if has_passed {
            self.state().verified.insert(endpoint.to_string(), Instant::now());
        } else {
            self.state().verified.remove(endpoint.as_str());
        }
    }

    /// The time since the last check of an address, if it passed.
    pub(super) fn verified_since(&self, endpoint: &Endpoint) -> Option<Duration> {
        self.state().verified.get(endpoint.as_str()).map(Instant::elapsed)
    }

    pub(crate) fn set_warn(&self, warn: fn(&str)) {
        self.state().warn = Some(warn);
    }

    /// Warns once if the cluster is recognized without an id.
    pub(super) fn warn_if_weak(&self) {
        let mut state = self.state();
        if let (Some(Identity::Members(_)), Some(warn), false) = (&state.identity, state.warn, state.has_warned) {
            state.has_warned = true;
            drop(state);
            warn("the cluster shows no id, so its other nodes are recognized only by its name and members; upgrade it");
        }
    }
}

/// The cluster id in a response, which may be `NO_ID`.
pub(super) fn shown_id(response: &Response) -> Option<&str> {
    response.headers().get(CLUSTER_ID)?.to_str().ok()
}

/// Whether a node has refused a request because it names another cluster.
pub(crate) fn is_misdirected(response: &Response) -> bool {
    response.status() == StatusCode::FORBIDDEN && shown_id(response).is_some()
}

/// Whether a node can serve requests.
pub(super) fn is_serving(node: &NodeStatus) -> bool {
    !matches!(node.member, Some(Member::Waiting | Member::Joining))
}

/// Whether `other` has the same name as `own`, and the members of one of its shards.
pub(super) fn has_same_members(own: &ClusterStatus, other: &ClusterStatus) -> bool {
    fn members(nodes: &[NodeStatus]) -> BTreeSet<(u64, &str)> {
        nodes.iter().filter(|node| is_serving(node)).map(|node| (node.id, node.address.as_str())).collect()
    }
    let found = members(&other.nodes);
    own.cluster == other.cluster
        && !found.is_empty()
        && (found == members(&own.nodes) || found.is_subset(&members(&own.other_nodes)))
}
