//! Reaches and identifies peers: dials them, upgrades the connections, and checks their identities.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http::HeaderMap;
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use super::addresses::{AddressBook, NonMember};
use super::admission::{FORMED_ANEW, RECOVERED, RECOVERS, TAKES_IN};
use super::copies::IS_COPY;
use super::handshake::{Hello, Knows};
use crate::directory::Directory;
use crate::members::node_of;
use ddb_model::{Code, Failure, OLDEST_EDITION, io_message};
use ddb_world::Network;

/// A connection to a peer after the upgrade.
pub(crate) type PeerIo = TokioIo<hyper::upgrade::Upgraded>;

/// The time before a repeated complaint is logged again.
const REMINDER_INTERVAL: Duration = Duration::from_secs(3_600);

/// Continues the name of a node.
const OTHER_KEY: &str = "has another cluster key: all machines need the same cluster.key";

/// The side that refuses the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Refuses {
    Peer,
    ThisNode,
}

/// An identified peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Greeted {
    pub(crate) id: u64,
    /// The protocol and edition that both nodes know.
    pub(crate) knows: Knows,
    /// How often it had moved by then.
    pub(crate) moves: u64,
}

/// Dials peers by the ids of their disks.
pub(crate) struct Dialer {
    network: Arc<dyn Network>,
    pub(super) cluster: String,
    /// The id of this node's disk.
    id: AtomicU64,
    /// Whether this node has no data and belongs to no cluster yet.
    waits: AtomicBool,
    /// Whether this node is in a cluster with shards, as of its start.
    pub(super) is_sharded: AtomicBool,
    pub(super) directory: Arc<Directory>,
    /// This node's address in its own configuration.
    address: Option<String>,
    pub(crate) book: AddressBook,
    /// The protocol and edition that this node knows.
    pub(crate) knows: Knows,
    /// The protocols and editions of the peers that were met since this node started.
    pub(super) met: Mutex<BTreeMap<u64, Knows>>,
    /// The last complaint logged about each peer, and when, by the side that refuses.
    complaints: Mutex<BTreeMap<(u64, Refuses), (String, Instant)>>,
    /// The command that adds this node, as reported by a member.
    invitation: Mutex<Option<String>>,
    /// Whether the cluster has a leader, and the command that it needs if it can never have one again.
    outlook: Mutex<(bool, Option<String>)>,
    /// Set once this node cannot take part any more, as when a member reports that its disk was removed.
    pub(crate) removed: watch::Sender<Option<String>>,
    /// Set once a node refuses this one because `ddb recover` made it a cluster of its own.
    pub(crate) left_behind: watch::Sender<Option<String>>,
    patience: Duration,
}

impl Dialer {
    /// A dialer for a node of `cluster` with the disk `id`; `patience` is the timeout of an attempt to connect.
    pub(crate) fn new(
        network: Arc<dyn Network>,
        cluster: &str,
        id: u64,
        directory: Arc<Directory>,
        addresses: BTreeMap<u64, String>,
        patience: Duration,
        knows: Knows,
    ) -> Dialer {
        Dialer {
            network,
            cluster: cluster.into(),
            id: AtomicU64::new(id),
            waits: AtomicBool::new(false),
            is_sharded: AtomicBool::new(false),
            directory,
            address: addresses.get(&node_of(id)).cloned(),
            book: AddressBook::new(addresses),
            knows,
            met: Mutex::default(),
            complaints: Mutex::default(),
            invitation: Mutex::default(),
            outlook: Mutex::default(),
            removed: watch::Sender::new(None),
            left_behind: watch::Sender::new(None),
            patience,
        }
    }

    /// The id of this node's disk.
    pub(crate) fn id(&self) -> u64 {
        self.id.load(Ordering::Relaxed)
    }

    /// Makes this node take part as the disk `id` from now on.
    pub(crate) fn set_id(&self, id: u64) {
        self.id.store(id, Ordering::Relaxed);
        self.book.set_own(id);
        // Its own address is certain.
        if let Some(address) = &self.address {
            self.book.learn_address(id, address);
            self.book.tried(id, address, true);
        }
    }

    /// Sets whether this node has no data and belongs to no cluster yet.
    pub(crate) fn set_waits(&self, waits: bool) {
        self.waits.store(waits, Ordering::Relaxed);
    }

    pub(super) fn waits(&self) -> bool {
        self.waits.load(Ordering::Relaxed)
    }

    /// Sets what other nodes are told about the state of the cluster.
    pub(crate) fn set_outlook(&self, has_leader: bool, recovery_command: Option<String>) {
        *self.outlook.lock() = (has_leader, recovery_command);
    }

    pub(super) fn recovery_command(&self) -> Option<String> {
        self.outlook.lock().1.clone()
    }

    /// Whether commands can add nodes without data to this node's cluster.
    pub(super) fn takes_in(&self) -> bool {
        !self.waits()
    }

    /// The command that adds this node, if it is waiting for that.
    pub(crate) fn invitation(&self) -> Option<String> {
        self.invitation.lock().clone().filter(|_| self.waits())
    }

    /// Whether this node only joins a cluster by a command.
    pub(crate) fn awaits_command(&self) -> bool {
        self.waits() && self.invitation.lock().is_some()
    }

    /// Whether the cluster goes on without this node's disk.
    pub(crate) fn is_removed(&self) -> bool {
        self.removed.borrow().is_some() || self.left_behind.borrow().is_some()
    }

    /// The edition that every peer must know: that of this node's data, or the one to which it will be raised.
    pub(crate) fn least_edition(&self) -> u32 {
        self.directory.edition().max(OLDEST_EDITION)
    }

    /// The protocol and edition that a peer and this node know, if it was met since this node started.
    pub(crate) fn known_by(&self, peer: u64) -> Option<Knows> {
        self.met.lock().get(&peer).copied()
    }

    /// This node's address in its own configuration.
    pub(crate) fn own_address(&self) -> Option<&str> {
        self.address.as_deref()
    }

    /// The timeout of an attempt to connect.
    pub(crate) fn patience(&self) -> Duration {
        self.patience
    }

    /// The address where a peer is expected.
    pub(crate) fn address(&self, peer: u64) -> String {
        self.book.address(peer).unwrap_or_else(|| format!("node {}", node_of(peer)))
    }

    /// The host and port of that address.
    pub(crate) fn host(&self, peer: u64) -> String {
        host_of(&self.address(peer)).into()
    }

    /// Connects to `peer` and upgrades the connection; the error is a sentence.
    pub(crate) async fn dial(&self, peer: u64) -> Result<(PeerIo, Knows), String> {
        let address = self.address(peer);
        let dialled = self.dial_at(peer, &address).await;
        self.book.tried(peer, &address, dialled.is_ok());
        dialled.map_err(|why| format!("node {} ({address}) {why}", node_of(peer)))
    }

    async fn dial_at(&self, peer: u64, address: &str) -> Result<(PeerIo, Knows), String> {
        let expects = (self.book.stored_address(peer).as_deref() == Some(address)).then_some(node_of(peer));
        let answer = self.knock_as(address, Hello { expects, ..self.hello() }).await;
        let hint = answer.as_ref().err().and_then(|refusal| refusal.hint.as_deref());
        for (kind, own) in [(NonMember::Recovered, RECOVERED), (NonMember::FormedAnew, FORMED_ANEW)] {
            match expects {
                Some(node) if hint == Some(own) => self.book.record_contact(kind, node, address),
                Some(node) => self.book.forget_contact(kind, node),
                None => {}
            }
        }
        let response = answer.map_err(|refusal| {
            if [Code::Forbidden, Code::NodeNotFound].contains(&refusal.code) {
                self.complain(peer, Refuses::Peer, &format!("node {} refuses this node: {refusal}", node_of(peer)));
            }
            if refusal.message == OTHER_KEY {
                self.complain_of(peer, &format!("node {} {OTHER_KEY}", node_of(peer)));
            }
            self.learn_from_refusal(&refusal);
            if refusal.code == Code::NoLeader { refusal.message } else { format!("refuses this node: {refusal}") }
        })?;
        let knows = match self.check_address(response.headers()).await.and_then(|()| self.check(response.headers())) {
            Ok(greeted) if greeted.id == peer => greeted.knows,
            Ok(greeted) if node_of(greeted.id) == node_of(peer) => return Err("answers with another disk".into()),
            Ok(greeted) => return Err(format!("answers as node {}", node_of(greeted.id))),
            Err(failure) => return Err(format!("is not our peer: {failure}")),
        };
        Ok((upgraded(response).await?, knows))
    }

    /// Requests a peer connection from the node at `address`; a successful answer grants it.
    ///
    /// # Errors
    /// The node's refusal, or `no_leader` without an answer from a node. The message continues the name of the node.
    pub(crate) async fn knock(&self, address: &str) -> Result<http::Response<Incoming>, Failure> {
        self.knock_as(address, self.hello()).await
    }

    /// As `knock`, with this description of the node.
    pub(super) async fn knock_as(&self, address: &str, hello: Hello) -> Result<http::Response<Incoming>, Failure> {
        let silent = |why: String| Failure::new(Code::NoLeader, why);
        let mut sender = self.connect(address).await.map_err(silent)?;
        let mut request = http::Request::get("/peer")
            .header(http::header::HOST, host_of(address))
            .header(http::header::CONNECTION, "Upgrade")
            .header(http::header::UPGRADE, "ddb-peer")
            .body(Empty::new())
            .map_err(|e| silent(e.to_string()))?;
        hello.write(request.headers_mut());
        let response = sender.send_request(request).await.map_err(|e| silent(format!("hung up: {e}")))?;
        match response.status() {
            http::StatusCode::SWITCHING_PROTOCOLS => Ok(response),
            status => Err(refusal(response).await.unwrap_or_else(|| silent(format!("refuses this node: {status}")))),
        }
    }

    /// Tells the node at `address` that this one waits to join; returns why it has not been added.
    pub(crate) async fn ask_for_entry(&self, address: &str) -> String {
        match self.knock(address).await {
            Ok(_) => format!("the node at {address} has no data itself"),
            Err(refusal) => {
                self.learn_from_refusal(&refusal);
                format!("{}, says the node at {address}", refusal.message)
            }
        }
    }

    /// Makes contact with the member at `address`: both then know the other's address.
    pub(crate) async fn meet_member(&self, address: &str) -> Result<(), Failure> {
        let response = self.knock(address).await.inspect_err(|refusal| self.learn_from_refusal(refusal))?;
        self.check_address(response.headers()).await?;
        self.check(response.headers()).map(drop)
    }

    /// Takes over what the refusal of a member says about this node.
    fn learn_from_refusal(&self, refusal: &Failure) {
        match &refusal.hint {
            Some(hint) if hint == IS_COPY => self.end_as_copy(&refusal.message),
            Some(hint) if hint.starts_with(TAKES_IN) || hint.starts_with(RECOVERS) => {
                *self.invitation.lock() = Some(hint.clone());
            }
            hint if refusal.code == Code::NodeNotFound => {
                let recovered = hint.as_ref().is_some_and(|hint| hint == RECOVERED);
                let told = if recovered { &self.left_behind } else { &self.removed };
                told.send_replace(Some(refusal.message.clone()));
            }
            _ => {}
        }
    }

    /// Whether `peer` reports at `/readyz` that it is ready.
    pub(crate) async fn is_ready(&self, peer: u64) -> bool {
        let address = self.address(peer);
        let answer = async {
            let request = http::Request::get("/readyz").header(http::header::HOST, host_of(&address));
            let request = request.body(Empty::new()).ok()?;
            self.connect(&address).await.ok()?.send_request(request).await.ok()
        };
        answer.await.is_some_and(|answer| answer.status() == http::StatusCode::OK)
    }

    /// Opens a connection for a request to the node at `address`. The error continues the name of the node.
    async fn connect(&self, address: &str) -> Result<SendRequest<Empty<Bytes>>, String> {
        let refused = |error: std::io::Error| match error.to_string() {
            // The name that rustls gives to the refusal by `tls/peers`.
            text if text.contains("ApplicationVerificationFailure") => OTHER_KEY.into(),
            text => format!("cannot be reached: {}", io_message(&text)),
        };
        let stream = self.network.connect(host_of(address)).await.map_err(refused)?;
        let (sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(|e| e.to_string())?;
        tokio::spawn(connection.with_upgrades());
        Ok(sender)
    }

    /// Logs why this node refuses a peer.
    pub(super) fn complain_of(&self, peer: u64, why: &str) {
        self.complain(peer, Refuses::ThisNode, why);
    }

    /// Logs a complaint, unless it is a repetition.
    fn complain(&self, peer: u64, refuses: Refuses, why: &str) {
        if self.is_news(peer, refuses, why) {
            tracing::error!("{why}");
        }
    }

    /// Whether a complaint differs from the last one, or that was long ago; also records it. Accepting the peer in
    /// between does not reset this: of two nodes with the same id, each appears alternately.
    fn is_news(&self, peer: u64, refuses: Refuses, why: &str) -> bool {
        let mut complaints = self.complaints.lock();
        let last = complaints.get(&(peer, refuses));
        let news = last.is_none_or(|(last, at)| last != why || at.elapsed() >= REMINDER_INTERVAL);
        if news {
            complaints.insert((peer, refuses), (why.into(), Instant::now()));
        }
        news
    }

    /// Adds this node's identity, and the protocols and editions that it knows, to headers.
    pub(crate) fn greet(&self, headers: &mut HeaderMap) {
        self.hello().write(headers);
    }

    pub(super) fn hello(&self) -> Hello {
        Hello {
            id: self.id(),
            instance: self.directory.instance().into(),
            cluster: self.cluster.clone(),
            knows: self.knows,
            address: self.address.clone(),
            cluster_id: self.book.cluster(),
            waits: self.waits(),
            expects: None,
            seen_at: None,
            has_leader: self.outlook.lock().0,
        }
    }
}

/// The host and port in an address.
fn host_of(address: &str) -> &str {
    ddb_model::without_scheme(address)
}

/// The connection that an answer grants.
pub(crate) async fn upgraded(response: http::Response<Incoming>) -> Result<PeerIo, String> {
    hyper::upgrade::on(response).await.map(TokioIo::new).map_err(|e| format!("did not upgrade: {e}"))
}

/// The error in an answer, if it is from a ddb node.
async fn refusal(response: http::Response<Incoming>) -> Option<Failure> {
    let body = Limited::new(response.into_body(), 64 << 10).collect().await.ok()?.to_bytes();
    let error: serde_json::Value = serde_json::from_slice(&body).ok()?;
    let error = &error["error"];
    // An unknown code means some refusal.
    let code = error["code"].as_str().and_then(Code::parse).unwrap_or(Code::Forbidden);
    let failure = Failure::new(code, error["message"].as_str()?);
    Some(match error["hint"].as_str() {
        Some(hint) => failure.hint(hint),
        None => failure,
    })
}

#[cfg(test)]
mod tests {
    use http::{HeaderName, HeaderValue};

    use super::*;
    use ddb_world::{Tcp, World};

    fn hello(words: &'static str) -> HeaderMap {
        let mut headers =
            HeaderMap::from_iter([(HeaderName::from_static("ddb-peer"), HeaderValue::from_static(words))]);
        Knows::own(None).write(&mut headers);
        headers
    }

    #[tokio::test(start_paused = true)]
    async fn a_complaint_is_logged_once_and_again_after_a_long_while() {
        let dir = tempfile::tempdir().unwrap();
        let directory = Arc::new(Directory::open(&World::default(), dir.path(), "demo", 1).unwrap());
        let addresses = BTreeMap::from([(1, "http://a:1".into()), (2, "http://b:1".into())]);
        let (patience, knows) = (Duration::from_secs(1), Knows::own(None));
        let dialer = Dialer::new(Arc::new(Tcp), "demo", 1, directory, addresses, patience, knows);
        let refused = |why| dialer.is_news(2, Refuses::Peer, why);
        assert!(refused("a"));
        // The peer still contacts this node.
        assert_eq!(dialer.check(&hello("3 2 x demo")).unwrap().id, 2);
        assert!(!refused("a"));
        assert!(dialer.check(&hello("3 2 y demo")).is_err());
        assert!(!refused("a"));
        assert!(refused("b"));
        tokio::time::advance(REMINDER_INTERVAL).await;
        assert!(refused("b") && !refused("b"));
    }
}
