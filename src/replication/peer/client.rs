//! The client side of peer connections: one multiplexed connection per peer, opened on demand and closed when it fails.
//!
//! The requests of all tasks share the connection. One task writes all waiting requests at once, another distributes
//! the answers. A connection that owes an answer and has been silent for too long is closed, so that requests do not
//! wait for a peer that has restarted.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadHalf, WriteHalf};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout_at};

use super::dial::{Dialer, PeerIo};
use super::handshake::Knows;
use super::wire::{FrameReader, Request, Response, encode, encode_sized};
use crate::members::node_of;

/// How many encoded bytes are combined into one write.
const WRITE_BYTES: usize = 256 << 10;

/// How long a dial may take before a second one is started in parallel, and how often this is done.
const SECOND_DIAL_AFTER: Duration = Duration::from_millis(500);
const MAX_DIALS: u32 = 8;

/// How often another request is sent while a long call is pending.
const KEEPALIVE_INTERVAL: Duration = Duration::from_millis(500);

/// Why a call has no answer.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum CallError {
    /// The request was not sent, or not accepted.
    #[error("{0}")]
    NotSent(String),
    /// The request may have arrived.
    #[error("{0}")]
    Lost(String),
}

/// The client of one peer; clones share the connection.
#[derive(Clone)]
pub(crate) struct PeerClient {
    peer: u64,
    dialer: Arc<Dialer>,
    /// How long a request waits for a connection.
    connect_time: Duration,
    stale_after: Duration,
    live: Arc<tokio::sync::Mutex<Slot>>,
}

#[derive(Default)]
struct Slot {
    connection: Option<Connection>,
    /// How often the peer had moved when it was made.
    moves: u64,
    /// Until when a peer that refused the last connection is not dialled again, and why.
    rest_until: Option<(Instant, String)>,
}

#[derive(Clone)]
struct Connection {
    peer: u64,
    /// The protocol and edition that both nodes know.
    knows: Knows,
    shared: Arc<Shared>,
    frames: mpsc::UnboundedSender<Bytes>,
}

struct Shared {
    next_id: AtomicU64,
    /// `None` once the connection is closed. Never held across an await.
    state: Mutex<Option<State>>,
}

struct State {
    /// When the last answer came.
    heard: Instant,
    /// The waiting callers, and since when they wait; cancelled ones stay until their answer arrives.
    waiting: BTreeMap<u64, (Instant, oneshot::Sender<Response>)>,
}

impl Shared {
    fn with<T>(&self, f: impl FnOnce(&mut State) -> T) -> Option<T> {
        self.state.lock().as_mut().map(f)
    }

    fn close(&self) {
        self.state.lock().take();
    }

    fn is_open(&self) -> bool {
        self.with(|_| ()).is_some()
    }

    fn expect(&self, id: u64) -> Option<oneshot::Receiver<Response>> {
        let (answer, waits) = oneshot::channel();
        self.with(|state| state.waiting.insert(id, (Instant::now(), answer)))?;
        Some(waits)
    }

    fn answer(&self, id: u64, response: Response) {
        let caller = self.with(|state| {
            state.heard = Instant::now();
            state.waiting.remove(&id)
        });
        if let Some(Some((_, caller))) = caller {
            // The caller may have been cancelled.
            let _ = caller.send(response);
        }
    }

    /// Closes the connection and tells all waiting callers that their requests were not accepted.
    fn close_untaken(&self) {
        let state = self.state.lock().take();
        for (_, caller) in state.into_iter().flat_map(|state| state.waiting.into_values()) {
            // The caller may have been cancelled.
            let _ = caller.send(Response::Closing);
        }
    }

    /// Whether any caller has waited this long without anything arriving.
    fn is_stale(&self, after: Duration) -> bool {
        let stale = |state: &mut State| {
            let heard = state.heard;
            state.waiting.values().any(|(since, _)| (*since).max(heard).elapsed() > after)
        };
        self.with(stale).unwrap_or(true)
    }
}

impl PeerClient {
    /// A client of `peer`; it does not dial yet.
    pub(crate) fn new(peer: u64, dialer: Arc<Dialer>) -> PeerClient {
        let (connect_time, stale_after) = (dialer.patience(), dialer.patience() * 2);
        PeerClient { peer, dialer, connect_time, stale_after, live: Arc::default() }
    }

    /// A second client of the same peer with its own connection, which may be silent for longer. It is used once, so
    /// its first request waits until the peer was dialled, however far away or busy the peer is.
    pub(crate) fn separate(&self, stale_after: Duration) -> PeerClient {
        let connect_time = SECOND_DIAL_AFTER * MAX_DIALS;
        PeerClient { connect_time, stale_after, ..PeerClient::new(self.peer, self.dialer.clone()) }
    }

    /// The peer's id.
    pub(crate) fn peer(&self) -> u64 {
        self.peer
    }

    /// The peer's address.
    pub(crate) fn address(&self) -> String {
        self.dialer.address(self.peer)
    }

    /// The host and port of the address.
    pub(crate) fn host(&self) -> String {
        self.dialer.host(self.peer)
    }

    /// Sends a request and waits for its answer.
    #[crate::boxed]
    pub(crate) async fn call(&self, request: &Request, deadline: Instant) -> Result<Response, CallError> {
        let open = self.live.try_lock().ok().and_then(|slot| self.open(&slot));
        let connection = match open {
            Some(connection) => connection,
            None => self.connection(deadline).await.map_err(CallError::NotSent)?,
        };
        connection.call(request, deadline).await
    }

    /// As `call`, for a request that may take long: it regularly sends another request on the same connection. If that
    /// is not answered either, the connection counts as stale.
    pub(crate) async fn call_watched(&self, request: &Request, deadline: Instant) -> Result<Response, CallError> {
        let mut call = pin!(self.call(request, deadline));
        let mut beat = tokio::time::interval_at(Instant::now() + KEEPALIVE_INTERVAL, KEEPALIVE_INTERVAL);
        loop {
            tokio::select! {
                biased;
                answer = &mut call => return answer,
                _ = beat.tick() => self.nudge(),
            }
        }
    }

    /// Sends a request whose answer is ignored, if there is a connection.
    fn nudge(&self) {
        // If the lock is taken, a dial is in progress, which probes the peer as well.
        let Ok(slot) = self.live.try_lock() else { return };
        let Some(connection) = self.open(&slot) else { return };
        let id = connection.shared.next_id.fetch_add(1, Ordering::Relaxed);
        if let Ok(frame) = encode(id, &Request::Status) {
            // If the connection has closed, the call ends by itself.
            let _ = connection.frames.send(frame);
        }
    }

    /// The connection, waiting until `deadline` but no longer than usual.
    async fn connection(&self, deadline: Instant) -> Result<Connection, String> {
        let until = deadline.min(Instant::now() + self.connect_time);
        let link = self.clone();
        // In a separate task, so that it continues if the caller is cancelled; otherwise dialling a distant peer might
        // never succeed.
        let connecting = tokio::spawn(async move { link.connect().await });
        match timeout_at(until, connecting).await {
            Ok(Ok(connection)) => connection,
            Ok(Err(e)) => Err(format!("node {} was not dialled: {e}", node_of(self.peer))),
            Err(_) => Err(self.not_accepted()),
        }
    }

    async fn connect(&self) -> Result<Connection, String> {
        let mut slot = self.live.lock().await;
        if let Some(connection) = self.open(&slot) {
            return Ok(connection);
        }
        slot.connection = None;
        if let Some((_, why)) = slot.rest_until.as_ref().filter(|(until, _)| Instant::now() < *until) {
            return Err(why.clone());
        }
        match self.dial().await {
            Ok((io, knows)) => {
                (slot.rest_until, slot.moves) = (None, self.dialer.book.moves(self.peer));
                Ok(slot.connection.insert(Connection::start(self.peer, knows, io, self.stale_after)).clone())
            }
            Err(why) => {
                slot.rest_until = Some((Instant::now() + Duration::from_millis(20), why.clone()));
                Err(why)
            }
        }
    }

    /// Dials, and again in parallel if that takes long, because TCP retransmits lost packets late. The first result
    /// counts.
    async fn dial(&self) -> Result<(PeerIo, Knows), String> {
        let (mut dials, mut left) = (FuturesUnordered::new(), MAX_DIALS);
        let mut again = tokio::time::interval(SECOND_DIAL_AFTER);
        loop {
            tokio::select! {
                biased;
                Some(dialled) = dials.next() => return dialled,
                _ = again.tick() => match left {
                    0 => return Err(self.not_accepted()),
                    _ => {
                        left -= 1;
                        dials.push(self.dialer.dial(self.peer));
                    }
                },
            }
        }
    }

    /// The connection, if it is open, and the peer has not moved since and knows the edition of this node's data.
    fn open(&self, slot: &Slot) -> Option<Connection> {
        let least = self.dialer.least_edition();
        let current = slot.connection.clone().filter(|_| slot.moves == self.dialer.book.moves(self.peer));
        current.filter(|connection| connection.shared.is_open() && connection.knows.edition >= least)
    }

    fn not_accepted(&self) -> String {
        format!("node {} did not accept a connection in time", node_of(self.peer))
    }
}

/// Asks a peer one thing on a connection of its own.
pub(crate) async fn ask_once(
    peer: u64,
    knows: Knows,
    io: PeerIo,
    request: &Request,
    deadline: Instant,
) -> Result<Response, CallError> {
    let patience = deadline.saturating_duration_since(Instant::now());
    Connection::start(peer, knows, io, patience).call(request, deadline).await
}

impl Connection {
    fn start<I>(peer: u64, knows: Knows, io: I, stale_after: Duration) -> Connection
    where
        I: AsyncRead + AsyncWrite + Send + 'static,
    {
        let state = State { heard: Instant::now(), waiting: BTreeMap::new() };
        let shared = Arc::new(Shared { next_id: AtomicU64::new(1), state: Mutex::new(Some(state)) });
        let (frames, queue) = mpsc::unbounded_channel();
        let (reader, writer) = tokio::io::split(io);
        let write = ddb_world::spawn(write_frames(writer, queue, shared.clone()));
        ddb_world::spawn(read_answers(reader, shared.clone(), stale_after, write));
        Connection { peer, knows, shared, frames }
    }

    async fn call(&self, request: &Request, deadline: Instant) -> Result<Response, CallError> {
        if request.protocol() > self.knows.protocol {
            return Err(CallError::NotSent(format!(
                "the release of node {} does not know this request",
                node_of(self.peer)
            )));
        }
        let id = self.shared.next_id.fetch_add(1, Ordering::Relaxed);
        let frame = encode_sized(id, request, request.size())
            .map_err(|e| CallError::NotSent(format!("cannot encode a request: {e}")))?;
        let closed = || format!("the connection to node {} closed", node_of(self.peer));
        let Some(waits) = self.shared.expect(id) else {
            return Err(CallError::NotSent(closed()));
        };
        if self.frames.send(frame).is_err() {
            return Err(CallError::NotSent(closed()));
        }
        match timeout_at(deadline, waits).await {
            Ok(Ok(Response::Fault(why))) => Err(CallError::Lost(format!("node {} failed: {why}", node_of(self.peer)))),
            Ok(Ok(Response::Closing)) => {
                Err(CallError::NotSent(format!("node {} is shutting down", node_of(self.peer))))
            }
            Ok(Ok(response)) => Ok(response),
            Ok(Err(_)) => Err(CallError::Lost(closed())),
            Err(_) => Err(CallError::Lost(format!("node {} did not answer in time", node_of(self.peer)))),
        }
    }
}

async fn read_answers<R: AsyncRead>(
    io: ReadHalf<R>,
    shared: Arc<Shared>,
    stale_after: Duration,
    writer: tokio::task::JoinHandle<()>,
) {
    let mut frames = FrameReader::new(io);
    let mut look = tokio::time::interval(Duration::from_millis(100));
    loop {
        tokio::select! {
            biased;
            _ = look.tick() => if shared.is_stale(stale_after) { break },
            frame = frames.next::<Response>() => match frame {
                Ok(Some((_, Response::Closing))) => {
                    shared.close_untaken();
                    break;
                }
                Ok(Some((id, response))) => shared.answer(id, response),
                Ok(None) | Err(_) => break,
            },
        }
    }
    shared.close();
    writer.abort();
}

/// Writes frames to a connection until the queue or the connection closes, with all waiting frames in one write.
pub(crate) async fn drain_frames<W: AsyncWrite>(
    io: &mut WriteHalf<W>,
    queue: &mut mpsc::UnboundedReceiver<Bytes>,
) -> std::io::Result<()> {
    let mut gathered = BytesMut::new();
    while let Some(frame) = queue.recv().await {
        let Ok(next) = queue.try_recv() else {
            io.write_all(&frame).await?;
            // TLS may buffer data until it is flushed.
            io.flush().await?;
            continue;
        };
        gathered.clear();
        gathered.extend_from_slice(&frame);
        gathered.extend_from_slice(&next);
        while gathered.len() < WRITE_BYTES
            && let Ok(frame) = queue.try_recv()
        {
            gathered.extend_from_slice(&frame);
        }
        io.write_all(&gathered).await?;
        if queue.is_empty() {
            io.flush().await?;
        }
    }
    Ok(())
}

async fn write_frames<W: AsyncWrite>(
    mut io: WriteHalf<W>,
    mut queue: mpsc::UnboundedReceiver<Bytes>,
    shared: Arc<Shared>,
) {
    // Callers notice an error as a closed connection.
    let _ = drain_frames(&mut io, &mut queue).await;
    let _ = io.shutdown().await;
    shared.close();
}

#[cfg(test)]
mod tests {
    use tokio::io::DuplexStream;

    use super::*;

    /// A connection with two pending calls, and the other end, which has read both requests and answered the first.
    async fn two_calls() -> (tokio::task::JoinHandle<Result<Response, CallError>>, WriteHalf<DuplexStream>) {
        let (near, far) = tokio::io::duplex(1 << 10);
        let connection = Connection::start(2, Knows::own(None), near, Duration::from_secs(60));
        let call = |request| {
            let connection = connection.clone();
            tokio::spawn(async move { connection.call(&request, Instant::now() + Duration::from_secs(60)).await })
        };
        let (reader, mut writer) = tokio::io::split(far);
        let mut frames = FrameReader::new(reader);
        let first = call(Request::Status);
        let (id, _) = frames.next::<Request>().await.unwrap().unwrap();
        let second = call(Request::Voted);
        frames.next::<Request>().await.unwrap().unwrap();
        writer.write_all(&encode(id, &Response::Voted(7)).unwrap()).await.unwrap();
        assert!(matches!(first.await.unwrap(), Ok(Response::Voted(7))));
        (second, writer)
    }

    #[tokio::test]
    async fn a_request_that_a_closing_node_has_not_answered_was_not_taken() {
        let (call, mut far) = two_calls().await;
        far.write_all(&encode(0, &Response::Closing).unwrap()).await.unwrap();
        let Err(CallError::NotSent(why)) = call.await.unwrap() else { panic!("it went nowhere") };
        assert_eq!(why, "node 2 is shutting down");
    }

    #[tokio::test]
    async fn a_request_on_a_connection_that_breaks_may_have_been_taken() {
        let (call, mut far) = two_calls().await;
        far.shutdown().await.unwrap();
        let Err(CallError::Lost(why)) = call.await.unwrap() else { panic!("nobody knows") };
        assert_eq!(why, "the connection to node 2 closed");
    }
}
