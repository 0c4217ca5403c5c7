//! Raft's network: each RPC is a call to a peer, with a deadline.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt as _, stream};
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
    VoteResponse,
};
use openraft::{AnyError, BasicNode, RaftNetworkFactory, RaftNetworkV2};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

use super::addresses::AddressBook;
use super::client::{CallError, PeerClient};
use super::dial::Dialer;
use super::handshake::Knows;
use super::heartbeat::Heartbeats;
use super::pipeline;
use super::round_trips::RoundTrips;
use super::send_snapshot::send_snapshot;
use super::wire::{Request, Response};
use crate::consistency::Acknowledged;
use crate::raft::{AppendResponse, SnapshotData, TypeConfig, Vote};
use ddb_mutants::{Mutant, on};

/// How long a peer may be silent while it receives a snapshot, before the transfer starts over.
const STALL_TIMEOUT: Duration = Duration::from_secs(2);
/// The size of a packet that passes any network.
const PACKET_BYTES: usize = 1_200;

/// The clients of the peers, two each.
pub(crate) struct Network {
    dialer: Arc<Dialer>,
    entries: Mutex<BTreeMap<u64, PeerClient>>,
    service: Mutex<BTreeMap<u64, PeerClient>>,
    pub(crate) round_trips: RoundTrips,
    acknowledged: Acknowledged,
    /// How many bytes of a snapshot each peer has taken so far.
    copied: Mutex<BTreeMap<u64, u64>>,
    /// Notified when a peer waits for the commit index.
    flush_commit_index: Mutex<BTreeMap<u64, Arc<Notify>>>,
    /// The minimum timeout of an RPC, whatever openraft sets: a sync may take long.
    patience: Duration,
}

impl Network {
    /// Clients that connect through `dialer`.
    pub(crate) fn new(dialer: Arc<Dialer>, patience: Duration) -> Network {
        let (entries, service, round_trips, acknowledged, copied, flush_commit_index) = Default::default();
        Network { dialer, entries, service, round_trips, acknowledged, copied, flush_commit_index, patience }
    }

    /// Dials the peers.
    pub(crate) fn dialer(&self) -> &Arc<Dialer> {
        &self.dialer
    }

    /// The known addresses of the peers.
    pub(crate) fn book(&self) -> &AddressBook {
        &self.dialer.book
    }

    /// The protocol and edition that this node knows.
    pub(crate) fn knows(&self) -> Knows {
        self.dialer.knows
    }

    /// What a peer and this node both know, if it was met since this node started.
    pub(crate) fn known_by(&self, peer: u64) -> Option<Knows> {
        self.dialer.known_by(peer)
    }

    /// The client for everything except log entries: messages of a leader or candidate are small, and never wait behind
    /// entries.
    pub(crate) fn service(&self, peer: u64) -> PeerClient {
        self.link(&self.service, peer)
    }

    /// Whether `peer` reports before `until` that it is ready to serve, which is required for leading. It uses the
    /// health check, which nodes of every release answer.
    pub(crate) async fn is_ready(&self, peer: u64, until: Instant) -> bool {
        timeout_at(until, self.dialer.is_ready(peer)).await.unwrap_or(false)
    }

    /// How much of a snapshot a peer has received, in percent; `size` is the approximate size of the whole in bytes.
    pub(crate) fn copied(&self, peer: u64, size: u64) -> Option<u8> {
        let copied = *self.copied.lock().get(&peer)?;
        Some((copied.saturating_mul(100) / size.max(1)).min(99) as u8)
    }

    pub(super) fn note_copied(&self, peer: u64, copied: Option<u64>) {
        let mut all = self.copied.lock();
        match copied {
            Some(copied) => drop(all.insert(peer, copied)),
            None => drop(all.remove(&peer)),
        }
    }

    /// Sends a delayed commit index to `peer` immediately.
    pub(crate) fn flush_commit_index(&self, peer: u64) {
        self.hurry_of(peer).notify_one();
    }

    fn hurry_of(&self, peer: u64) -> Arc<Notify> {
        self.flush_commit_index.lock().entry(peer).or_default().clone()
    }

    fn link(&self, links: &Mutex<BTreeMap<u64, PeerClient>>, peer: u64) -> PeerClient {
        let mut links = links.lock();
        links.entry(peer).or_insert_with(|| PeerClient::new(peer, self.dialer.clone())).clone()
    }
}

/// The answers to a stream of entries, once it is open.
type Answers<'s> =
    BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>>, RPCError<TypeConfig>>>;

/// Creates openraft's network clients.
pub(crate) struct Factory(pub(crate) Arc<Network>);

impl RaftNetworkFactory<TypeConfig> for Factory {
    type Network = Peer;

    async fn new_client(&mut self, target: u64, _node: &BasicNode) -> Peer {
        let network = &self.0;
        let (entries, service) = (network.link(&network.entries, target), network.service(target));
        let (flush_commit_index, patience) = (network.hurry_of(target), network.patience);
        Peer { network: network.clone(), entries, service, flush_commit_index, patience, heartbeats: None }
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &BasicNode) -> Peer {
        Peer { heartbeats: Some(Heartbeats::default()), ..self.new_client(target, node).await }
    }
}

/// One peer, as openraft talks to it.
pub(crate) struct Peer {
    network: Arc<Network>,
    entries: PeerClient,
    service: PeerClient,
    flush_commit_index: Arc<Notify>,
    patience: Duration,
    /// Only in a client that sends nothing else.
    heartbeats: Option<Heartbeats>,
}

impl Peer {
    /// Notified when the peer waits for the commit index.
    pub(crate) fn flush_commit_index(&self) -> Arc<Notify> {
        self.flush_commit_index.clone()
    }

    /// Sends entries, or only the commit index.
    pub(crate) async fn append(
        &self,
        request: AppendEntriesRequest<TypeConfig>,
        option: &RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
        let before = request.prev_log_id;
        let last = request.last_log_id();
        let (request, deadline) = (Request::Append(request), self.deadline(option));
        let result = append(&self.network, &self.entries, &request, deadline).await;
        if let Err(RPCError::Network(_)) = &result
            && request.size() > PACKET_BYTES
        {
            self.network.round_trips.tell_swallowed(self.entries.peer(), deadline - self.patience, request.size());
        }
        Ok(result?.into_result(before, last))
    }

    fn deadline(&self, option: &RPCOption) -> Instant {
        Instant::now() + self.patience.max(option.soft_ttl())
    }

    async fn call(&self, request: &Request, option: &RPCOption) -> Result<Response, RPCError<TypeConfig>> {
        self.service.call(request, self.deadline(option)).await.map_err(rpc_error)
    }
}

async fn append(
    network: &Network,
    link: &PeerClient,
    request: &Request,
    deadline: Instant,
) -> Result<AppendResponse, RPCError<TypeConfig>> {
    let (peer, acknowledged) = (link.peer(), &network.acknowledged);
    let rpc = if let Request::Append(rpc) = request { Some(rpc) } else { None };
    let must_match =
        rpc.is_some_and(|rpc| rpc.prev_log_id.is_some_and(|id| acknowledged.includes(peer, rpc.vote, id.index)));
    let result = link.call(request, deadline).await;
    match (&result, rpc.and_then(|rpc| Some((rpc.vote, rpc.entries.last()?.log_id.index)))) {
        (Ok(Response::Append(AppendResponse::Success)), Some((vote, last))) => acknowledged.record(peer, vote, last),
        (Ok(Response::Append(AppendResponse::Conflict)), _) if must_match => acknowledged.report_loss(peer),
        _ => {}
    }
    if tracing::enabled!(tracing::Level::DEBUG) {
        let status = result.as_ref().map_or_else(ToString::to_string, |_| "200 OK".into());
        tracing::debug!("Sent to {} - Status: {status}", link.address());
    }
    match result {
        Err(_) if on(Mutant::NoQuorum) => Ok(AppendResponse::Success),
        Err(e) => Err(rpc_error(e)),
        Ok(Response::Append(response)) => Ok(response),
        Ok(other) => Err(odd(&other)),
    }
}

pub(super) fn rpc_error(error: CallError) -> RPCError<TypeConfig> {
    match error {
        CallError::NotSent(why) => RPCError::Unreachable(Unreachable::new(&AnyError::error(why))),
        CallError::Lost(why) => RPCError::Network(NetworkError::new(&AnyError::error(why))),
    }
}

pub(super) fn odd(response: &Response) -> RPCError<TypeConfig> {
    RPCError::Network(NetworkError::new(&AnyError::error(format!("an unexpected answer: {response:?}"))))
}

impl RaftNetworkV2<TypeConfig> for Peer {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
        self.append(rpc, &option).await
    }

    fn stream_append<'s, S>(&'s mut self, input: S, option: RPCOption) -> Answers<'s>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
    {
        Box::pin(async move {
            if self.heartbeats.is_none() {
                return Ok(pipeline::send(self, input, option));
            }
            let (network, link, patience) = (self.network.clone(), self.service.clone(), self.patience);
            let answers = stream::unfold((input, &mut self.heartbeats), move |(mut input, heartbeats)| {
                let (network, link, interval) = (network.clone(), link.clone(), option.hard_ttl());
                async move {
                    let heartbeat = input.next().await?;
                    let matching = heartbeat.prev_log_id;
                    let sent = async move {
                        append(&network, &link, &Request::Append(heartbeat), Instant::now() + patience).await
                    };
                    let answer = heartbeats.as_mut()?.send(sent, matching, interval).await;
                    Some((answer, (input, heartbeats)))
                }
            });
            Ok(Box::pin(answers) as BoxStream<'s, _>)
        })
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        match self.call(&Request::Vote(rpc), &option).await? {
            Response::Vote(response) => Ok(response),
            other => Err(odd(&other)),
        }
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        match self.call(&Request::PreVote(rpc), &option).await? {
            Response::Vote(response) => Ok(response),
            other => Err(odd(&other)),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: openraft::type_config::alias::SnapshotOf<TypeConfig, SnapshotData>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let SnapshotData::Views(view) = snapshot.snapshot else {
            let error = AnyError::error("a received snapshot is not sent on");
            return Err(StreamingError::Network(NetworkError::new(&error)));
        };
        // A separate connection, so that heartbeats do not wait behind the pieces.
        let link = self.entries.separate(STALL_TIMEOUT);
        tokio::select! {
            biased;
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = send_snapshot(&self.network, link, vote, view) => sent.map_err(StreamingError::from),
        }
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        match self.call(&Request::Transfer(req), &option).await? {
            Response::Transfer(response) => Ok(response),
            other => Err(odd(&other)),
        }
    }
}
