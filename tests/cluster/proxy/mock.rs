//! Mock nodes. They answer the proxy's own requests, and hand each request of a client to the test.

use std::io;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use futures::SinkExt as _;
use futures::channel::mpsc as chunks;
use http_body_util::combinators::BoxBody;
use http_body_util::{BodyExt as _, Full, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use serde_json::json;
use tokio::net::TcpSocket;
use tokio::sync::{mpsc, oneshot};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::timeout;

use crate::harness::{Answer, PATIENCE, eventually, free_addresses};
use crate::running_proxy::Proxy;
use ddb_model::{Configured, NodeStatus};

type Reply = Response<BoxBody<Bytes, io::Error>>;

/// How a node answers its checks.
#[derive(Clone, Copy, Default, PartialEq)]
pub(super) enum Mood {
    #[default]
    Ready,
    Unready,
    Draining,
    /// It answers none of the proxy's own requests.
    Frozen,
}

#[derive(Default)]
pub(super) struct NodeState {
    pub(super) mood: Mood,
    pub(super) is_of_other_cluster: bool,
    /// The path of each request, and its `Authorization`.
    pub(super) seen: Vec<(String, Option<String>)>,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) nodes: [NodeState; 3],
    pub(super) leader: u64,
    pub(super) edition: Option<u32>,
    /// The `Date` of all answers, in place of the true one.
    pub(super) date: Option<&'static str>,
    /// The addresses that `/v1/nodes` names.
    pub(super) members: Vec<String>,
}

/// Three nodes, of which node 1 leads at first.
pub(super) struct Mocks {
    pub(super) addresses: Vec<String>,
    state: Arc<Mutex<State>>,
    servers: [Option<JoinHandle<()>>; 3],
    calls: (mpsc::UnboundedSender<Call>, mpsc::UnboundedReceiver<Call>),
}

/// A client's request at a node. Dropping it breaks the connection.
pub(super) struct Call {
    pub(super) node: u64,
    pub(super) request: Request<Incoming>,
    reply: oneshot::Sender<Reply>,
}

impl Mocks {
    pub(super) fn start() -> Mocks {
        let host = format!("127.{}.{}.1", rand::random_range(1..=254), rand::random::<u8>());
        let addresses: Vec<String> = free_addresses(&host, 3).iter().map(|own| format!("http://{own}")).collect();
        let state = State { leader: 1, edition: Some(8), members: addresses.clone(), ..State::default() };
        let (state, calls) = (Arc::new(Mutex::new(state)), mpsc::unbounded_channel());
        let mut mocks = Mocks { addresses, state, servers: Default::default(), calls };
        (1..=3).for_each(|id| mocks.spawn(id));
        mocks
    }

    /// Mocks, and a proxy that was given node 1 and has checked all of them.
    pub(super) async fn with_proxy() -> (Mocks, Proxy) {
        let mocks = Mocks::start();
        let proxy = Proxy::start(&mocks.addresses[0]).await;
        for id in 1..=3 {
            mocks.await_checks(id, 1).await;
        }
        (mocks, proxy)
    }

    pub(super) fn state(&self) -> std::sync::MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub(super) fn set_mood(&self, id: u64, mood: Mood) {
        self.state().nodes[id as usize - 1].mood = mood;
    }

    /// How many requests for a path a node has had.
    pub(super) fn count(&self, id: u64, path: &str) -> usize {
        self.state().nodes[id as usize - 1].seen.iter().filter(|(own, _)| own == path).count()
    }

    pub(super) async fn await_checks(&self, id: u64, total: usize) {
        eventually("the node is checked", async || (self.count(id, "/readyz") >= total).then_some(())).await;
    }

    pub(super) fn spawn(&mut self, id: u64) {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_reuseaddr(true).unwrap();
        socket.bind(self.addresses[id as usize - 1]["http://".len()..].parse().unwrap()).unwrap();
        let (listener, state, calls) = (socket.listen(1_024).unwrap(), self.state.clone(), self.calls.0.clone());
        self.servers[id as usize - 1] = Some(tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                let (state, calls) = (state.clone(), calls.clone());
                let service = service_fn(move |request| answer(id, request, state.clone(), calls.clone()));
                connections.spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
            }
        }));
    }

    pub(super) async fn kill(&mut self, id: u64) {
        let server = self.servers[id as usize - 1].take().expect("a running node");
        server.abort();
        let _ = server.await;
    }

    pub(super) async fn next(&mut self) -> Call {
        timeout(PATIENCE, self.calls.1.recv()).await.expect("a request in time").unwrap()
    }

    pub(super) fn has_call(&self) -> bool {
        !self.calls.1.is_empty()
    }

    /// The node that gets a new statement.
    pub(super) async fn chosen_by(&mut self, proxy: &Proxy) -> u64 {
        let client = send(proxy.execute("SELECT 1"));
        let call = self.next().await;
        let node = call.node;
        call.answer(200, "{}");
        client.await.expect(200);
        node
    }
}

async fn answer(
    id: u64,
    request: Request<Incoming>,
    state: Arc<Mutex<State>>,
    calls: mpsc::UnboundedSender<Call>,
) -> io::Result<Reply> {
    let (mood, own) = own_answer(id, &request, &mut state.lock().unwrap());
    let mut reply = match own {
        Some(_) if mood == Mood::Frozen => std::future::pending().await,
        Some(own) => own,
        None => {
            let (reply, replied) = oneshot::channel();
            calls.send(Call { node: id, request, reply }).map_err(|_| io::Error::other("the test has ended"))?;
            replied.await.map_err(io::Error::other)?
        }
    };
    let (state, headers) = (state.lock().unwrap(), reply.headers_mut());
    headers.insert("ddb-node", id.into());
    headers.insert("ddb-leader", state.leader.into());
    if let Some(date) = state.date {
        headers.insert("date", date.parse().unwrap());
    }
    if state.nodes[id as usize - 1].mood == Mood::Draining {
        headers.insert("ddb-stopping", "true".parse().unwrap());
        headers.insert("connection", "close".parse().unwrap());
    }
    Ok(reply)
}

/// Records a request, and answers it if it is the proxy's own.
fn own_answer(id: u64, request: &Request<Incoming>, state: &mut State) -> (Mood, Option<Reply>) {
    let (node, path) = (&mut state.nodes[id as usize - 1], request.uri().path());
    let login = request.headers().get("authorization").map(|value| value.to_str().unwrap().to_string());
    node.seen.push((path.into(), login));
    let member = |(address, id): (&String, u64)| NodeStatus::silent(id, address.clone(), Configured::Slave, None);
    let reply = match (path, node.mood) {
        ("/livez", _) => {
            let mut reply = whole(200, "ok\n");
            let cluster = if node.is_of_other_cluster { "other" } else { "own" };
            reply.headers_mut().insert("ddb-cluster-id", cluster.parse().unwrap());
            reply
        }
        ("/readyz", Mood::Unready) => whole(503, "[+]raft ok\n[-]read failed\n"),
        ("/readyz", Mood::Draining) => whole(503, "draining\n[+]raft ok\n[+]read ok\n"),
        ("/readyz", _) => whole(200, "ok\n"),
        ("/version", _) => {
            whole(200, json!({"version": "0", "name": "ddb", "editions": [], "edition": state.edition}).to_string())
        }
        ("/v1/nodes", _) => whole(200, json!(Vec::from_iter(state.members.iter().zip(1..).map(member))).to_string()),
        _ => return (node.mood, None),
    };
    (node.mood, Some(reply))
}

fn whole(status: u16, body: impl Into<Bytes>) -> Reply {
    Response::builder().status(status).body(Full::new(body.into()).map_err(|never| match never {}).boxed()).unwrap()
}

impl Call {
    pub(super) fn header(&self, name: &str) -> Option<String> {
        self.request.headers().get(name).map(|value| value.to_str().unwrap().into())
    }

    pub(super) async fn body(&mut self) -> Bytes {
        self.request.body_mut().collect().await.unwrap().to_bytes()
    }

    pub(super) fn answer(self, status: u16, body: impl Into<Bytes>) {
        assert!(self.reply.send(whole(status, body)).is_ok(), "the proxy has hung up");
    }

    /// Begins an answer without a length. It ends when the result is dropped.
    pub(super) async fn begin(self, first: impl Into<Bytes>) -> Rest {
        let (mut sender, receiver) = chunks::channel(0);
        assert!(self.reply.send(Response::new(StreamBody::new(receiver).boxed())).is_ok(), "the proxy has hung up");
        sender.send(Ok(Frame::data(first.into()))).await.unwrap();
        Rest(sender)
    }

    pub(super) async fn await_hang_up(mut self) {
        timeout(PATIENCE, self.reply.closed()).await.expect("the proxy hangs up");
    }
}

/// The rest of a streamed answer.
pub(super) struct Rest(chunks::Sender<io::Result<Frame<Bytes>>>);

impl Rest {
    pub(super) async fn break_off(mut self) {
        // The server gets a turn, to send what it has.
        tokio::task::yield_now().await;
        self.0.send(Err(io::Error::other("broken off"))).await.unwrap();
    }

    pub(super) async fn await_hang_up(self) {
        eventually("the proxy hangs up", async || self.0.is_closed().then_some(())).await;
    }
}

/// Sends a request in the background. The result is its answer.
pub(super) fn send(request: reqwest::RequestBuilder) -> impl Future<Output = Answer> {
    let task = tokio::spawn(Answer::of(request));
    async { task.await.unwrap().expect("an answer") }
}
