//! The read barrier: finds the log index that must be applied before a linearizable read is answered.
//!
//! A read needs a ReadIndex round (`read_index`) that began after it, so it cannot use one that is in flight. Nor does it
//! wait for that one to end: once the tasks that are ready have run, a round starts for all reads that have none. A busy
//! node has more such tasks, so its rounds serve more reads each.
//!
//! A round that succeeds also answers the reads of all earlier rounds. One that fails answers only its own.

use std::collections::VecDeque;
use std::future::Future;
use std::pin::pin;
use std::time::Duration;

use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep};

use crate::write::yield_to_ready_tasks;
use ddb_model::{Code, Failure};
use ddb_mutants::{Mutant, on};

/// The most reads that may arrive before the queue is read again.
const QUEUE: usize = 16_384;

/// The most rounds in flight. Further reads share the next round that can start.
const MAX_ROUNDS: usize = 64;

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
}

impl Barrier {
    /// Starts answering reads; `round` runs one ReadIndex round.
    pub(crate) fn start<R, F>(round: R) -> Barrier
    where
        R: Fn() -> F + Send + 'static,
        F: Future<Output = Result<u64, Failure>> + Send + 'static,
    {
        let (queue, waiting) = mpsc::channel(QUEUE);
        ddb_world::spawn(answer_reads(waiting, round));
        Barrier { queue }
    }

    /// The log index that must be applied before a read that begins now is answered; `ReadIndexError::Late` shortly
    /// after `until` at the latest.
    pub(crate) async fn index(&self, until: Instant) -> Answer {
        let (answer, waits) = oneshot::channel();
        if self.queue.try_send(Waiter { until, answer }).is_err() {
            let full = Failure::new(Code::Overloaded, "too many reads are waiting").hint("try again in a moment");
            return Err(ReadIndexError::Failed(full));
        }
        waits.await.unwrap_or_else(|_| Err(ReadIndexError::shutting_down()))
    }
}

/// The reads that have left the queue, each with the number of the first round that begins after it, in that order.
#[derive(Default)]
struct PendingReads {
    reads: VecDeque<(u64, Waiter)>,
    next_round: u64,
}

impl PendingReads {
    fn push(&mut self, waiter: Waiter) {
        self.reads.push_back((self.next_round, waiter));
    }

    fn take_queued(&mut self, queue: &mut mpsc::Receiver<Waiter>) {
        while let Ok(waiter) = queue.try_recv() {
            self.push(waiter);
        }
    }

    fn need_round(&self) -> bool {
        self.reads.back().is_some_and(|(round, _)| *round == self.next_round)
    }

    /// The number of a round that begins now.
    fn begin_round(&mut self) -> u64 {
        self.next_round += 1;
        self.next_round - 1
    }

    fn end_round(&mut self, round: u64, answer: &Answer) {
        debug_assert!(round < self.next_round);
        let start = if answer.is_ok() { 0 } else { self.reads.partition_point(|(own, _)| *own < round) };
        let end = self.reads.partition_point(|(own, _)| *own <= round || on(Mutant::RoundAnswersLaterReads));
        for (_, waiter) in self.reads.drain(start..end) {
            // The reader may have gone.
            let _ = waiter.answer.send(answer.clone());
        }
    }

    /// Answers the reads whose deadline has passed, and drops those whose reader has gone.
    fn expire(&mut self) {
        let now = Instant::now();
        for (round, waiter) in std::mem::take(&mut self.reads) {
            if waiter.until <= now || waiter.answer.is_closed() {
                let _ = waiter.answer.send(Err(ReadIndexError::Late));
            } else {
                self.reads.push_back((round, waiter));
            }
        }
    }
}

async fn answer_reads<F>(mut queue: mpsc::Receiver<Waiter>, start_round: impl Fn() -> F)
where
    F: Future<Output = Result<u64, Failure>>,
{
    let mut pending = PendingReads::default();
    let mut rounds = FuturesUnordered::new();
    let mut next_check = pin!(sleep(LATE));
    loop {
        if pending.need_round() && rounds.len() < MAX_ROUNDS {
            yield_to_ready_tasks().await;
            pending.take_queued(&mut queue);
            let round = pending.begin_round();
            rounds.push(start_round().map(move |index| (round, index)));
        }
        tokio::select! {
            biased;
            () = &mut next_check, if !pending.reads.is_empty() => {
                pending.take_queued(&mut queue);
                pending.expire();
                next_check.as_mut().reset(Instant::now() + LATE);
            }
            Some((round, index)) = rounds.next() => pending.end_round(round, &index.map_err(ReadIndexError::Failed)),
            waiter = queue.recv() => match waiter {
                Some(waiter) => pending.push(waiter),
                None => return,
            },
        }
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

    /// A barrier, and a channel for ending its rounds. A round whose sender is dropped fails.
    fn barrier() -> (Barrier, mpsc::UnboundedReceiver<oneshot::Sender<u64>>) {
        let (began, rounds) = mpsc::unbounded_channel();
        let round = move || {
            let (end, ended) = oneshot::channel();
            began.send(end).unwrap();
            async move { ended.await.map_err(|_| no_leader()) }
        };
        (Barrier::start(round), rounds)
    }

    fn no_leader() -> Failure {
        Failure::new(Code::NoLeader, "no leader")
    }

    /// Starts this many reads, each of which yields once before it begins.
    fn read(barrier: &Barrier, reads: usize) -> JoinSet<Answer> {
        let read = |barrier: Barrier| async move {
            tokio::task::yield_now().await;
            barrier.index(in_a_second()).await
        };
        (0..reads).map(|_| read(barrier.clone())).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn success_answers_earlier_reads_and_failure_only_its_own() {
        let (barrier, mut rounds) = barrier();
        let mut start = async || (read(&barrier, 2), rounds.recv().await.unwrap());
        let (first, _first_round) = start().await;
        let (second, second_round) = start().await;
        let (third, third_round) = start().await;
        let (fourth, fourth_round) = start().await;

        drop(second_round);
        assert_eq!(second.join_all().await, vec![Err(ReadIndexError::Failed(no_leader())); 2]);
        third_round.send(7).unwrap();
        assert_eq!(first.join_all().await, [Ok(7), Ok(7)]);
        assert_eq!(third.join_all().await, [Ok(7), Ok(7)]);
        fourth_round.send(8).unwrap();
        assert_eq!(fourth.join_all().await, [Ok(8), Ok(8)]);
    }

    #[tokio::test(start_paused = true)]
    async fn reads_beyond_the_most_rounds_share_the_next() {
        let (barrier, mut rounds) = barrier();
        let mut in_flight = Vec::new();
        for _ in 0..MAX_ROUNDS {
            in_flight.push((read(&barrier, 1), rounds.recv().await.unwrap()));
        }
        let mut late = Vec::new();
        for _ in 0..3 {
            late.push(read(&barrier, 1));
            sleep(LATE).await;
        }
        assert!(rounds.try_recv().is_err());
        in_flight.remove(0).1.send(1).unwrap();
        rounds.recv().await.unwrap().send(2).unwrap();
        for reads in late {
            assert_eq!(reads.join_all().await, [Ok(2)]);
        }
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
        assert_eq!(others.expect("no second round is needed"), vec![Ok(9); 20]);
    }

    #[tokio::test]
    async fn each_read_is_answered_by_a_round_that_began_after_it() {
        let begun = Arc::new(AtomicU64::new(0));
        let barrier = Barrier::start({
            let begun = begun.clone();
            move || {
                let number = begun.fetch_add(1, Ordering::Relaxed);
                async move {
                    // Rounds overtake each other.
                    for _ in 0..number * 13 % 40 {
                        tokio::task::yield_now().await;
                    }
                    if number % 5 == 3 { Err(no_leader()) } else { Ok(number) }
                }
            }
        });
        let mut readers = JoinSet::new();
        for reader in 0..40 {
            let (barrier, begun) = (barrier.clone(), begun.clone());
            readers.spawn(async move {
                for read in 0..50 {
                    let before = begun.load(Ordering::Relaxed);
                    match barrier.index(Instant::now() + Duration::from_secs(600)).await {
                        Ok(number) => assert!(number >= before, "round {number}, though {before} had begun"),
                        Err(error) => assert_eq!(error, ReadIndexError::Failed(no_leader())),
                    }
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
