//! HTTP connections to the nodes of other shards: finds a shard's leader, keeps connections, and notices a node that has
//! stopped answering. A request has no deadline here, as an import or a stream may take hours.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{BoxStream, FuturesUnordered};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use http::header::{HOST, HeaderName};
use http::{HeaderMap, Method, StatusCode};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full, StreamBody};
use hyper::body::{Body as _, Frame, Incoming};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::call::decode_reply;
use super::pool::Pool;
use ddb_model::{Code, Failure, ShardId, ShardNodes, io_message, without_scheme};
use ddb_mutants::{Mutant, on};
use ddb_replication::Group;
use ddb_world::{Origin, SocketGuard};

/// The header of a request from another shard: the id of the receiver's group, the version of the sender's catalog, the
/// origin of the client, the move by which it was split, the sender's fencing token, and the cluster's name.
pub const HEADER: HeaderName = HeaderName::from_static("ddb-shard");

/// The request for a node's `Pong`.
pub const PING: &str = "ping";

/// The id of a node, and that of its leader if it has one; `None` from a node that is about to stop.
pub(super) type Pong = Option<(u64, Option<u64>)>;

/// How long a request waits for a shard to have a leader.
const LEADER_WAIT: Duration = Duration::from_millis(1_200);

/// The pause between two searches for a leader, and how long one that was found is taken for granted.
const SEARCH_PAUSE: Duration = Duration::from_millis(25);
const LEADER_LIFETIME: Duration = Duration::from_millis(500);

/// How often a node is asked whether it is there while it owes an answer.
const PROBE_INTERVAL: Duration = Duration::from_millis(400);

/// The route of all calls.
const CALL_PATH: &str = "/peer/shard";

type Sender = SendRequest<UnsyncBoxBody<Bytes, io::Error>>;

/// Which node of a shard may answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Freshness {
    /// One that has a leader.
    Current,
    /// The same if there is one, else any.
    Any,
}

/// What a request tells about its sender.
#[derive(Clone, Copy, Debug, Default)]
pub struct Caller {
    /// The version of the sender's catalog.
    pub version: u64,
    /// Where its client is.
    pub origin: Origin,
    /// If it is one of several for the shards of a hashed table: that table's `split_id`.
    pub split_id: Option<u64>,
    /// If the sender is in main: the hash of its group's id, which a recovery changes.
    pub fencing_token: Option<u64>,
}

impl Caller {
    /// Parses the header; returns the id of the group and the name of the cluster that it is meant for, too.
    pub(super) fn parse(value: &[u8]) -> Option<(Caller, &str, &str)> {
        let mut words = str::from_utf8(value).ok()?.splitn(6, ' ');
        let (group, version) = (words.next()?, words.next()?.parse().ok()?);
        let origin = match words.next()? {
            "local" => Origin::LocalSocket,
            address => address.parse().map_or(Origin::Unknown, Origin::Address),
        };
        let (split_id, fencing_token) = (words.next()?.parse().ok(), words.next()?.parse().ok());
        Some((Caller { version, origin, split_id, fencing_token }, group, words.next()?))
    }
}

/// A request without its body.
#[derive(Clone)]
pub struct Head {
    /// The HTTP method.
    pub method: Method,
    /// With the query.
    pub path: String,
    /// The HTTP headers.
    pub headers: HeaderMap,
    /// For whom the request is sent.
    pub caller: Caller,
}

impl Head {
    /// That of the call with this name.
    pub(super) fn call(name: &str, time: Duration) -> Head {
        let path = format!("{CALL_PATH}?call={name}&timeout={}ms", time.as_millis().max(1));
        Head { method: Method::POST, path, headers: HeaderMap::new(), caller: Caller::default() }
    }

    /// The same below the address of a named database, if there is one.
    pub(super) fn in_database(mut self, database: Option<&str>) -> Head {
        if let Some(name) = database {
            self.path = format!("{}{name}{}", ddb_model::DATABASE_PREFIX, self.path);
        }
        self
    }

    fn is_call(&self) -> bool {
        ddb_model::split_database_path(&self.path).map_or(&*self.path, |(_, route)| route).starts_with(CALL_PATH)
    }
}

/// The body of a request or of an answer.
pub enum Body {
    /// All bytes at once.
    Whole(Bytes),
    /// The bytes in chunks.
    Stream(BoxStream<'static, Result<Bytes, Failure>>),
}

/// An answer.
pub struct Exchange {
    /// The HTTP status.
    pub status: StatusCode,
    /// The HTTP headers.
    pub headers: HeaderMap,
    /// The body, which may still be arriving.
    pub body: Body,
}

/// A node of a shard.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Node {
    pub(super) shard: ShardId,
    /// The random id of its group.
    pub(super) group: String,
    pub(super) address: String,
}

/// A connection on which nothing has been sent yet.
pub struct Connection {
    pub(super) node: Node,
    sender: Sender,
    socket: SocketGuard,
}

/// The result of the last search or probe. Those who need a new one wait for each other.
type Latest<T> = Arc<tokio::sync::Mutex<Option<(Instant, T)>>>;

/// The nodes that a search has found: one with a leader, and any.
type Found = (Option<Node>, Option<Node>);

/// The connections of this node to other shards.
pub struct Links {
    group: Group,
    /// How long a node may take to connect, or to tell its leader. A probe may take twice as long.
    patience: Duration,
    idle: Mutex<Pool<(Sender, SocketGuard)>>,
    searches: Mutex<BTreeMap<ShardId, Latest<Found>>>,
    probes: Mutex<BTreeMap<String, Latest<bool>>>,
}

impl Links {
    pub(super) fn new(group: Group, patience: Duration) -> Arc<Links> {
        let (idle, searches, probes) = Default::default();
        Arc::new(Links { group, patience, idle, searches, probes })
    }

    /// Connects to a shard, to its leader if possible.
    ///
    /// # Errors
    /// `no_leader`, `overloaded`.
    pub(super) async fn connect(
        self: &Arc<Self>,
        (shard, nodes): (ShardId, &ShardNodes),
        freshness: Freshness,
        deadline: Instant,
    ) -> Result<Connection, Failure> {
        let (until, mut is_any_up) = (deadline.min(Instant::now() + LEADER_WAIT), false);
        let attempts = async {
            loop {
                let (led, any) = self.search(shard, nodes).await;
                is_any_up |= any.is_some();
                match led.or(any.filter(|_| freshness == Freshness::Any)) {
                    Some(_) if let Err(failure) = self.check_room() => return Some(Err(failure)),
                    Some(node) => match self.open(&node).await {
                        Ok(connection) => return Some(Ok(connection)),
                        Err(_) => self.forget_leader(shard),
                    },
                    None if freshness == Freshness::Any => return None,
                    None => {}
                }
                sleep(SEARCH_PAUSE).await;
            }
        };
        let connection = timeout_at(until, attempts).await.ok().flatten();
        let why = if is_any_up { "has no leader" } else { "does not answer" };
        connection
            .ok_or_else(|| Failure::new(Code::NoLeader, format!("shard {shard} {why}")).hint("ddb status says why"))?
    }

    /// Refuses a request if no file is left for its connection. Pings are exempt, so that no shard seems to be down.
    pub(super) fn check_room(&self) -> Result<(), Failure> {
        self.idle.lock().check_room()
    }

    /// Closes the connections that have been idle for too long.
    pub(super) fn expire(&self) {
        self.idle.lock().expire();
    }

    /// Makes the next request search for the leader.
    pub(super) fn forget_leader(&self, shard: ShardId) {
        self.searches.lock().remove(&shard);
    }

    /// Asks all nodes of a shard for their leader, unless that was just done or the last one still leads.
    async fn search(self: &Arc<Self>, shard: ShardId, nodes: &ShardNodes) -> Found {
        let latest = self.searches.lock().entry(shard).or_default().clone();
        let mut latest = latest.lock().await;
        if let Some((at, found)) = &*latest
            && at.elapsed() < if found.0.is_some() { LEADER_LIFETIME } else { SEARCH_PAUSE }
        {
            return found.clone();
        }
        // A search costs a connection for each answer that it does not wait for.
        if let Some((at, found)) = &mut *latest
            && let Some(node) = found.0.as_ref().filter(|node| node.group == nodes.cluster)
            && let Ok(Some(Some((id, leader)))) = timeout(self.patience / 4, self.ping(node)).await
            && leader == Some(id)
        {
            *at = Instant::now();
            return found.clone();
        }
        let ping = async |address: &String| {
            let node = Node { shard, group: nodes.cluster.clone(), address: address.clone() };
            Some((timeout(self.patience, self.ping(&node)).await.ok()???, node))
        };
        let (mut pongs, mut found): (FuturesUnordered<_>, Found) = Default::default();
        nodes.addresses.values().for_each(|address| pongs.push(ping(address)));
        while let Some(pong) = pongs.next().await {
            let Some(((id, leader), node)) = pong else { continue };
            found = (leader.map(|_| node.clone()).or(found.0), Some(node));
            if leader == Some(id) {
                break;
            }
        }
        *latest = Some((Instant::now(), found.clone()));
        found
    }

    async fn ping(self: &Arc<Self>, node: &Node) -> Option<Pong> {
        let mut connection = self.open(node).await.ok()?;
        let response = self.request(&mut connection, Head::call(PING, self.patience), Body::Whole(Bytes::new())).await;
        let body = response.ok()?.into_body().collect().await.ok()?.to_bytes();
        self.keep(connection);
        decode_reply(&body).ok()
    }

    /// Completes once a node does not answer any more.
    async fn silence(self: &Arc<Self>, node: &Node) {
        loop {
            sleep(PROBE_INTERVAL).await;
            let latest = self.probes.lock().entry(node.address.clone()).or_default().clone();
            let mut latest = latest.lock().await;
            if latest.is_none_or(|(at, _)| at.elapsed() >= PROBE_INTERVAL) {
                // A node that stops closes its port before it has answered everything.
                let answers = timeout(2 * self.patience, self.ping(node)).await.is_ok();
                *latest = Some((Instant::now(), answers));
            }
            if latest.is_some_and(|(_, answers)| !answers) {
                return;
            }
        }
    }

    /// An idle connection to a node, or a new one. The error continues the name of the node.
    #[crate::boxed]
    pub(super) async fn open(&self, node: &Node) -> Result<Connection, String> {
        if self.group.may_be_copy() {
            return Err("is not called before this node has found its own shard from its new address".into());
        }
        let take = || self.idle.lock().take(&node.address);
        while let Some((mut sender, socket)) = take() {
            if sender.ready().await.is_ok() {
                return Ok(Connection { node: node.clone(), sender, socket });
            }
        }
        self.idle.lock().make_room();
        let socket = SocketGuard::acquire();
        let stream = timeout(4 * self.patience, self.group.network().connect(without_scheme(&node.address))).await;
        let stream = stream.map_err(|_| "does not answer")?;
        let stream = stream.map_err(|error| format!("cannot be reached: {}", io_message(&error.to_string())))?;
        let (sender, connection) = handshake(TokioIo::new(stream)).await.map_err(|error| error.to_string())?;
        tokio::spawn(connection);
        Ok(Connection { node: node.clone(), sender, socket })
    }

    fn keep(&self, Connection { node, sender, socket }: Connection) {
        self.idle.lock().put(node.address, (sender, socket));
    }

    #[crate::boxed]
    async fn request(
        &self,
        Connection { node, sender, .. }: &mut Connection,
        Head { method, path, headers, caller }: Head,
        body: Body,
    ) -> Result<http::Response<Incoming>, String> {
        let body = match body {
            Body::Whole(bytes) => Full::new(bytes).map_err(io::Error::other).boxed_unsync(),
            Body::Stream(chunks) => {
                StreamBody::new(chunks.map_ok(Frame::data).map_err(io::Error::other)).boxed_unsync()
            }
        };
        let [split_id, token] =
            [caller.split_id, caller.fencing_token].map(|own| own.map_or("-".into(), |number| number.to_string()));
        let sender_info = format!(
            "{} {} {} {split_id} {token} {}",
            node.group,
            caller.version,
            caller.origin,
            self.group.config().cluster
        );
        let request = http::Request::builder().method(method).uri(path).header(HEADER, sender_info);
        let mut request = request.header(HOST, without_scheme(&node.address)).body(body).map_err(|e| e.to_string())?;
        request.headers_mut().extend(headers);
        sender.send_request(request).await.map_err(|error| error.to_string())
    }

    /// Sends a request, and waits for the answer as long as the node is there. One of more than `max_whole` bytes is a stream.
    ///
    /// # Errors
    /// `no_leader`, with an unknown outcome; `overloaded`, before anything is sent.
    #[crate::boxed]
    pub async fn send(
        self: &Arc<Self>,
        mut connection: Connection,
        head: Head,
        body: Body,
        max_whole: u64,
    ) -> Result<Exchange, Failure> {
        let room = if head.is_call() { Ok(()) } else { self.idle.lock().check_forwarding() };
        if let Err(failure) = room {
            self.keep(connection);
            return Err(failure);
        }
        let node = connection.node.clone();
        let exchange = async {
            let (head, body) = self.request(&mut connection, head, body).await?.into_parts();
            let body = if body.size_hint().exact().is_some_and(|bytes| bytes <= max_whole) {
                let whole = body.collect().await.map_err(|error| error.to_string())?.to_bytes();
                self.keep(connection);
                Body::Whole(whole)
            } else {
                Body::Stream(self.clone().chunks(connection, body))
            };
            Ok(Exchange { status: head.status, headers: head.headers, body })
        };
        let exchange = self.while_there(&node, exchange).await?;
        if exchange.status == StatusCode::SERVICE_UNAVAILABLE {
            self.forget_leader(node.shard);
        }
        Ok(exchange)
    }

    async fn while_there<T>(
        self: &Arc<Self>,
        node: &Node,
        work: impl Future<Output = Result<T, String>>,
    ) -> Result<T, Failure> {
        let result = tokio::select! {
            biased;
            result = work => result,
            () = self.silence(node) => Err("it has stopped answering".into()),
        };
        result.map_err(|why| {
            self.forget_leader(node.shard);
            let message = format!("the connection to shard {} at {} was lost: {why}", node.shard, node.address);
            let failure = Failure::new(Code::NoLeader, message);
            if on(Mutant::ForwardedCalledNotApplied) { failure } else { failure.unknown() }
        })
    }

    fn chunks(self: Arc<Self>, connection: Connection, body: Incoming) -> BoxStream<'static, Result<Bytes, Failure>> {
        let next = |(links, connection, mut chunks): (
            Arc<Links>,
            Connection,
            BoxStream<'static, hyper::Result<Bytes>>,
        )| async move {
            let next = async { chunks.try_next().await.map_err(|error| error.to_string()) };
            let Some(chunk) = links.while_there(&connection.node, next).await? else {
                links.keep(connection);
                return Ok(None);
            };
            Ok(Some((chunk, (links, connection, chunks))))
        };
        stream::try_unfold((self, connection, body.into_data_stream().boxed()), next).boxed()
    }
}
