//! The calls that change the members of the cluster and its leader.

use reqwest::Method;

use crate::Client;
use crate::error::ClientError;
use crate::transport::Request;
use ddb_model::{LeaderRequest, MembersAnswer, MembersRequest, NodeStatus};
use ddb_protocol::{Led, encode_request};

/// A change of the members. It can be sent repeatedly and takes effect once.
pub struct MembersChange(Request);

impl MembersChange {
    /// The change for `request`; `yes` confirms a change that needs confirmation, and a `dry_run` changes nothing.
    pub fn new(request: &MembersRequest, yes: bool, dry_run: bool) -> MembersChange {
        let mut call = Request::write(Method::POST, "/v1/nodes", encode_request(request));
        for (name, _) in [("yes", yes), ("dry_run", dry_run)].into_iter().filter(|(_, given)| *given) {
            call = call.param(name, "true");
        }
        MembersChange(call)
    }
}

impl Client {
    /// The members, and the nodes that wait to join.
    ///
    /// # Errors
    /// As for every call.
    pub async fn nodes(&self) -> Result<Vec<NodeStatus>, ClientError> {
        self.ask(&Request::read(Method::GET, "/v1/nodes")).await
    }

    /// Changes the members, and waits until the change is done or the time is over; then the answer names the nodes
    /// that are still pending.
    ///
    /// # Errors
    /// As for every call.
    pub async fn change_members(&self, change: &MembersChange) -> Result<MembersAnswer, ClientError> {
        self.patient(self.timeout).ask(&change.0).await
    }

    /// Changes the leader, or the preferred leader.
    ///
    /// # Errors
    /// As for every call.
    pub async fn set_leader(&self, request: &LeaderRequest) -> Result<Led, ClientError> {
        self.ask(&Request::write(Method::POST, "/v1/leader", encode_request(request))).await
    }
}
