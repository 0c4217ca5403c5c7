//! Limits for answers to reads: their memory until the clients have read them, and their time on the threads that also
//! serve heartbeats and all other requests.
//!
//! An answer is refused before it begins or not at all: a running one takes what it needs, and later ones are refused.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::Semaphore;
use tokio::time::Instant;
use warp::reply::Response;

use super::reply;
use crate::model::{Code, Failure};

/// Answers up to this size are not counted, as the number of requests is limited.
const UNCOUNTED_BYTES: usize = 16 << 10;

/// The memory of a streamed answer as a multiple of a piece: the piece being sent, and rows that were read ahead, both
/// encoded and decoded.
const PIECES_IN_MEMORY: usize = 5;

/// How much time searches that turn out long may spend on the shared threads before they move to their own: one part in
/// this many on average, and this much at once.
const SHARE: u32 = 2;
const BURST: Duration = Duration::from_millis(20);

/// The state shared by answers to reads.
pub(super) struct AnswerLimits {
    /// Limits how many time slices of scans run at the same time.
    pub(super) turns: Arc<Semaphore>,
    /// The most bytes for all answers together.
    most: usize,
    taken: AtomicUsize,
    /// The time, in microseconds since `began`, until which long searches have used up their share.
    even: AtomicU64,
    began: Instant,
}

impl AnswerLimits {
    /// With a limit of `most` bytes for all answers together.
    pub(super) fn new(most: usize) -> Arc<AnswerLimits> {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let turns = Arc::new(Semaphore::new(cores.max(2)));
        Arc::new(AnswerLimits {
            turns,
            most,
            taken: AtomicUsize::new(0),
            even: AtomicU64::new(0),
            began: Instant::now(),
        })
    }

    /// Refuses a request with a potentially large answer if there is no memory for it.
    ///
    /// # Errors
    /// `overloaded`.
    pub(super) fn check(&self) -> Result<(), Failure> {
        if self.taken.load(Ordering::Relaxed) < self.most { Ok(()) } else { Err(full()) }
    }

    /// A function that reserves a growing number of bytes for a view of the past, until it is dropped. It fails if the
    /// limit is reached while others hold a part of it.
    pub(super) fn reserver(self: &Arc<Self>) -> impl Fn(usize) -> Result<(), Failure> + Send + Sync + use<> {
        let taken = Taken { answers: self.clone(), bytes: AtomicUsize::new(0) };
        move |bytes| {
            // The rest is for the answer that is read from it.
            taken.at_least(bytes.min(taken.answers.most / 4 * 3));
            if bytes <= UNCOUNTED_BYTES { Ok(()) } else { taken.answers.check() }
        }
    }

    /// Reserves memory for an answer until it is dropped.
    ///
    /// # Errors
    /// `overloaded`.
    fn take(self: &Arc<Self>, bytes: usize) -> Result<Taken, Failure> {
        self.check()?;
        let taken = Taken { answers: self.clone(), bytes: AtomicUsize::new(0) };
        taken.at_least(bytes);
        Ok(taken)
    }

    /// A complete answer in JSON.
    ///
    /// # Errors
    /// `overloaded`.
    pub(super) fn json(self: &Arc<Self>, body: Vec<u8>) -> Result<Response, Failure> {
        if body.len() <= UNCOUNTED_BYTES {
            return Ok(reply::json(200, body));
        }
        let taken = Arc::new(self.take(body.capacity())?);
        Ok(reply::json(200, taken.piece(body)))
    }

    /// Reserves memory for a streamed answer that begins with `first` and keeps `kept` bytes besides its pieces.
    ///
    /// # Errors
    /// `overloaded`.
    pub(super) fn stream(self: &Arc<Self>, first: &[u8], kept: usize) -> Result<Arc<Taken>, Failure> {
        self.take(kept + first.len() * PIECES_IN_MEMORY).map(Arc::new)
    }

    /// Whether a search may begin on this thread instead of a separate one.
    pub(super) fn may_begin_here(&self) -> bool {
        Duration::from_micros(self.even.load(Ordering::Relaxed)) <= self.began.elapsed() + BURST
    }

    /// Records that a search began on this thread at `since` and turned out long.
    pub(super) fn began_here(&self, since: Instant) {
        let now = self.began.elapsed();
        let even = Duration::from_micros(self.even.load(Ordering::Relaxed)).max(now) + since.elapsed() * SHARE;
        self.even.store(even.as_micros() as u64, Ordering::Relaxed);
    }
}

fn full() -> Failure {
    Failure::new(Code::Overloaded, "this node has no memory for another answer: clients are still reading earlier ones")
        .hint("try again later or ask another node; read answers as they arrive")
}

/// The reserved memory of an answer.
pub(super) struct Taken {
    answers: Arc<AnswerLimits>,
    bytes: AtomicUsize,
}

impl Taken {
    fn at_least(&self, bytes: usize) {
        let more = bytes.saturating_sub(self.bytes.fetch_max(bytes, Ordering::Relaxed));
        self.answers.taken.fetch_add(more, Ordering::Relaxed);
    }

    /// A piece of the answer, which keeps the memory reserved until it was handed over.
    fn piece(self: &Arc<Self>, bytes: Vec<u8>) -> Bytes {
        Bytes::from_owner(Piece { bytes, _taken: self.clone() })
    }

    /// As `piece`, if later rows may be larger than the first.
    pub(super) fn next(self: &Arc<Self>, bytes: Vec<u8>) -> Bytes {
        self.at_least(bytes.len() * PIECES_IN_MEMORY);
        self.piece(bytes)
    }
}

impl Drop for Taken {
    fn drop(&mut self) {
        self.answers.taken.fetch_sub(*self.bytes.get_mut(), Ordering::Relaxed);
    }
}

struct Piece {
    bytes: Vec<u8>,
    _taken: Arc<Taken>,
}

impl AsRef<[u8]> for Piece {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt as _;

    use super::*;

    #[tokio::test]
    async fn answers_keep_their_memory_until_they_are_taken() {
        let answers = AnswerLimits::new(100_000);
        let large = || answers.json(vec![b'x'; 60_000]);
        let (first, second) = (large().unwrap(), large().unwrap());
        assert_eq!(large().map(|_| ()).unwrap_err().code, Code::Overloaded);
        assert!(answers.json(vec![b'x'; UNCOUNTED_BYTES]).is_ok(), "small ones always have a place");
        let body = first.into_body().collect().await.unwrap().to_bytes();
        assert!(answers.check().is_err(), "it is still on its way");
        drop(body.slice(..10));
        drop(body);
        assert!(large().is_ok());
        drop(second);
        assert_eq!(answers.taken.load(Ordering::Relaxed), 0);
    }

    #[test]
    fn an_answer_that_grows_is_never_broken_off_but_others_wait() {
        let answers = AnswerLimits::new(1 << 20);
        let small = answers.stream(&[0; 1_000], 0).unwrap();
        assert!(answers.check().is_ok());
        let piece = small.next(vec![0; 1 << 20]);
        assert!(answers.check().is_err());
        drop(small);
        assert!(answers.check().is_err(), "its last piece is still on its way");
        drop(piece);
        assert_eq!(answers.taken.load(Ordering::Relaxed), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn long_searches_begin_on_the_threads_of_all_for_their_share_of_time_only() {
        let answers = AnswerLimits::new(0);
        let mut begun = 0;
        while answers.may_begin_here() {
            let since = Instant::now();
            tokio::time::advance(Duration::from_millis(1)).await;
            answers.began_here(since);
            begun += 1;
        }
        assert!((15..25).contains(&begun), "{begun}");
        tokio::time::advance(Duration::from_millis(5)).await;
        assert!(answers.may_begin_here());
    }
}
