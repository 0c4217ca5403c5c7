//! The driver connections that have state on this node: their stored SQL, and the nonce that makes each baton work once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::transactions::{Evictions, IDLE_TIMEOUT, Occupant};
use ddb_memory::scaled;
use ddb_model::{Actor, Code, Failure};

const MAX_STREAMS: usize = 1_000;

/// The most stored SQL of one stream, and of all.
const MAX_STREAM_BYTES: usize = 8 << 20;
const MAX_TOTAL_BYTES: usize = 64 << 20;

/// The memory for a stored text.
pub(crate) fn stored_bytes(text: &str) -> usize {
    256 + text.len()
}

/// Stored texts by id. In a checkout, `None` is one that was not asked for; in an update, one that is removed.
pub(crate) type StoredSql = BTreeMap<i32, Option<Arc<str>>>;

#[derive(Serialize, Deserialize)]
pub(crate) enum StreamRequest {
    /// Replaces the nonce, and fetches texts.
    CheckOut {
        next_nonce: u128,
        wanted: BTreeSet<i32>,
    },
    Update(StoredSql),
    Close,
    /// Creates the stream, for a node that is about to stop.
    Open,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum StreamReply {
    /// With how many more bytes it may store.
    Open {
        stored: StoredSql,
        room: usize,
    },
    Missing,
    Reused,
    OtherLogin,
}

struct Stream {
    owner: Actor,
    user: Option<String>,
    nonce: u128,
    last_request: Instant,
    /// Shared with the request that uses it on this node, which may be waiting for the lock.
    in_use: Arc<()>,
    /// Each text with its share of the node's bytes.
    stored: BTreeMap<i32, (Arc<str>, OwnedSemaphorePermit)>,
    _slot: OwnedSemaphorePermit,
}

impl Stream {
    fn bytes(&self) -> usize {
        self.stored.values().map(|(_, bytes)| bytes.num_permits()).sum()
    }
}

pub(crate) struct OpenStreams {
    streams: Mutex<BTreeMap<u64, Stream>>,
    slots: Arc<Semaphore>,
    bytes: Arc<Semaphore>,
    pub(crate) evictions: Evictions,
}

impl OpenStreams {
    pub(crate) fn new() -> OpenStreams {
        let [slots, bytes] = [MAX_STREAMS, scaled(MAX_TOTAL_BYTES)].map(|permits| Arc::new(Semaphore::new(permits)));
        OpenStreams { streams: Mutex::default(), slots, bytes, evictions: Evictions::default() }
    }

    /// The place for a new stream.
    pub(crate) fn reserve(&self, user: Option<&str>) -> Result<OwnedSemaphorePermit, Failure> {
        if self.slots.available_permits() == 0 {
            self.evict(user, |_| 1);
        }
        self.slots.clone().try_acquire_owned().map_err(|_| {
            let message =
                format!("too many streams with a transaction or stored SQL on this node (limit {MAX_STREAMS})");
            Failure::new(Code::Overloaded, message).hint("close connections that are no longer needed")
        })
    }

    /// Forgets a stream to make room for one of `user`, if that is due.
    fn evict(&self, user: Option<&str>, share: impl Fn(&Stream) -> usize) -> bool {
        let mut streams = self.streams.lock();
        let occupants = streams.iter().map(|(id, stream)| Occupant {
            key: *id,
            user: stream.user.as_deref(),
            share: share(stream),
            idle: (Arc::strong_count(&stream.in_use) == 1).then(|| stream.last_request.elapsed()),
        });
        self.evictions.choose("streams", user, occupants).is_some_and(|id| streams.remove(&id).is_some())
    }

    /// Enough for the stored SQL of a usual request.
    pub(crate) fn usual_room() -> usize {
        scaled(MAX_TOTAL_BYTES) / 64
    }

    /// Frees the usual room if it is missing, as far as that is due. Returns whether it has done so.
    pub(crate) fn make_room(&self, user: impl Fn() -> Option<String>) -> bool {
        let is_full = || self.bytes.available_permits() < OpenStreams::usual_room();
        let was_full = is_full();
        while is_full() && self.evict(user().as_deref(), Stream::bytes) {}
        was_full && !is_full()
    }

    /// Keeps a stream from being evicted until the result is dropped.
    pub(crate) fn pin(&self, id: u64) -> Option<Arc<()>> {
        Some(self.streams.lock().get(&id)?.in_use.clone())
    }

    pub(crate) fn was_used_within(&self, time: Duration) -> bool {
        self.streams.lock().values().any(|stream| stream.last_request.elapsed() < time)
    }

    /// How many more bytes a stream may store that has `used` some.
    pub(crate) fn room(&self, used: usize) -> usize {
        MAX_STREAM_BYTES.saturating_sub(used).min(self.bytes.available_permits())
    }

    pub(crate) fn insert(
        &self,
        id: u64,
        nonce: u128,
        (owner, user): (Actor, Option<String>),
        _slot: OwnedSemaphorePermit,
    ) {
        self.streams.lock().insert(
            id,
            Stream {
                owner,
                user,
                nonce,
                last_request: Instant::now(),
                in_use: Arc::default(),
                stored: BTreeMap::new(),
                _slot,
            },
        );
    }

    pub(crate) fn serve(&self, (id, nonce): (u64, u128), actor: &Actor, request: StreamRequest) -> StreamReply {
        let mut streams = self.streams.lock();
        let stream = match streams.get_mut(&id) {
            None => return StreamReply::Missing,
            Some(stream) if stream.owner != *actor => return StreamReply::OtherLogin,
            Some(stream) if stream.nonce != nonce => return StreamReply::Reused,
            Some(stream) => stream,
        };
        let mut stored = StoredSql::new();
        match request {
            StreamRequest::CheckOut { next_nonce, wanted } => {
                stream.nonce = next_nonce;
                stored.extend(
                    stream.stored.iter().map(|(id, (text, _))| (*id, wanted.contains(id).then(|| text.clone()))),
                );
            }
            StreamRequest::Update(changes) => {
                stream.stored.retain(|id, _| !changes.contains_key(id));
                // If other streams have taken the room meanwhile, the text is lost, and its next use fails.
                stream.stored.extend(changes.into_iter().filter_map(|(id, text)| {
                    let bytes = u32::try_from(stored_bytes(text.as_ref()?)).ok()?;
                    Some((id, (text?, self.bytes.clone().try_acquire_many_owned(bytes).ok()?)))
                }));
            }
            StreamRequest::Open => {}
            StreamRequest::Close => {
                streams.remove(&id);
                return StreamReply::Missing;
            }
        }
        stream.last_request = Instant::now();
        StreamReply::Open { stored, room: self.room(stream.bytes()) }
    }

    /// Forgets idle streams, somewhat later than their transactions, and those whose login has ended.
    pub(crate) fn expire(&self, is_valid: impl Fn(&Actor) -> bool) {
        let timeout = IDLE_TIMEOUT + IDLE_TIMEOUT / 5;
        self.streams.lock().retain(|_, stream| stream.last_request.elapsed() < timeout && is_valid(&stream.owner));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn streams_of_an_ended_login_free_their_slots() {
        let streams = OpenStreams::new();
        streams.insert(1, 0, (Actor::Trusted, None), streams.reserve(None).unwrap());
        streams.insert(2, 0, (Actor::Anonymous, None), streams.reserve(None).unwrap());
        streams.expire(|owner| *owner == Actor::Trusted);
        assert_eq!(streams.slots.available_permits(), MAX_STREAMS - 1);
    }
}
