//! Calls that travel together: one HTTP request for all that wait for a shard. An HTTP request for each write or get would
//! cost its leader as much as if it had all the clients.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout_at};

use super::call::{Call, decode_reply, encode_reply, invalid_call};
use super::link::Freshness;
use super::node::{Shards, late};
use ddb_model::{Code, Failure, ShardId};
use ddb_replication::{Answers, Batch, BatchRefusal, Batcher};

/// The prefix of the name of a call that is sent in batches.
const BATCH: &str = "batch-";

/// The timeout of a batch. Its calls have their own.
const BATCH_TIMEOUT: Duration = Duration::from_secs(60);

/// How long a batch waits for the previous one. A busy leader would otherwise get more and smaller batches.
const PREVIOUS_BATCH_WAIT: Duration = Duration::from_millis(100);

/// How long after its deadline a call waits for the reply, which may say that it has not taken effect.
const GRACE: Duration = Duration::from_millis(100);

/// Where a batch goes, and the name of its calls.
type Destination = (ShardId, Freshness, &'static str);

#[derive(Default)]
pub(super) struct CallBatchers(Mutex<BTreeMap<Destination, Batcher<Bytes>>>);

async fn deliver(
    shards: Weak<Shards>,
    (shard, freshness, name): Destination,
    batch: Batch,
) -> Result<Vec<Bytes>, Failure> {
    let shards = shards.upgrade().ok_or_else(|| Failure::new(Code::ShuttingDown, "the node is shutting down"))?;
    let deadline = Instant::now() + BATCH_TIMEOUT;
    shards
        .send_call(shards.connect(shard, freshness, deadline).await?, &format!("{BATCH}{name}"), batch.items, deadline)
        .await
}

impl Shards {
    /// Calls another shard, which answers with `serve_batch`. It is sent once at most.
    ///
    /// # Errors
    /// As `call`.
    pub async fn call_batched<C: Call>(
        self: &Arc<Self>,
        (shard, freshness): (ShardId, Freshness),
        call: &C,
        deadline: Instant,
    ) -> Result<C::Reply, Failure> {
        let timeout_ms = deadline.saturating_duration_since(Instant::now()).as_millis() as u64;
        let item =
            postcard::serialize_with_flavor(&(timeout_ms, call), Vec::with_capacity(256)).map_err(invalid_call::<C>)?;
        let destination = (shard, freshness, C::NAME);
        let start = || {
            let shards = Arc::downgrade(self);
            // The permit is not kept, or calls to a shard that is down would wait for each other.
            Batcher::with_max_wait(PREVIOUS_BATCH_WAIT, true, move |batch, _, _| {
                let replies = deliver(shards.clone(), destination, batch);
                async { replies.await.map(Answers).map_err(BatchRefusal::Refused) }
            })
        };
        let batcher = self.batchers.0.lock().entry(destination).or_insert_with(start).clone();
        let reply = match timeout_at(deadline + GRACE, batcher.submit(item.into(), 1)).await {
            Ok(Ok(Answers(replies))) => decode_reply(replies.first().map_or(&[], |reply| reply)),
            Ok(Err(BatchRefusal::Refused(failure))) => Err(failure),
            Ok(Err(_)) | Err(_) => Err(late(shard)),
        };
        reply.inspect_err(|failure| {
            if matches!(failure.code, Code::NoLeader | Code::ShuttingDown) {
                self.links.forget_leader(shard);
            }
        })
    }
}

/// Whether a request with this name has a batch of such calls.
pub fn is_batch_of<C: Call>(name: &str) -> bool {
    name.strip_prefix(BATCH) == Some(C::NAME)
}

/// As `serve`, for a batch. `answer` gets the calls with their deadlines, and returns a reply for each.
///
/// # Errors
/// The request is invalid.
pub async fn serve_batch<C: Call, F: Future<Output = Result<Vec<Result<C::Reply, Failure>>, Failure>>>(
    mut body: &[u8],
    answer: impl FnOnce(Vec<(C, Instant)>) -> F,
) -> Result<Vec<u8>, Failure> {
    let (mut calls, now) = (Vec::new(), Instant::now());
    while !body.is_empty() {
        let ((timeout_ms, call), rest) = postcard::take_from_bytes::<(u64, C)>(body).map_err(invalid_call::<C>)?;
        calls.push((call, now + Duration::from_millis(timeout_ms).min(BATCH_TIMEOUT)));
        body = rest;
    }
    let encode = |replies: Vec<_>| replies.into_iter().map(|reply| encode_reply(reply).map(Bytes::from)).collect();
    encode_reply::<Vec<Bytes>>(answer(calls).await.and_then(encode))
}
