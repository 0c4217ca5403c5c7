//! The messages between nodes, and their frames.
//!
//! A peer connection is an HTTP/1.1 connection upgraded to `ddb-peer`. After the upgrade, the node that dialled sends
//! requests, and the other one answers in any order. A frame is a little-endian `u32` length (of the rest), a `u64`
//! request id, and a postcard message. postcard identifies variants by number, so none is ever moved or removed.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use openraft::raft::{AppendEntriesRequest, TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt};

use super::handshake::OLDEST_PROTOCOL;
use crate::locks::{HoldScope, HoldStep, LockRequest, LockState};
use crate::members::Invitation;
use crate::raft::{Answers, AppendResponse, Batch, EncodeError, TypeConfig, Vote, encoding, entry_size};
use ddb_model::{Applied, DatabaseId, Failure, NodeDigest, NodeStatus, Position, StoredFailure};

/// The largest frame that is accepted.
const MAX_FRAME: usize = 64 << 20;

/// The approximate size of a frame without rows.
const SMALL_FRAME: usize = 128;

/// A request from one node to another.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    /// Raft: replicate entries, or a heartbeat.
    Append(#[serde(with = "encoding")] AppendEntriesRequest<TypeConfig>),
    /// Raft: request a vote.
    Vote(#[serde(with = "encoding")] VoteRequest<TypeConfig>),
    /// Raft: ask whether a vote would be granted.
    PreVote(#[serde(with = "encoding")] VoteRequest<TypeConfig>),
    /// Raft: transfer leadership to another node.
    Transfer(#[serde(with = "encoding")] TransferLeaderRequest<TypeConfig>),
    /// Propose this many items, as the leader.
    Forward(u32, #[serde(with = "encoding")] Batch),
    /// Ask the leader for the log index that a linearizable read must have applied.
    ReadIndex,
    /// Ask for the newest term in which the node has voted.
    Voted,
    /// Ask for the node's status, with its basic fields only.
    Status,
    /// Ask for the digest with this token.
    Digest(u64),
    /// Begin a snapshot from the leader with this vote; chunks and the end follow on this connection.
    SnapshotBegin(#[serde(with = "encoding")] Vote),
    /// A piece of the snapshot.
    SnapshotChunk(Bytes),
    /// The snapshot is complete: install it.
    SnapshotEnd,
    /// Ask for the node's full status.
    Describe,
    /// Ask the leader to switch the cluster to the newest edition that all members know, except those named here that
    /// are down.
    Upgrade { without: Vec<u64> },
    /// A request for the layers above, answered with `Described`.
    Ask(String),
    /// Take part in this cluster, with your empty disk.
    Join(Invitation),
    /// Change the members, or who leads: the JSON of an `Order`; asked of the leader.
    Order(String),
    /// Ask for the running checksum at this log index, or at the last applied one if that is lower.
    Checksum(u64),
    /// Hold back your writes for the holder with this token.
    Hold(u64, HoldStep),
    /// A write for the layers above, which the leader prepares and proposes.
    Delegate(Bytes),
    /// Queue for the write lock, or renew it; `Hold` releases it.
    Lock(LockRequest),
    /// Waits a moment for the entry with this index to be applied.
    AwaitApplied(u64),
    /// A replica's write, which waits this long in the leader's gate.
    ForwardGated { item: Bytes, scope: HoldScope, wait: std::time::Duration },
    /// Asks to prepare a large commit, and is answered by `Applied`.
    Prepare(Box<crate::write::PrepareRequest>),
    /// An encoded request for the named database with this id; all others are for `default`.
    InDatabase(DatabaseId, Bytes),
}

/// An answer.
#[derive(Debug, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "the large variant is rare, and answers are moved only a few times")]
pub(crate) enum Response {
    /// To `Append`.
    Append(AppendResponse),
    /// To `Vote` and `PreVote`.
    Vote(#[serde(with = "encoding")] VoteResponse<TypeConfig>),
    /// To `Transfer`.
    Transfer(#[serde(with = "encoding")] TransferLeaderResponse<TypeConfig>),
    /// To `Forward`.
    Forward(Result<Answers, Refusal>),
    /// To `ReadIndex`.
    ReadIndex(Result<ReadIndex, Failure>),
    /// To `Voted`.
    Voted(u64),
    /// To `Status`.
    Status(#[serde(with = "encoding")] NodeStatus),
    /// To `Digest`; `None` while it is being computed.
    Digest(Option<NodeDigest>),
    /// To `SnapshotBegin` and `SnapshotChunk`.
    Received,
    /// To `SnapshotEnd`: the receiver's vote.
    Installed(#[serde(with = "encoding")] Vote),
    /// The request failed.
    Fault(String),
    /// The node stops: it has not accepted any request on this connection that it did not answer, except pieces of a
    /// snapshot. This answers no request; its id is 0.
    Closing,
    /// To `Describe`: the JSON of a `NodeStatus`, to which later releases may add fields. To `Ask`: the answer.
    Described(String),
    /// To `Upgrade`: the edition that the cluster uses.
    Upgraded(Result<u32, Failure>),
    /// To `Join`.
    Joined(Result<(), Failure>),
    /// To `Order`: the result as JSON.
    Ordered(Result<String, Failure>),
    /// To `Checksum`: the log index and its checksum; `None` if that is not kept.
    Checksum(Option<(u64, u64)>),
    /// To `Forward`, if a write was refused.
    ForwardDetailed(Vec<Result<Applied, DetailedFailure>>),
    /// To `Hold`: whether the step is done.
    Held(bool),
    /// To `Delegate`.
    Delegated(Result<Bytes, Refusal>),
    /// To `Lock`.
    Locked(LockState),
    /// As `Locked`, with a revision that includes all writes that have left the node's gate.
    LockedAt(LockState, u64),
    /// Answers `AwaitApplied`.
    Applied(bool),
}

impl Response {
    /// The same answer with the facts of its refusals, which `Forward` would lose.
    pub(crate) fn with_details(self) -> Response {
        match self {
            Response::Forward(Ok(Answers(answers))) if answers.iter().any(Result::is_err) => {
                Response::ForwardDetailed(answers.into_iter().map(|answer| answer.map_err(Into::into)).collect())
            }
            other => other,
        }
    }
}

/// An error with all its fields, among them the facts of a refusal.
#[derive(Debug, Serialize, Deserialize)]
pub struct DetailedFailure {
    failure: StoredFailure,
    /// The JSON of its detail and position, to which later releases may add variants.
    fields: String,
}

/// The second item of `DetailedFailure::fields`.
#[derive(Default, PartialEq, Serialize, Deserialize)]
struct FailureContext {
    #[serde(flatten)]
    position: Position,
    /// Left out if it is as presumed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    settled: Option<bool>,
}

impl From<Failure> for DetailedFailure {
    fn from(failure: Failure) -> DetailedFailure {
        let settled = Some(failure.settled).filter(|settled| *settled != failure.is_presumed_settled());
        let context = Some(FailureContext { position: failure.position(), settled })
            .filter(|context| *context != FailureContext::default());
        let fields = serde_json::to_string(&(&failure.detail, context)).unwrap_or_default();
        DetailedFailure { failure: failure.into(), fields }
    }
}

impl From<DetailedFailure> for Failure {
    fn from(DetailedFailure { failure, fields }: DetailedFailure) -> Failure {
        match serde_json::from_str::<(_, Option<FailureContext>)>(&fields) {
            Ok((detail, context)) => {
                let FailureContext { position, settled } = context.unwrap_or_default();
                let failure = failure.with_fields(detail, (position != Position::default()).then(|| position.into()));
                Failure { settled: settled.unwrap_or_else(|| failure.is_presumed_settled()), ..failure }
            }
            // A later release has sent a detail that this one does not know.
            Err(_) => failure.into(),
        }
    }
}

/// What a linearizable read must have applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReadIndex {
    /// The log index.
    pub(crate) index: u64,
    /// If only the requesting node's vote can confirm that the leader still led: the index is valid unless that node
    /// has voted in a higher term. `None` if a quorum has confirmed it.
    pub(crate) unless_voted_beyond: Option<u64>,
}

/// Why a batch of items was not answered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Refusal {
    /// This node does not lead (any more), and nothing was proposed. Contains the leader, if known.
    NotLeader(Option<u64>),
    /// Refused immediately; nothing was proposed.
    Refused(Failure),
    /// It was proposed, and its outcome is unknown.
    Unknown(String),
}

impl Request {
    /// The protocol that a peer must know for this request.
    pub(crate) fn protocol(&self) -> u32 {
        match self {
            Request::Append(_)
            | Request::Vote(_)
            | Request::PreVote(_)
            | Request::Transfer(_)
            | Request::Forward(..)
            | Request::ReadIndex
            | Request::Voted
            | Request::Status
            | Request::Digest(_)
            | Request::SnapshotBegin(_)
            | Request::SnapshotChunk(_)
            | Request::SnapshotEnd
            | Request::Describe
            | Request::Upgrade { .. }
            | Request::Ask(_)
            | Request::Join(_)
            | Request::Order(_)
            | Request::Checksum(_)
            | Request::Hold(..)
            | Request::Delegate(_)
            | Request::Lock(_)
            | Request::AwaitApplied(_)
            | Request::ForwardGated { .. }
            | Request::Prepare(_)
            | Request::InDatabase(..) => OLDEST_PROTOCOL,
        }
    }

    /// Its approximate size in bytes.
    pub(crate) fn size(&self) -> usize {
        let payload = match self {
            Request::ForwardGated { item, .. } => item.len(),
            Request::Append(append) => append.entries.iter().map(entry_size).sum(),
            Request::Forward(_, batch) => batch.items.len(),
            Request::SnapshotChunk(bytes) | Request::Delegate(bytes) | Request::InDatabase(_, bytes) => bytes.len(),
            _ => 0,
        };
        SMALL_FRAME + payload
    }
}

/// Encodes one small frame.
pub(crate) fn encode<T: Serialize>(id: u64, message: &T) -> Result<Bytes, EncodeError> {
    encode_sized(id, message, SMALL_FRAME)
}

/// Encodes a frame of about `size` bytes.
pub(crate) fn encode_sized<T: Serialize>(id: u64, message: &T, size: usize) -> Result<Bytes, EncodeError> {
    let mut out = Vec::with_capacity(size);
    out.put_u32_le(0);
    out.put_u64_le(id);
    let mut out = postcard::serialize_with_flavor(message, out)?;
    let length = (out.len() - 4) as u32;
    out[..4].copy_from_slice(&length.to_le_bytes());
    Ok(out.into())
}

/// Reads frames from a connection.
pub(crate) struct FrameReader<R> {
    io: R,
    buffer: BytesMut,
}

impl<R: AsyncRead + Unpin> FrameReader<R> {
    /// A reader with an empty buffer.
    pub(crate) fn new(io: R) -> FrameReader<R> {
        FrameReader { io, buffer: BytesMut::with_capacity(64 << 10) }
    }

    /// The id and message of the next frame; `None` at the end of the connection. Cancel-safe.
    pub(crate) async fn next<T: DeserializeOwned>(&mut self) -> std::io::Result<Option<(u64, T)>> {
        use std::io::{Error, ErrorKind};
        loop {
            if self.buffer.len() >= 4 {
                let length = (&self.buffer[..4]).get_u32_le() as usize;
                if !(8..=MAX_FRAME).contains(&length) {
                    return Err(Error::new(ErrorKind::InvalidData, format!("a frame of {length} bytes")));
                }
                if self.buffer.len() >= 4 + length {
                    let mut frame = self.buffer.split_to(4 + length);
                    frame.advance(4);
                    let id = frame.get_u64_le();
                    let message = postcard::from_bytes(&frame).map_err(|e| Error::new(ErrorKind::InvalidData, e))?;
                    return Ok(Some((id, message)));
                }
                self.buffer.reserve(4 + length - self.buffer.len());
            }
            if self.io.read_buf(&mut self.buffer).await? == 0 {
                return if self.buffer.is_empty() { Ok(None) } else { Err(ErrorKind::UnexpectedEof.into()) };
            }
        }
    }
}
