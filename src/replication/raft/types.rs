//! The types for openraft, and the batch of writes in a log entry.

use std::convert::Infallible;
use std::fmt;

use bytes::{Buf, BufMut, Bytes};
use openraft::EntryPayload;
use postcard::{DeserializerError, SerializerError, UnexpectedEnd};
use serde::{Deserialize, Serialize};

use ddb_model::{
    Actor, Answer, DEFAULT_DATABASE_ID, DatabaseId, IdempotencyKey, NEWEST_EDITION, Proposal, Write, WriteBudget,
};

pub(crate) type EncodeError = SerializerError<Infallible, Infallible>;
pub(crate) type DecodeError = DeserializerError<UnexpectedEnd, Infallible>;

const TRUNCATED: DecodeError = DecodeError::Decode(postcard::DecodeError::Pop(UnexpectedEnd));

openraft::declare_raft_types!(
    /// The types of a group's Raft.
    pub(crate) TypeConfig:
        D = Batch,
        R = Answers,
        NodeId = u64,
        Node = openraft::BasicNode,
        Term = u64,
        LeaderId = openraft::impls::leader_id_std::LeaderId<u64, u64>,
        AsyncRuntime = super::runtime::Runtime,
);

pub(crate) type Raft = openraft::Raft<TypeConfig, crate::write::Applier>;
pub(crate) type Entry = openraft::type_config::alias::EntryOf<TypeConfig>;
pub(crate) type LogId = openraft::type_config::alias::LogIdOf<TypeConfig>;
pub(crate) type Vote = openraft::type_config::alias::VoteOf<TypeConfig>;
pub(crate) type Membership = openraft::type_config::alias::StoredMembershipOf<TypeConfig>;
pub(crate) type SnapshotMeta = openraft::type_config::alias::SnapshotMetaOf<TypeConfig>;
pub(crate) type RaftInstant = openraft::type_config::alias::InstantOf<TypeConfig>;
pub(crate) type RaftState = openraft::RaftState<TypeConfig>;
pub(crate) type RaftMetrics = openraft::RaftMetrics<TypeConfig>;

/// An item in the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Item {
    /// A write.
    Write(Proposal),
    /// Every replica hashes its tables at this position and keeps the hash under this token.
    Digest(u64),
    /// A write of a user, or of the cluster itself. Since edition 2.
    WriteBy(Actor, Proposal),
}

/// The items of a log entry, encoded once by the node that received them: the log, the peers and the applier use the
/// same bytes. Each item is a little-endian `u32` length and its postcard bytes.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Batch {
    /// The encoded items.
    pub items: Bytes,
    /// The leader's time, which replaces the items' own times; edition 1 has none.
    pub(crate) at_ms: Option<u64>,
    /// What the leader allows its writes to cost; since edition 5, and only with a time.
    pub(crate) budget: Option<WriteBudget>,
    /// The database of its writes; any other than `default` since edition 7.
    pub(crate) database: DatabaseId,
}

/// The answers to a batch, one per item. A digest is answered like a write that changed nothing.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Answers<A = Answer>(pub Vec<A>);

impl Item {
    /// A write of `actor`.
    pub(crate) fn write(actor: &Actor, proposal: Proposal) -> Item {
        match actor {
            Actor::Anonymous => Item::Write(proposal),
            actor => Item::WriteBy(actor.clone(), proposal),
        }
    }

    /// As `encode`, for a write of `actor`. It borrows the fields of the `Proposal`.
    pub(crate) fn encode_write(
        actor: &Actor,
        proposal: (&Write, Option<&IdempotencyKey>, u64),
    ) -> Result<Bytes, EncodeError> {
        // A variant is encoded as its position, followed by its fields.
        const WRITE: u32 = 0;
        const WRITE_BY: u32 = 2;
        if *actor == Actor::Anonymous {
            with_length(&(WRITE, proposal))
        } else {
            with_length(&(WRITE_BY, actor, proposal))
        }
    }

    /// The write, if it is one.
    pub(crate) fn proposal(&self) -> Option<&Proposal> {
        match self {
            Item::Write(proposal) | Item::WriteBy(_, proposal) => Some(proposal),
            Item::Digest(_) => None,
        }
    }

    /// The item's encoding in a batch.
    pub(crate) fn encode(&self) -> Result<Bytes, EncodeError> {
        with_length(self)
    }
}

fn with_length(item: &impl Serialize) -> Result<Bytes, EncodeError> {
    let mut out = Vec::with_capacity(256);
    out.put_u32_le(0);
    let mut out = postcard::serialize_with_flavor(item, out)?;
    let length = (out.len() - 4) as u32;
    out[..4].copy_from_slice(&length.to_le_bytes());
    Ok(out.into())
}

/// The approximate size of an entry.
pub(crate) fn entry_size(entry: &Entry) -> usize {
    64 + if let EntryPayload::Normal(batch) = &entry.payload { batch.items.len() } else { 0 }
}

/// A batch without a time.
impl<B: Into<Bytes>> From<B> for Batch {
    fn from(items: B) -> Batch {
        Batch { items: items.into(), at_ms: None, budget: None, database: DEFAULT_DATABASE_ID }
    }
}

/// The number of kinds of writes in edition 1.
const FIRST_WRITES: u32 = 11;

/// The number of `Item::WriteBy`.
const BY: u32 = 2;

/// Whether the bytes are those of a write that the first edition has.
fn begins_with_first(write: &[u8]) -> bool {
    matches!(postcard::take_from_bytes(write), Ok((0..FIRST_WRITES, _)))
}

/// Decodes an item. Raising the edition to an unknown one is treated like an unknown write.
fn decode(item: &[u8]) -> Result<Item, DecodeError> {
    let item: Item = postcard::from_bytes(item)?;
    match item.proposal() {
        Some(Proposal { write: Write::RaiseEdition { to }, .. }) if *to > NEWEST_EDITION => Err(unknown_variant()),
        _ => Ok(item),
    }
}

/// Whether this error, on data with a valid checksum, means that a newer release wrote it.
pub(crate) fn is_newer(error: &DecodeError) -> bool {
    matches!(error, DecodeError::Custom(_))
}

/// The error of a value that only a newer release knows.
pub(crate) fn unknown_variant() -> DecodeError {
    serde::de::Error::custom("unknown variant")
}

impl Batch {
    /// Decodes the items, in order.
    pub(crate) fn items(&self) -> impl Iterator<Item = Result<Item, DecodeError>> + '_ {
        self.encoded().map(|item| item.and_then(decode))
    }

    /// Whether this release knows all items. Those of edition 1 are recognized quickly by their first bytes; newer ones
    /// are in no log before the edition is raised.
    pub(crate) fn is_known(&self) -> bool {
        let is_of_first = |item| match postcard::take_from_bytes::<u32>(item) {
            Ok((0, write)) => begins_with_first(write),
            Ok((BY, by)) => postcard::take_from_bytes::<Actor>(by).is_ok_and(|(_, write)| begins_with_first(write)),
            _ => false,
        };
        let is_newer = |item| decode(item).is_err_and(|e| is_newer(&e));
        !self.encoded().map_while(Result::ok).any(|item| !is_of_first(item) && is_newer(item))
    }

    /// Whether a release that knows editions up to this one can read it.
    pub(crate) fn is_known_in(&self, edition: u32) -> bool {
        self.items().flatten().all(|item| item.proposal().is_none_or(|proposal| proposal.write.needs() <= edition))
    }

    fn encoded(&self) -> impl Iterator<Item = Result<&[u8], DecodeError>> + '_ {
        let mut rest = &self.items[..];
        std::iter::from_fn(move || {
            if rest.is_empty() {
                return None;
            }
            if rest.len() < 4 {
                rest = &[];
                return Some(Err(TRUNCATED));
            }
            let length = rest.get_u32_le() as usize;
            let Some((item, after)) = rest.split_at_checked(length) else {
                rest = &[];
                return Some(Err(TRUNCATED));
            };
            rest = after;
            Some(Ok(item))
        })
    }
}

impl fmt::Debug for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.at_ms {
            None => write!(f, "Batch({} bytes)", self.items.len()),
            Some(at_ms) => write!(f, "Batch({} bytes at {at_ms})", self.items.len()),
        }
    }
}

impl fmt::Display for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_writes_of_the_first_edition_are_known_by_how_they_begin() {
        let kind = |write| {
            let item = Item::Write(Proposal { write, key: None, at_ms: 1 }).encode().unwrap();
            postcard::take_from_bytes::<(u32, u32)>(&item[4..]).unwrap().0
        };
        assert_eq!(kind(Write::CreateTable { name: "t".into(), columns: Vec::new() }), (0, 0));
        assert_eq!(kind(Write::BuildIndex { table: "t".into(), index: "i".into(), rows: 1 }), (0, FIRST_WRITES - 1));
        assert_eq!(kind(Write::RaiseEdition { to: 2 }), (0, FIRST_WRITES));
        let proposal = Proposal { write: Write::DropTable { name: "t".into() }, key: None, at_ms: 1 };
        let by = Item::write(&Actor::Token([7; 32]), proposal).encode().unwrap();
        assert_eq!(postcard::take_from_bytes::<u32>(&by[4..]).unwrap().0, BY);
        assert!(Batch::from(by).is_known());
    }

    #[test]
    fn a_batch_is_known_unless_a_newer_release_has_made_it() {
        let raise = |to| Item::Write(Proposal { write: Write::RaiseEdition { to }, key: None, at_ms: 1 });
        let batch = |items: &[Item]| {
            let items: Vec<Bytes> = items.iter().map(|item| item.encode().unwrap()).collect();
            Batch::from(items.concat())
        };
        assert!(batch(&[Item::Digest(300), raise(NEWEST_EDITION)]).is_known());
        assert!(!batch(&[Item::Digest(300), raise(NEWEST_EDITION + 1)]).is_known());
        // An item and a write of an unknown kind. Other invalid items are left to the applier.
        assert!(!Batch::from(vec![1, 0, 0, 0, 99]).is_known());
        assert!(!Batch::from(vec![2, 0, 0, 0, 0, 99]).is_known());
        assert!(Batch::from(vec![0; 100]).is_known() && Batch::from(vec![7; 100]).is_known());
    }
}
