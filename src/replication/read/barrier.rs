//! The read barrier: finds the log index that must be applied before a linearizable read is answered.
//!
//! Waiting reads share one ReadIndex round (`read_index`). A read that arrives during a round joins the next one,
//! because that round may have started before the read. If many reads are waiting, they are split into two rounds
//! (`share`). A round needs messages and wake-ups on every node, so tasks that are ready to read run before it.

use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, maybe_done, select};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout_at};

use super::overlap::Overlap;
use crate::write::{Timer, yield_to_ready_tasks};
use ddb_model::{Code, Failure};

/// The most reads that may arrive before the queue is read again.
const QUEUE: usize = 16_384;

/// The number of reads that counts as many. It is low in debug builds, so that tests and the simulation reach it.
const MANY: usize = if cfg!(debug_assertions) { 4 } else { 32 };

/// Assumed CPU time to answer one read; in debug builds, longer than any round.
const ANSWERED: Duration = if cfg!(debug_assertions) { Duration::from_secs(1) } else { Duration::from_micros(2) };

/// The maximum delay before a read learns that its deadline has passed.
const LATE: Duration = Duration::from_millis(10);

/// Why there is no index for a read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ReadIndexError {
    /// The deadline has passed.
    Late,
    /// The index could not be determined.
    Failed(Failure),
}

impl ReadIndexError {
    /// The node stops first.
    pub(crate) fn shutting_down() -> ReadIndexError {
        ReadIndexError::Failed(Failure::new(Code::ShuttingDown, "the node is shutting down"))
    }
}

type Answer = Result<u64, ReadIndexError>;

/// A waiting read. Most rounds are much shorter than the deadlines of reads. So all deadlines are checked together from
/// time to time, without a timer for each.
struct Waiter {
    until: Instant,
    answer: oneshot::Sender<Answer>,
}

/// The queue of reads for the next round.
#[derive(Clone)]
pub(crate) struct Barrier {
    queue: mpsc::Sender<Waiter>,
    overlap: Arc<Overlap>,
    round: Arc<dyn Fn() -> BoxFuture<'static, Result<u64, Failure>> + Send + Sync>,
}

impl Barrier {
    /// Starts answering reads; `round` runs one ReadIndex round.
    pub(crate) fn start<R, F>(round: R) -> Barrier
    where
        R: Fn() -> F + Send + Sync + 'static,
        F: Future<Output = Result<u64, Failure>> + Send + 'static,
    {
        let (queue, waiting) = mpsc::channel(QUEUE);
        let (round, overlap) = (Arc::new(round), Arc::<Overlap>::default());
        let shared = round.clone();
        ddb_world::spawn(answer(waiting, overlap.clone(), move || shared()));
        Barrier { queue, overlap, round: Arc::new(move || Box::pin(round())) }
    }

    /// The log index that must be applied before a read that begins now is answered; `ReadIndexError::Late` shortly
    /// after `until` at the latest.
    pub(crate) async fn index(&self, until: Instant) -> Answer {
        let read = self.overlap.enter();
        if read.has_own_round {
            let index = Box::pin(timeout_at(until, (self.round)())).await;
            return index.map_err(|_| ReadIndexError::Late)?.map_err(ReadIndexError::Failed);
        }
        let (answer, waits) = oneshot::channel();
        if self.queue.try_send(Waiter { until, answer }).is_err() {
            let full = Failure::new(Code::Overloaded, "too many reads are waiting").hint("try again in a moment");
            return Err(ReadIndexError::Failed(full));
        }
        waits.await.unwrap_or_else(|_| Err(ReadIndexError::shutting_down()))
    }
}

/// The reads of a completed round, and its result.
type Ended = (Vec<Waiter>, Answer);

/// Answers reads, with one round for all that are waiting, or for half of them if there are many.
async fn answer<F>(mut queue: mpsc::Receiver<Waiter>, overlap: Arc<Overlap>, round: impl Fn() -> F)
where
    F: Future<Output = Result<u64, Failure>>,
{
    let mut timer = Timer::new();
    let mut waiters = Vec::new();
    let mut ended: Option<Ended> = None;
    let mut took = Duration::MAX;
    loop {
        if ended.is_none() {
            if waiters.is_empty() {
                match queue.recv().await {
                    Some(first) => waiters.push(first),
                    None => return,
                }
            }
            yield_to_ready_tasks().await;
            take(&mut queue, &mut waiters);
        }
        let all = waiters.len() + ended.as_ref().map_or(0, |(before, _)| before.len());
        let mut later = waiters.split_off(share(all, took).min(waiters.len()));
        let began = Instant::now();
        let mut round = pin!(maybe_done(round()));
        if let Some((before, outcome)) = ended.take() {
            // By then the messages of the next round are on their way.
            let ready = pin!(yield_to_ready_tasks());
            let _ = select(&mut round, ready).await;
            tell(before, &outcome);
        }
        while timer.within(LATE, &mut round).await.is_none() {
            take(&mut queue, &mut later);
            send_away(&mut waiters);
            send_away(&mut later);
        }
        let outcome = round.take_output().expect("the round has completed").map_err(ReadIndexError::Failed);
        took = began.elapsed();
        overlap.record_round(took);
        let before = std::mem::replace(&mut waiters, later);
        take(&mut queue, &mut waiters);
        if waiters.len() < MANY / 2 {
            tell(before, &outcome);
        } else {
            ended = Some((before, outcome));
        }
    }
}

/// How many of the pending reads join the next round, if the last one took this long. If answering many reads takes
/// longer than a round, half of them wait for a round while the other half is answered, so that the node is never idle.
/// With one round for all, gets use 4 to 12 % more CPU time.
fn share(all: usize, took: Duration) -> usize {
    if all < MANY || took > ANSWERED * all as u32 { all } else { all.div_ceil(2) }
}

fn tell(waiters: Vec<Waiter>, outcome: &Answer) {
    for waiter in waiters {
        // The reader may have gone.
        let _ = waiter.answer.send(outcome.clone());
    }
}

/// Takes all queued reads.
fn take(queue: &mut mpsc::Receiver<Waiter>, waiters: &mut Vec<Waiter>) {
    while let Ok(next) = queue.try_recv() {
        waiters.push(next);
    }
}

/// Answers reads whose deadline has passed, and drops those whose reader has gone.
fn send_away(waiters: &mut Vec<Waiter>) {
    let now = Instant::now();
    for late in waiters.extract_if(.., |waiter| waiter.until <= now || waiter.answer.is_closed()) {
        // The reader may have gone.
        let _ = late.answer.send(Err(ReadIndexError::Late));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    use tokio::task::JoinSet;

    use super::*;

    fn in_a_second() -> Instant {
        Instant::now() + Duration::from_secs(1)
    }

    /// A barrier, and a channel for ending its rounds with an index.
    fn barrier() -> (Barrier, mpsc::UnboundedReceiver<oneshot::Sender<u64>>) {
        let (began, rounds) = mpsc::unbounded_channel();
        let round = move || {
            let (end, ended) = oneshot::channel();
            began.send(end).unwrap();
            async move { Ok(ended.await.unwrap()) }
        };
        (Barrier::start(round), rounds)
    }

    /// Starts this many reads, each of which yields once before it begins.
    fn read(barrier: &Barrier, reads: usize) -> JoinSet<u64> {
        let barrier = Arc::new(barrier.clone());
        let read = |barrier: Arc<Barrier>| async move {
            tokio::task::yield_now().await;
            barrier.index(in_a_second()).await.unwrap()
        };
        (0..reads).map(|_| read(barrier.clone())).collect()
    }

    #[tokio::test]
    async fn a_read_that_comes_while_a_round_is_under_way_waits_for_the_next() {
        let (barrier, mut rounds) = barrier();
        let first = read(&barrier, 3);
        let round = rounds.recv().await.unwrap();
        let second = read(&barrier, 2);
        // They begin now, but no second round starts beside the first.
        yield_to_ready_tasks().await;
        assert!(rounds.try_recv().is_err());
        round.send(7).unwrap();
        assert_eq!(first.join_all().await, [7; 3]);
        rounds.recv().await.unwrap().send(8).unwrap();
        assert_eq!(second.join_all().await, [8; 2]);
    }

    #[tokio::test(start_paused = true)]
    async fn reads_that_are_ready_share_the_round_of_the_first() {
        let (barrier, mut rounds) = barrier();
        let first = tokio::spawn({
            let barrier = barrier.clone();
            async move { barrier.index(in_a_second()).await.unwrap() }
        });
        let others = read(&barrier, 20);
        rounds.recv().await.unwrap().send(9).unwrap();
        assert_eq!(first.await.unwrap(), 9);
        let others = tokio::time::timeout(Duration::from_secs(1), others.join_all()).await;
        assert_eq!(others.expect("no second round is needed"), [9; 20]);
    }

    #[test]
    fn many_reads_share_out_where_a_round_takes_less_than_their_answers() {
        let most = ANSWERED * 65;
        for (all, took, share) in [
            (MANY - 1, Duration::ZERO, MANY - 1),
            (MANY, Duration::ZERO, MANY / 2),
            (65, most, 33),
            (65, most + Duration::from_nanos(1), 65),
            (1_000, Duration::MAX, 1_000),
        ] {
            assert_eq!(super::share(all, took), share, "{all} reads, {took:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn half_of_many_reads_wait_for_a_round_of_their_own() {
        let (barrier, mut rounds) = barrier();
        // The barrier learns from the first round how long a round takes.
        for (reads, answers) in [(1, vec![1]), (64, [[2; 32], [3; 32]].concat()), (3, vec![4; 3])] {
            let reads = read(&barrier, reads);
            let mut indexes = answers.clone();
            indexes.dedup();
            for index in indexes {
                let round = tokio::time::timeout(Duration::from_secs(1), rounds.recv()).await;
                round.expect("a round for the remaining reads").unwrap().send(index).unwrap();
            }
            let mut answered = reads.join_all().await;
            answered.sort_unstable();
            assert_eq!(answered, answers);
        }
    }

    #[tokio::test]
    async fn each_read_is_answered_by_a_round_that_began_after_it() {
        let begun = Arc::new(AtomicU64::new(0));
        let barrier = Barrier::start({
            let begun = begun.clone();
            move || {
                let number = begun.fetch_add(1, Ordering::Relaxed);
                async move {
                    for _ in 0..number % 7 {
                        tokio::task::yield_now().await;
                    }
                    Ok(number)
                }
            }
        });
        let mut readers = JoinSet::new();
        for reader in 0..40 {
            let (barrier, begun) = (barrier.clone(), begun.clone());
            readers.spawn(async move {
                for read in 0..50 {
                    let before = begun.load(Ordering::Relaxed);
                    let number = barrier.index(in_a_second()).await.unwrap();
                    assert!(number >= before, "round {number}, though {before} had begun");
                    for _ in 0..(reader * read) % 5 {
                        tokio::task::yield_now().await;
                    }
                }
            });
        }
        readers.join_all().await;
    }

    #[tokio::test(start_paused = true)]
    async fn a_read_is_told_when_its_time_is_over_whichever_round_it_waits_for() {
        let (barrier, mut rounds) = barrier();
        let began = Instant::now();
        let wait = |millis| {
            let barrier = barrier.clone();
            async move {
                let index = barrier.index(began + Duration::from_millis(millis)).await;
                (index, began.elapsed().as_millis() as u64)
            }
        };
        let (short, long) = (tokio::spawn(wait(55)), tokio::spawn(wait(900)));
        let round = rounds.recv().await.unwrap();
        // These arrive during that round.
        let (next_short, next_long) = (tokio::spawn(wait(75)), tokio::spawn(wait(900)));
        for (read, until) in [(short, 55), (next_short, 75)] {
            let told = tokio::time::timeout(Duration::from_secs(1), read).await;
            let (index, at) = told.expect("the read is answered").unwrap();
            assert_eq!(index, Err(ReadIndexError::Late));
            assert!((until..=until + LATE.as_millis() as u64).contains(&at), "{at} ms, not {until}");
        }
        round.send(7).unwrap();
        assert_eq!(long.await.unwrap().0, Ok(7));
        rounds.recv().await.unwrap().send(8).unwrap();
        assert_eq!(next_long.await.unwrap().0, Ok(8));
    }
}
