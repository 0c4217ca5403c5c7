//! Collects writes into batches: one log entry, or one forwarded message, for all that are waiting.
//!
//! While a batch is in flight, new writes are collected. So under load a batch has many writes, and a single write is
//! sent at once. Most of the cost of a batch (messages, syncs, wake-ups on three nodes) does not depend on its size. If
//! a batch takes long because of a slow disk or a distant peer, the next ones are sent without waiting for it.
//!
//! A follower that forwards many writes waits up to a millisecond until half of the clients that it has just answered
//! have written again. Otherwise its batches would alternate between large and small ones.
//!
//! Writes that take long to prepare, as SQL does, are sent in smaller batches, so that the next ones are prepared while
//! one is replicated. In a single batch all clients would wait together, and leave the thread idle.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::task::{JoinHandle, yield_now};
use tokio::time::Instant;

use super::timer::Timer;
use crate::peer::Refusal;
use crate::raft::{Answers, Batch};
use ddb_model::{Answer, Code, Failure};

/// The maximum size of a batch in bytes.
const BATCH_BYTES: usize = 1 << 20;
/// The most items in a batch.
const BATCH_ITEMS: usize = 1024;
/// The most batches in flight, in addition to those that a lost leader has not answered.
const IN_FLIGHT: usize = 8;
/// How long a batch waits for the previous one.
const PREVIOUS_BATCH_WAIT: Duration = Duration::from_millis(5);
/// How long a batch waits for clients that are expected to write again. The timer may add one tick, which is as long.
const RETURNING_CLIENTS_WAIT: Duration = Duration::from_millis(1);
/// The number of items from which a batch counts as large.
const LARGE_BATCH: usize = 8;
/// How often to yield to tasks that are ready to submit.
const YIELDS: usize = 3;
/// The most waiting submissions; further ones are refused.
const QUEUE: usize = 8192;

/// The permit of one of the `IN_FLIGHT` batches. Its delivery releases it.
pub(crate) type InFlightPermit = OwnedSemaphorePermit;

type Reply<A> = oneshot::Sender<Result<Answers<A>, Refusal>>;

/// The encoded items of one submitter.
struct Submission<A> {
    items: Bytes,
    count: usize,
    reply: Reply<A>,
}

/// The queue of items for one way of delivery.
#[derive(Clone)]
pub struct Batcher<A = Answer> {
    queue: mpsc::Sender<Submission<A>>,
    state: Arc<State>,
}

/// What submitters share with the task that gathers.
struct State {
    places: Arc<Semaphore>,
    /// Whether a write has been prepared since the last batch.
    has_prepared_writes: AtomicBool,
}

impl<A: Send + 'static> Batcher<A> {
    /// Starts collecting; `deliver` delivers a batch. If they are `paced`, batches wait for clients that are expected
    /// to write again.
    pub(crate) fn start<D, F>(paced: bool, deliver: D) -> Batcher<A>
    where
        D: Fn(Batch, usize, InFlightPermit) -> F + Send + Sync + 'static,
        F: Future<Output = Result<Answers<A>, Refusal>> + Send + 'static,
    {
        Batcher::with_max_wait(PREVIOUS_BATCH_WAIT, paced, deliver)
    }

    /// As `start`, with the time for which a batch waits for the previous one.
    pub fn with_max_wait<D, F>(max_wait: Duration, paced: bool, deliver: D) -> Batcher<A>
    where
        D: Fn(Batch, usize, InFlightPermit) -> F + Send + Sync + 'static,
        F: Future<Output = Result<Answers<A>, Refusal>> + Send + 'static,
    {
        let (queue, waiting) = mpsc::channel(QUEUE);
        let places = Arc::new(Semaphore::new(IN_FLIGHT));
        let state = Arc::new(State { places, has_prepared_writes: AtomicBool::new(false) });
        ddb_world::spawn(gather(waiting, state.clone(), max_wait, paced.then(Pacing::default), deliver));
        Batcher { queue, state }
    }

    /// Lets a large batch leave first if none is in flight. Call it before work that prepares a write.
    pub(crate) async fn yield_to_batch(&self) {
        self.state.has_prepared_writes.store(true, Relaxed);
        if QUEUE - self.queue.capacity() >= 2 * LARGE_BATCH && self.state.places.available_permits() == IN_FLIGHT {
            yield_now().await;
        }
    }

    /// Submits items and waits for their answers.
    pub async fn submit(&self, items: Bytes, count: usize) -> Result<Answers<A>, Refusal> {
        let (reply, answers) = oneshot::channel();
        if let Err(e) = self.queue.try_send(Submission { items, count, reply }) {
            let full = matches!(e, mpsc::error::TrySendError::Full(_));
            return Err(Refusal::Refused(if full {
                Failure::new(Code::Overloaded, "too many writes are waiting; nothing was written")
                    .hint("try again in a moment")
            } else {
                Failure::new(Code::ShuttingDown, "the node is shutting down; nothing was written")
            }));
        }
        answers.await.unwrap_or_else(|_| Err(Refusal::Unknown("the node stopped".into())))
    }
}

/// Lets other ready tasks run first, so that the batch includes what they submit.
pub(crate) async fn yield_to_ready_tasks() {
    for _ in 0..YIELDS {
        yield_now().await;
    }
}

async fn gather<A: Send + 'static, D, F>(
    mut waiting: mpsc::Receiver<Submission<A>>,
    state: Arc<State>,
    max_wait: Duration,
    mut pacing: Option<Pacing>,
    deliver: D,
) where
    D: Fn(Batch, usize, InFlightPermit) -> F + Send + Sync + 'static,
    F: Future<Output = Result<Answers<A>, Refusal>> + Send + 'static,
{
    let mut timer = Timer::new();
    let mut before: Option<JoinHandle<Instant>> = None;
    let mut held: Option<Submission<A>> = None;
    loop {
        let first = match held.take() {
            Some(first) => first,
            None => match waiting.recv().await {
                Some(first) => first,
                None => return,
            },
        };
        let Ok(place) = state.places.clone().acquire_owned().await else { return };
        let ended = match before.take() {
            // Its submitters have been answered, whatever the result.
            Some(before) => timer.within(max_wait, before).await.and_then(Result::ok),
            None => None,
        };
        if !state.has_prepared_writes.swap(false, Relaxed) || first.count + waiting.len() < LARGE_BATCH {
            yield_to_ready_tasks().await;
        }
        if pacing.as_mut().is_some_and(|pacing| pacing.previous_ended(ended)) {
            // Their next requests take a moment to arrive.
            yield_to_ready_tasks().await;
        }
        let enough = pacing.as_ref().map_or(0, |pacing| pacing.enough(first.count + waiting.len()));
        let mut gathered = Gathered::new(first);
        let late = Instant::now() + RETURNING_CLIENTS_WAIT;
        while let Some(next) = match waiting.try_recv() {
            Err(_) if gathered.count < enough && Instant::now() < late => {
                timer.within(late - Instant::now(), waiting.recv()).await.flatten()
            }
            next => next.ok(),
        } {
            held = gathered.add(next);
            if held.is_some() {
                break;
            }
        }
        if let Some(pacing) = &mut pacing {
            pacing.last = gathered.count;
        }
        let count = gathered.count;
        let (batch, replies) = gathered.finish();
        let delivery = deliver(batch, count, place);
        before = Some(tokio::spawn(async move {
            answer(delivery.await, count, replies);
            Instant::now()
        }));
    }
}

/// The submissions of one batch.
struct Gathered<A> {
    submissions: Vec<Submission<A>>,
    bytes: usize,
    count: usize,
}

impl<A> Gathered<A> {
    fn new(first: Submission<A>) -> Gathered<A> {
        Gathered { bytes: first.items.len(), count: first.count, submissions: vec![first] }
    }

    /// Adds a submission, or returns it if the batch would be too large.
    fn add(&mut self, next: Submission<A>) -> Option<Submission<A>> {
        let (bytes, count) = (self.bytes + next.items.len(), self.count + next.count);
        if bytes > BATCH_BYTES || count > BATCH_ITEMS {
            return Some(next);
        }
        (self.bytes, self.count) = (bytes, count);
        self.submissions.push(next);
        None
    }

    /// The batch, and whom to answer. The bytes of a single submission are not copied.
    fn finish(self) -> (Batch, Vec<(usize, Reply<A>)>) {
        let batch = match &self.submissions[..] {
            [lone] => lone.items.clone(),
            all => {
                let mut bytes = BytesMut::with_capacity(self.bytes);
                all.iter().for_each(|submission| bytes.extend_from_slice(&submission.items));
                bytes.freeze()
            }
        };
        (batch.into(), self.submissions.into_iter().map(|submission| (submission.count, submission.reply)).collect())
    }
}

/// Keeps the batches that a follower forwards at a similar size.
#[derive(Default)]
struct Pacing {
    /// The number of items in the previous batch; 0 if its clients are not expected to write again.
    last: usize,
}

impl Pacing {
    /// Records when the previous batch ended. Returns whether its clients are expected to write again now.
    fn previous_ended(&mut self, ended: Option<Instant>) -> bool {
        if self.last < LARGE_BATCH || ended.is_none_or(|ended| ended.elapsed() > RETURNING_CLIENTS_WAIT) {
            self.last = 0;
        }
        self.last > 0
    }

    /// The number of items to wait for: half of the waiting ones and those of the previous batch.
    fn enough(&self, waiting: usize) -> usize {
        if self.last > 0 { (self.last + waiting) / 2 } else { 0 }
    }
}

/// Gives each submitter its part of the answers, or the common error.
fn answer<A>(outcome: Result<Answers<A>, Refusal>, count: usize, replies: Vec<(usize, Reply<A>)>) {
    let outcome = match outcome {
        Ok(answers) if answers.0.len() != count => {
            Err(Refusal::Unknown(format!("{} answers came for {count} writes", answers.0.len())))
        }
        other => other,
    };
    // The submitter may have gone.
    match outcome {
        Ok(Answers(mut answers)) => {
            let mut answers = answers.drain(..);
            for (own, reply) in replies {
                let _ = reply.send(Ok(Answers(answers.by_ref().take(own).collect())));
            }
        }
        Err(refusal) => {
            for (_, reply) in replies {
                let _ = reply.send(Err(refusal.clone()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, timeout};

    use super::*;

    /// A batcher, and a channel with the size of each batch and a way to end it.
    fn batcher(paced: bool) -> (Batcher, mpsc::UnboundedReceiver<(usize, oneshot::Sender<()>)>) {
        let (began, batches) = mpsc::unbounded_channel();
        let deliver = move |_, count, place| {
            let (end, ended) = oneshot::channel();
            began.send((count, end)).unwrap();
            async move {
                let _ = ended.await;
                drop(place);
                Err(Refusal::Unknown("of no matter".into()))
            }
        };
        (Batcher::start(paced, deliver), batches)
    }

    /// Submits this many items, one by one.
    fn submit(batcher: &Batcher, items: usize) {
        for _ in 0..items {
            let batcher = batcher.clone();
            tokio::spawn(async move { batcher.submit(Bytes::from_static(b"item"), 1).await });
        }
    }

    #[tokio::test(start_paused = true)]
    async fn what_comes_while_a_batch_is_under_way_makes_the_next_one() {
        let (batcher, mut batches) = batcher(false);
        submit(&batcher, 1);
        let (count, end) = batches.recv().await.unwrap();
        assert_eq!(count, 1);
        submit(&batcher, 10);
        let began = Instant::now();
        yield_now().await;
        end.send(()).unwrap();
        assert_eq!(batches.recv().await.map(|(count, _)| count), Some(10));
        assert_eq!(began.elapsed(), Duration::ZERO, "it only waited for the previous batch");
    }

    #[tokio::test(start_paused = true)]
    async fn a_batch_that_takes_long_holds_up_the_next_ones_only_so_far() {
        let (batcher, mut batches) = batcher(false);
        let mut under_way = Vec::new();
        let began = Instant::now();
        for _ in 0..IN_FLIGHT {
            submit(&batcher, 1);
            under_way.push(batches.recv().await.unwrap());
        }
        assert!(began.elapsed() >= PREVIOUS_BATCH_WAIT * (IN_FLIGHT as u32 - 1), "{:?}", began.elapsed());
        // The maximum number of batches is in flight, so further items are only collected.
        submit(&batcher, 3);
        assert!(timeout(PREVIOUS_BATCH_WAIT * 20, batches.recv()).await.is_err());
        under_way.swap_remove(0).1.send(()).unwrap();
        assert_eq!(batches.recv().await.map(|(count, _)| count), Some(3));
    }

    #[tokio::test(start_paused = true)]
    async fn prepared_writes_are_split_into_two_batches() {
        let (batcher, mut batches) = batcher(false);
        for _ in 0..3 * LARGE_BATCH {
            let batcher = batcher.clone();
            tokio::spawn(async move {
                batcher.yield_to_batch().await;
                batcher.submit(Bytes::from_static(b"item"), 1).await
            });
        }
        assert!((2 * LARGE_BATCH - 1..=2 * LARGE_BATCH + 1).contains(&next(&mut batches, Duration::ZERO).await));
        assert!(next(&mut batches, Duration::ZERO).await >= LARGE_BATCH - 1);
    }

    /// Ends the next batch, which must begin after this time, and returns its size.
    async fn next(batches: &mut mpsc::UnboundedReceiver<(usize, oneshot::Sender<()>)>, after: Duration) -> usize {
        let began = Instant::now();
        let (count, end) = batches.recv().await.unwrap();
        end.send(()).unwrap();
        assert_eq!(began.elapsed(), after, "{count}");
        count
    }

    /// Calls `submit` at a time when a batch that does not wait would have begun.
    fn later(batcher: &Batcher, submit: impl FnOnce(&Batcher) + Send + 'static) {
        let batcher = batcher.clone();
        tokio::spawn(async move {
            for _ in 0..4 {
                yield_to_ready_tasks().await;
            }
            submit(&batcher);
        });
    }

    #[tokio::test(start_paused = true)]
    async fn what_is_forwarded_waits_a_moment_to_be_half_of_those_who_write() {
        let (batcher, mut batches) = batcher(true);
        submit(&batcher, 3 * LARGE_BATCH);
        let (count, end) = batches.recv().await.unwrap();
        assert_eq!(count, 3 * LARGE_BATCH);
        submit(&batcher, LARGE_BATCH);
        end.send(()).unwrap();
        later(&batcher, |batcher| submit(batcher, LARGE_BATCH));
        assert_eq!(next(&mut batches, Duration::ZERO).await, 2 * LARGE_BATCH, "some clients have written again");
        submit(&batcher, 2 * LARGE_BATCH);
        assert_eq!(next(&mut batches, Duration::ZERO).await, 2 * LARGE_BATCH, "half of them need not wait");
        submit(&batcher, 1);
        assert_eq!(next(&mut batches, RETURNING_CLIENTS_WAIT).await, 1, "it waited in vain");
        submit(&batcher, LARGE_BATCH - 1);
        assert_eq!(next(&mut batches, Duration::ZERO).await, LARGE_BATCH - 1, "the previous batch was small");
        submit(&batcher, 1);
        assert_eq!(next(&mut batches, Duration::ZERO).await, 1, "so was this one");
        submit(&batcher, LARGE_BATCH);
        assert_eq!(next(&mut batches, Duration::ZERO).await, LARGE_BATCH);
        tokio::time::sleep(2 * RETURNING_CLIENTS_WAIT).await;
        submit(&batcher, 1);
        assert_eq!(next(&mut batches, Duration::ZERO).await, 1, "clients that were answered earlier are not expected");
    }

    #[tokio::test(start_paused = true)]
    async fn who_writes_on_while_many_wait_for_a_batch_that_takes_long_waits_for_none_of_them() {
        let (batcher, mut batches) = batcher(true);
        submit(&batcher, 2 * LARGE_BATCH);
        let (_, _under_way) = batches.recv().await.unwrap();
        submit(&batcher, 1);
        assert_eq!(next(&mut batches, PREVIOUS_BATCH_WAIT).await, 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_batch_that_gave_its_place_back_holds_up_none() {
        let (began, mut batches) = mpsc::unbounded_channel();
        let batcher = Batcher::<Answer>::start(true, move |_, count, place| {
            drop(place);
            began.send(count).unwrap();
            std::future::pending()
        });
        for _ in 0..=IN_FLIGHT {
            submit(&batcher, 1);
            assert_eq!(batches.recv().await, Some(1));
        }
    }
}
