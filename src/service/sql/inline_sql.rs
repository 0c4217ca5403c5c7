//! Decides which SQL runs on the thread of its request. For a small statement, the move to another thread and back costs
//! more than the statement. One that takes long there, or would wait for the disk, is stopped and run again on a thread of
//! its own.

use std::hash::Hash;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use xxhash_rust::xxh3::{Xxh3Default, xxh3_64};

use ddb_model::{SqlAction, SqlQuery, Value};
use ddb_sql::QueryCancellation;
use ddb_store::try_nonblocking;
use ddb_world::{random_u64, simulated};

/// The most CPU time for inline SQL. A build without optimizations needs more for the same work.
const TIME_LIMIT: Duration = Duration::from_millis(if cfg!(debug_assertions) { 20 } else { 2 });

/// The longest text, and the most bytes of parameters.
const MAX_TEXT_BYTES: usize = 4 << 10;
const MAX_PARAMETER_BYTES: usize = 16 << 10;

/// How many texts are remembered.
const SLOTS: u64 = 16_384;

/// What the last run of a text has shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Behavior {
    Slow = 1,
    Quick,
    /// It is quick, but reads more than rows by their ids.
    QuickWithRanges,
}

impl Behavior {
    /// That of a run on another thread. A simulation must not depend on real time.
    pub(crate) fn of(cpu_time: Duration) -> Behavior {
        if cpu_time < TIME_LIMIT / 2 || simulated() { Behavior::Quick } else { Behavior::Slow }
    }
}

/// The hash of a text that is small enough to run inline, with its two lowest bits unset.
#[derive(Clone, Copy)]
pub(crate) struct TextHash(u64);

impl TextHash {
    /// As `of`, for the statements of a batch.
    pub(crate) fn of_batch(queries: &[SqlQuery]) -> Option<TextHash> {
        let bytes =
            queries.iter().map(|query| query.text.len() + query.params.values().map(Value::size).sum::<usize>());
        let hash =
            || queries.iter().fold(1, |seed, query| xxhash_rust::xxh3::xxh3_64_with_seed(query.text.as_bytes(), seed));
        let longest = queries.iter().max_by_key(|query| query.text.len())?;
        TextHash::of(longest)
            .filter(|_| bytes.sum::<usize>() <= MAX_TEXT_BYTES + MAX_PARAMETER_BYTES)
            .map(|_| TextHash(hash() << 2))
    }

    /// As `of`, for a command, which has no text but these actions.
    pub(crate) fn of_actions(actions: &[SqlAction]) -> Option<TextHash> {
        let mut hasher = Xxh3Default::new();
        for action in actions {
            (action.action, &action.name).hash(&mut hasher);
        }
        may_run_inline().then(|| TextHash(hasher.digest() << 2))
    }

    /// `None` for a large request.
    pub(crate) fn of(query: &SqlQuery) -> Option<TextHash> {
        let parameter_bytes: usize = query.params.values().map(Value::size).sum();
        let is_small = query.text.len() <= MAX_TEXT_BYTES && parameter_bytes <= MAX_PARAMETER_BYTES;
        (is_small && may_run_inline()).then(|| TextHash(xxh3_64(query.text.as_bytes()) << 2))
    }
}

/// A simulation runs every third small request on another thread, so that it tries both ways.
fn may_run_inline() -> bool {
    !(simulated() && random_u64().is_multiple_of(3))
}

/// The behaviors of recent texts. A wrong one only costs time.
pub(crate) struct Behaviors(Box<[AtomicU64]>);

impl Default for Behaviors {
    fn default() -> Behaviors {
        Behaviors((0..SLOTS).map(|_| AtomicU64::new(0)).collect())
    }
}

impl Behaviors {
    fn slot(&self, TextHash(hash): TextHash) -> &AtomicU64 {
        &self.0[((hash >> 2) % SLOTS) as usize]
    }

    pub(crate) fn get(&self, text: TextHash) -> Option<Behavior> {
        let stored = self.slot(text).load(Relaxed);
        [Behavior::Slow, Behavior::Quick, Behavior::QuickWithRanges]
            .into_iter()
            .find(|own| stored == text.0 | *own as u64)
    }

    pub(crate) fn set(&self, text: TextHash, behavior: Behavior) {
        self.slot(text).store(text.0 | behavior as u64, Relaxed);
    }

    /// Runs `work` on this thread. `None` if it has failed, or has to be run on another thread.
    pub(crate) fn run_inline<T>(
        &self,
        text: TextHash,
        work: impl FnOnce(&Arc<QueryCancellation>) -> Option<T>,
    ) -> Option<T> {
        let cancellation = Arc::new(QueryCancellation::inline(if simulated() { Duration::MAX } else { TIME_LIMIT }));
        let result = try_nonblocking(|| work(&cancellation)).flatten();
        if result.is_none() && cancellation.has_ended() {
            self.set(text, Behavior::Slow);
        }
        result
    }
}
