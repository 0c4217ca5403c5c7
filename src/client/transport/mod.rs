//! Getting a request to a node: endpoints, connections and retries.

mod attempt;
mod discovery;
mod endpoint;
mod http;
mod identity;
mod request;
mod retry;
pub(crate) mod spool;

pub(crate) use attempt::{AttemptResult, MAX_NODE_TIMEOUT, Opened, attempt, send, whole};
pub(crate) use discovery::Endpoints;
pub use endpoint::{BadEndpoint, Endpoint, common_database};
pub use http::{Credential, Warnings, short_socket_path};
pub(crate) use http::{Http, IDLE_TIMEOUT, innermost_reason};
pub(crate) use identity::{CLUSTER_ID, OTHER_CLUSTER, is_misdirected};
pub(crate) use request::{Answer, Request};
pub(crate) use retry::AttemptHistory;
