//! The encoding of openraft's types on the wire and on disk. Each has a struct here, whose bytes never change.
//!
//! The library may add fields to its structs in any release. The structs here change only by new variants at the end of
//! an enum, and a peer has to know a variant before it is sent. `tests/data/formats` pins their bytes.
//!
//! The library's structs do not implement serde's traits, so that none of them is written by mistake.

mod node_status;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use openraft::entry::RaftEntry as _;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderError, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{BasicNode, EntryPayload};
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::types;
use super::types::{Batch, TypeConfig};
use ddb_model::{DEFAULT_DATABASE_ID, DatabaseId, WriteBudget};

/// A type that is written and read as a struct of this module.
pub(crate) trait Encode: Sized {
    /// The written form, which borrows large parts.
    type Written<'a>: Serialize
    where
        Self: 'a;
    /// The form that is read, and then converted.
    type Read: DeserializeOwned;

    fn written(&self) -> Self::Written<'_>;

    /// Converts the form that was read.
    ///
    /// # Errors
    /// No release writes such a value.
    fn from_read(read: Self::Read) -> Result<Self, &'static str>;
}

/// For `#[serde(with = "encoding")]`.
pub(crate) fn serialize<T: Encode, S: Serializer>(value: &T, out: S) -> Result<S::Ok, S::Error> {
    value.written().serialize(out)
}

/// For `#[serde(with = "encoding")]`.
pub(crate) fn deserialize<'de, T: Encode, D: Deserializer<'de>>(input: D) -> Result<T, D::Error> {
    T::from_read(T::Read::deserialize(input)?).map_err(D::Error::custom)
}

/// A wrapper for a value that is encoded on its own.
pub(crate) struct Encoded<T>(pub(crate) T);

impl<T: Encode> Serialize for Encoded<&T> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        serialize(self.0, out)
    }
}

impl<'de, T: Encode> Deserialize<'de> for Encoded<T> {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Encoded<T>, D::Error> {
        deserialize(input).map(Encoded)
    }
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct LogId {
    #[serde(rename = "leader_id")]
    term: u64,
    index: u64,
}

impl From<types::LogId> for LogId {
    fn from(id: types::LogId) -> LogId {
        LogId { term: id.leader_id.term, index: id.index }
    }
}

impl From<LogId> for types::LogId {
    fn from(LogId { term, index }: LogId) -> types::LogId {
        types::LogId::new_term_index(term, index)
    }
}

fn own(id: Option<types::LogId>) -> Option<LogId> {
    id.map(LogId::from)
}

fn theirs(id: Option<LogId>) -> Option<types::LogId> {
    id.map(types::LogId::from)
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Vote {
    term: u64,
    /// Always `Some`.
    node: Option<u64>,
    committed: bool,
}

impl From<types::Vote> for Vote {
    fn from(vote: types::Vote) -> Vote {
        Vote { term: vote.leader_id.term, node: Some(vote.leader_id.voted_for), committed: vote.committed }
    }
}

impl TryFrom<Vote> for types::Vote {
    type Error = &'static str;

    fn try_from(Vote { term, node, committed }: Vote) -> Result<types::Vote, &'static str> {
        let node = node.ok_or("a vote for no node")?;
        Ok(if committed { types::Vote::new_committed(term, node) } else { types::Vote::new(term, node) })
    }
}

/// An entry of the log; `I` is the type of its items.
#[derive(Serialize, Deserialize)]
pub(crate) struct Entry<I> {
    log_id: LogId,
    payload: Payload<I>,
}

#[derive(Serialize, Deserialize)]
enum Payload<I> {
    Blank,
    Items(I),
    Membership(Membership),
    /// Since edition 2: the leader's time in milliseconds since 1970, and items.
    Timed(u64, I),
    /// Since edition 5: the same with a budget.
    Budgeted(u64, WriteBudget, I),
    /// Since edition 7: the same for a named database.
    InDatabase(DatabaseId, Option<u64>, Option<WriteBudget>, I),
}

#[derive(Serialize, Deserialize)]
struct Membership {
    /// The voters; during a change, the old and the new ones.
    configs: Vec<BTreeSet<u64>>,
    nodes: BTreeMap<u64, Node>,
}

#[derive(Serialize, Deserialize)]
struct Node {
    addr: String,
}

type TheirMembership = openraft::Membership<u64, BasicNode>;

impl From<&TheirMembership> for Membership {
    fn from(membership: &TheirMembership) -> Membership {
        let nodes = membership.nodes().map(|(id, node)| (*id, Node { addr: node.addr.clone() }));
        Membership { configs: membership.get_joint_config().clone(), nodes: nodes.collect() }
    }
}

impl TryFrom<Membership> for TheirMembership {
    type Error = &'static str;

    fn try_from(Membership { configs, nodes }: Membership) -> Result<TheirMembership, &'static str> {
        let nodes: BTreeMap<_, _> = nodes.into_iter().map(|(id, node)| (id, BasicNode { addr: node.addr })).collect();
        TheirMembership::new(configs, nodes).map_err(|_| "members without a voter, or a voter without an address")
    }
}

impl<'a> From<&'a types::Entry> for Entry<&'a Bytes> {
    fn from(entry: &'a types::Entry) -> Entry<&'a Bytes> {
        let payload = match &entry.payload {
            EntryPayload::Blank => Payload::Blank,
            EntryPayload::Normal(Batch { items, at_ms, budget, database }) if *database != DEFAULT_DATABASE_ID => {
                Payload::InDatabase(*database, *at_ms, *budget, items)
            }
            EntryPayload::Normal(Batch { items, at_ms: None, .. }) => Payload::Items(items),
            EntryPayload::Normal(Batch { items, at_ms: Some(at_ms), budget, .. }) => {
                budget.map_or(Payload::Timed(*at_ms, items), |budget| Payload::Budgeted(*at_ms, budget, items))
            }
            EntryPayload::Membership(membership) => Payload::Membership(membership.into()),
        };
        Entry { log_id: entry.log_id.into(), payload }
    }
}

impl Encode for types::Entry {
    type Written<'a> = Entry<&'a Bytes>;
    type Read = Entry<Bytes>;

    fn written(&self) -> Entry<&Bytes> {
        self.into()
    }

    fn from_read(entry: Entry<Bytes>) -> Result<types::Entry, &'static str> {
        let payload = match entry.payload {
            Payload::Blank => EntryPayload::Blank,
            Payload::Items(items) => EntryPayload::Normal(items.into()),
            Payload::Membership(membership) => EntryPayload::Membership(membership.try_into()?),
            Payload::Timed(at_ms, items) => EntryPayload::Normal(Batch { at_ms: Some(at_ms), ..items.into() }),
            Payload::Budgeted(at_ms, budget, items) => {
                EntryPayload::Normal(Batch { at_ms: Some(at_ms), budget: Some(budget), ..items.into() })
            }
            Payload::InDatabase(database, at_ms, budget, items) => {
                EntryPayload::Normal(Batch { items, at_ms, budget, database })
            }
        };
        Ok(types::Entry::new(entry.log_id.into(), payload))
    }
}

/// On its way to the leader: it has no time yet.
impl Encode for Batch {
    type Written<'a> = &'a Bytes;
    type Read = Bytes;

    fn written(&self) -> &Bytes {
        &self.items
    }

    fn from_read(items: Bytes) -> Result<Batch, &'static str> {
        Ok(items.into())
    }
}

impl Encode for types::LogId {
    type Written<'a> = LogId;
    type Read = LogId;

    fn written(&self) -> LogId {
        (*self).into()
    }

    fn from_read(id: LogId) -> Result<types::LogId, &'static str> {
        Ok(id.into())
    }
}

impl Encode for types::Vote {
    type Written<'a> = Vote;
    type Read = Vote;

    fn written(&self) -> Vote {
        (*self).into()
    }

    fn from_read(vote: Vote) -> Result<types::Vote, &'static str> {
        vote.try_into()
    }
}

/// The membership in the store's format, JSON.
#[derive(Serialize, Deserialize)]
pub(crate) struct StoredMembership {
    log_id: Option<LogId>,
    membership: Membership,
}

impl Encode for types::Membership {
    type Written<'a> = StoredMembership;
    type Read = StoredMembership;

    fn written(&self) -> StoredMembership {
        StoredMembership { log_id: own(*self.log_id()), membership: self.membership().into() }
    }

    fn from_read(StoredMembership { log_id, membership }: StoredMembership) -> Result<types::Membership, &'static str> {
        Ok(types::Membership::new(theirs(log_id), membership.try_into()?))
    }
}

/// `E` is the type of its entries.
#[derive(Serialize, Deserialize)]
pub(crate) struct AppendRequest<E> {
    vote: Vote,
    before: Option<LogId>,
    entries: E,
    committed: Option<LogId>,
}

/// Entries that are written one after the other, without building a list.
pub(crate) struct Entries<'a>(&'a [types::Entry]);

impl Serialize for Entries<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.collect_seq(self.0.iter().map(Entry::from))
    }
}

impl Encode for AppendEntriesRequest<TypeConfig> {
    type Written<'a> = AppendRequest<Entries<'a>>;
    type Read = AppendRequest<Vec<Encoded<types::Entry>>>;

    fn written(&self) -> AppendRequest<Entries<'_>> {
        let (before, committed) = (own(self.prev_log_id), own(self.leader_commit));
        AppendRequest { vote: self.vote.into(), before, entries: Entries(&self.entries), committed }
    }

    fn from_read(read: Self::Read) -> Result<Self, &'static str> {
        Ok(AppendEntriesRequest {
            vote: read.vote.try_into()?,
            prev_log_id: theirs(read.before),
            entries: read.entries.into_iter().map(|Encoded(entry)| entry).collect(),
            leader_commit: theirs(read.committed),
        })
    }
}

/// A follower's answer to entries or to a heartbeat. The leader takes the log ids from its own request.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum AppendResponse {
    Success,
    /// No release sends this.
    PartialSuccess(Option<LogId>),
    Conflict,
    HigherVote(#[serde(with = "self")] types::Vote),
}

impl From<AppendResult<TypeConfig>> for AppendResponse {
    fn from(result: AppendResult<TypeConfig>) -> AppendResponse {
        match result {
            // openraft accepts all entries of a request, or none.
            Ok(_) => AppendResponse::Success,
            Err(AppendError::Conflict { log_id: _, hint: _ }) => AppendResponse::Conflict,
            Err(AppendError::HigherVote(vote)) => AppendResponse::HigherVote(vote),
        }
    }
}

impl AppendResponse {
    /// The result of a request with the entries after `before`, up to `last`.
    pub(crate) fn into_result(
        self,
        before: Option<types::LogId>,
        last: Option<types::LogId>,
    ) -> AppendResult<TypeConfig> {
        match (self, before) {
            (AppendResponse::Success, _) => Ok(last),
            (AppendResponse::PartialSuccess(upto), _) => Ok(theirs(upto)),
            // Without a hint, the leader finds the last common entry by binary search.
            (AppendResponse::Conflict, Some(log_id)) => Err(AppendError::Conflict { log_id, hint: None }),
            // The start of the log cannot conflict, so this answers an earlier heartbeat. It acknowledges no entry.
            (AppendResponse::Conflict, None) => Ok(None),
            (AppendResponse::HigherVote(vote), _) => Err(AppendError::HigherVote(vote)),
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Candidate {
    vote: Vote,
    last: Option<LogId>,
    /// Whether the leader asked this node to stand for election.
    transfer: bool,
}

impl Encode for VoteRequest<TypeConfig> {
    type Written<'a> = Candidate;
    type Read = Candidate;

    fn written(&self) -> Candidate {
        let transfer = self.leadership_transfer_from.is_some();
        Candidate { vote: self.vote.into(), last: own(self.last_log_id), transfer }
    }

    fn from_read(Candidate { vote, last, transfer }: Candidate) -> Result<Self, &'static str> {
        let vote = vote.try_into()?;
        // The leader's vote is not sent. The candidate's, which overrides no lease, stands in until `answer_vote`.
        Ok(VoteRequest { vote, last_log_id: theirs(last), leadership_transfer_from: transfer.then_some(vote) })
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Ballot {
    vote: Vote,
    granted: bool,
    last: Option<LogId>,
}

impl Encode for VoteResponse<TypeConfig> {
    type Written<'a> = Ballot;
    type Read = Ballot;

    fn written(&self) -> Ballot {
        Ballot { vote: self.vote.into(), granted: self.vote_granted, last: own(self.last_log_id) }
    }

    fn from_read(Ballot { vote, granted, last }: Ballot) -> Result<Self, &'static str> {
        Ok(VoteResponse { vote: vote.try_into()?, vote_granted: granted, last_log_id: theirs(last) })
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Transfer {
    from: Vote,
    to: u64,
    last: Option<LogId>,
}

impl Encode for TransferLeaderRequest<TypeConfig> {
    type Written<'a> = Transfer;
    type Read = Transfer;

    fn written(&self) -> Transfer {
        Transfer { from: (*self.from_leader()).into(), to: *self.to_node_id(), last: own(self.last_log_id().copied()) }
    }

    fn from_read(Transfer { from, to, last }: Transfer) -> Result<Self, &'static str> {
        Ok(TransferLeaderRequest::new(from.try_into()?, to, theirs(last)))
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) enum NoTransfer {
    VoteChanged { expected: Vote, actual: Vote },
    LogNotFlushed { expected: Option<LogId>, actual: Option<LogId> },
}

impl Encode for TransferLeaderResponse<TypeConfig> {
    type Written<'a> = Result<(), NoTransfer>;
    type Read = Result<(), NoTransfer>;

    fn written(&self) -> Result<(), NoTransfer> {
        match self {
            Ok(()) => Ok(()),
            Err(TransferLeaderError::VoteChanged { expected, actual }) => {
                Err(NoTransfer::VoteChanged { expected: (*expected).into(), actual: (*actual).into() })
            }
            Err(TransferLeaderError::LogNotFlushed { expected, actual }) => {
                Err(NoTransfer::LogNotFlushed { expected: own(*expected), actual: own(*actual) })
            }
        }
    }

    fn from_read(read: Result<(), NoTransfer>) -> Result<Self, &'static str> {
        Ok(match read {
            Ok(()) => Ok(()),
            Err(NoTransfer::VoteChanged { expected, actual }) => {
                Err(TransferLeaderError::VoteChanged { expected: expected.try_into()?, actual: actual.try_into()? })
            }
            Err(NoTransfer::LogNotFlushed { expected, actual }) => {
                Err(TransferLeaderError::LogNotFlushed { expected: theirs(expected), actual: theirs(actual) })
            }
        })
    }
}
