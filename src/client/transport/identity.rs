//! The identity of a cluster. The user vouches for the endpoints that were given. Any other address gets a request or
//! the login only right after the node there has shown the same cluster id, and each request names that id again.

use std::collections::HashSet;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use reqwest::header::HeaderName;
use reqwest::{Response, StatusCode};

use crate::Endpoint;
use ddb_model::{Member, NodeStatus};

pub(crate) const CLUSTER_ID: HeaderName = HeaderName::from_static("ddb-cluster-id");

/// The value of that header while a cluster has no id.
const NO_ID: &str = "none";

/// The nodes of a new cluster learn its id one by one, shortly after the first election. A client asks a node without
/// one again this often, with this pause.
const ID_RETRIES: u32 = 20;
pub(super) const ID_PAUSE: Duration = Duration::from_millis(50);

/// A bound on all those attempts, with time for their answers.
pub(super) const ID_WAIT: Duration = ID_PAUSE.saturating_mul(2 * ID_RETRIES);

/// Why an address was not used.
pub(crate) const OTHER_CLUSTER: &str = "the node there belongs to another cluster";

/// The cluster that a client is bound to, and the addresses that are known to belong to it.
pub(crate) struct Pinning {
    given: Vec<Endpoint>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    id: Option<String>,
    /// The addresses that passed their last check.
    verified: HashSet<String>,
}

impl Pinning {
    pub(crate) fn new(given: &[Endpoint]) -> Pinning {
        Pinning { given: given.to_vec(), state: Mutex::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Whether the node of an endpoint needs no check.
    pub(crate) fn is_given(&self, endpoint: &Endpoint) -> bool {
        self.given.iter().any(|given| given.node() == endpoint.node())
    }

    pub(crate) fn id(&self) -> Option<String> {
        self.state().id.clone()
    }

    pub(super) fn pin(&self, id: String) {
        self.state().id = Some(id);
    }

    /// Records the result of a check.
    pub(super) fn record(&self, endpoint: &Endpoint, has_passed: bool) {
        if has_passed {
            self.state().verified.insert(endpoint.to_string());
        } else {
            self.state().verified.remove(endpoint.as_str());
        }
    }

    /// Whether an address has passed its last check.
    pub(super) fn is_verified(&self, endpoint: &Endpoint) -> bool {
        self.state().verified.contains(endpoint.as_str())
    }
}

/// The cluster id in a response, which may be `NO_ID`.
fn shown_id(response: &Response) -> Option<&str> {
    response.headers().get(CLUSTER_ID)?.to_str().ok()
}

/// Repeats a request while its response shows `NO_ID`. Returns the cluster id and the response that has it, or `None` if
/// none was shown.
pub(super) async fn await_id<F, E>(send: impl Fn() -> F) -> Result<Option<(String, Response)>, E>
where
    F: Future<Output = Result<Response, E>>,
{
    for _ in 0..ID_RETRIES {
        let response = send().await?;
        match shown_id(&response) {
            None => break,
            Some(NO_ID) => tokio::time::sleep(ID_PAUSE).await,
            Some(id) => return Ok(Some((id.into(), response))),
        }
    }
    Ok(None)
}

/// Whether a node has refused a request because it names another cluster.
pub(crate) fn is_misdirected(response: &Response) -> bool {
    response.status() == StatusCode::FORBIDDEN && shown_id(response).is_some()
}

/// Whether a node can serve requests.
pub(super) fn is_serving(node: &NodeStatus) -> bool {
    !matches!(node.member, Some(Member::Waiting | Member::Joining))
}
