//! Memory accounting. All SQL of a process shares one pool: SQLite's heap, and a budget per request for what ddb holds
//! itself, such as tokens, values, changed rows and answers. Under a cgroup's limit, the node's budget must admit it too.

use std::cell::Cell;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicIsize, AtomicUsize};
use std::sync::{Arc, OnceLock};

use ddb_memory::Priority;
use ddb_model::{Code, Failure};

/// The most memory for all SQL of this process.
const POOL_BYTES: usize = 256 << 20;

/// The most of it for SQLite's heap.
pub(super) const HEAP_BYTES: usize = 192 << 20;

/// The most of it for the budget of one request.
const REQUEST_BYTES: usize = 128 << 20;

/// A request may use this much even if the pool is empty, so that large requests do not fail small ones.
const GUARANTEED_BYTES: usize = 256 << 10;

/// If other requests hold this much, a request that found the pool empty may succeed later.
const CONTENDED_BYTES: usize = 16 << 20;

/// The node's budget is asked for at least this much at a time.
const STEP_BYTES: usize = 256 << 10;

/// From this size on an allocation needs a margin, with up to this much for a copy of it.
const LARGE_BLOCK_BYTES: usize = 1 << 20;
const MAX_COPY_BYTES: usize = 16 << 20;

/// The heap that a request may use without asking the node's budget.
const GUARANTEED_HEAP_BYTES: usize = 512 << 10;

thread_local! {
    /// What this thread has added to SQLite's heap.
    static THREAD_HEAP: Cell<isize> = const { Cell::new(0) };
}

static HEAP: AtomicIsize = AtomicIsize::new(0);
static RESERVED: AtomicUsize = AtomicUsize::new(0);

/// The part of the heap that idle connections have, and whether they should give it up.
static IDLE_HEAP: AtomicUsize = AtomicUsize::new(0);
static FREE_IDLE_HEAP: OnceLock<fn()> = OnceLock::new();
static IS_SHORT: AtomicBool = AtomicBool::new(false);

/// Records how much of the heap idle connections have, and how to `free` that.
pub(crate) fn set_idle_heap(bytes: usize, free: fn()) {
    IDLE_HEAP.store(bytes, Relaxed);
    FREE_IDLE_HEAP.get_or_init(|| free);
}

/// If memory has been short since the last call, the function that frees the idle heap.
pub(super) fn take_shortage() -> Option<fn()> {
    let is_short = IS_SHORT.load(Relaxed) && IS_SHORT.swap(false, Relaxed);
    if is_short { FREE_IDLE_HEAP.get().copied() } else { None }
}

/// Records that SQLite's heap has grown or shrunk.
pub(super) fn resize_heap(bytes: isize) {
    HEAP.fetch_add(bytes, Relaxed);
    THREAD_HEAP.set(THREAD_HEAP.get().wrapping_add(bytes));
}

fn heap() -> usize {
    usize::try_from(HEAP.load(Relaxed)).unwrap_or(0).saturating_sub(IDLE_HEAP.load(Relaxed))
}

/// About the heap of the request on this thread; pooled connections move between threads.
fn thread_heap() -> usize {
    usize::try_from(THREAD_HEAP.get()).unwrap_or(0).min(heap())
}

/// Whether SQLite's heap may grow by this much.
pub(super) fn heap_has_room(bytes: usize) -> bool {
    let heap = heap() + bytes;
    if heap + IDLE_HEAP.load(Relaxed) + RESERVED.load(Relaxed) > HEAP_BYTES {
        IS_SHORT.store(true, Relaxed);
    }

    heap <= HEAP_BYTES && heap + RESERVED.load(Relaxed) <= POOL_BYTES
}

/// The heap and stack that the node's budget has admitted for a request on this thread.
pub(super) struct HeapAllowance {
    start: isize,
    bytes: usize,
}

impl HeapAllowance {
    pub(super) fn new() -> HeapAllowance {
        HeapAllowance { start: THREAD_HEAP.get(), bytes: GUARANTEED_HEAP_BYTES }
    }

    pub(super) fn used(&self) -> usize {
        usize::try_from(THREAD_HEAP.get().wrapping_sub(self.start)).unwrap_or(0)
    }

    /// Extends it, if necessary, to `more` than the request's present heap.
    pub(super) fn cover(&mut self, more: usize, budget: &Budget) -> Result<(), Failure> {
        let used = self.used();
        let wanted = (used + more + STEP_BYTES).max(GUARANTEED_HEAP_BYTES);
        if used + more > self.bytes {
            budget.ask_node(more + STEP_BYTES, used)?;
            self.bytes = wanted;
        }
        // Others may take what was freed.
        self.bytes = self.bytes.min(wanted);
        Ok(())
    }
}

/// The bytes that one request holds. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Budget(Arc<Account>);

#[derive(Debug, Default)]
struct Account {
    used: AtomicUsize,
    /// That of a large transaction, which takes nothing from the pool.
    limit: std::sync::OnceLock<usize>,
}

/// The error of a large transaction with this limit.
pub fn transaction_too_large(limit: usize) -> Failure {
    let message = format!("the transaction needs more than {} MiB of memory; nothing was written", limit >> 20);
    Failure::new(Code::TooLarge, message).hint(
        "raise transaction_mb on all nodes, or work in batches, child tables first: by ranges of ids, \
         or with ddb delete --where or ddb update --where",
    )
}

impl Budget {
    /// Makes it that of a large transaction.
    pub(crate) fn set_limit(&self, bytes: usize) {
        if self.0.limit.set(bytes).is_ok() {
            RESERVED.fetch_sub(self.used(), Relaxed);
        }
    }

    pub(crate) fn limit(&self) -> Option<usize> {
        self.0.limit.get().copied()
    }

    pub(crate) fn used(&self) -> usize {
        self.0.used.load(Relaxed)
    }

    /// A reservation of nothing, which can grow.
    pub(crate) fn empty(&self) -> Reservation {
        Reservation { budget: self.clone(), bytes: 0 }
    }

    /// Reserves memory, as `Reservation::grow` does.
    pub(crate) fn reserve(&self, bytes: usize) -> Result<Reservation, Failure> {
        let mut reservation = self.empty();
        reservation.grow(bytes).map(|()| reservation)
    }

    /// Counts the bytes of `other` against this budget as well while `work` runs.
    pub(crate) fn including<T>(&self, other: &Budget, work: impl FnOnce() -> T) -> T {
        let bytes = other.0.used.load(Relaxed);
        self.0.used.fetch_add(bytes, Relaxed);
        let result = work();
        self.0.used.fetch_sub(bytes, Relaxed);
        result
    }

    /// Asks the node's budget for `bytes`, for a request that has `own_heap` of SQLite's heap.
    fn ask_node(&self, bytes: usize, own_heap: usize) -> Result<(), Failure> {
        let Some(node) = ddb_memory::budget() else { return Ok(()) };
        let (own, ceiling) = (self.0.used.load(Relaxed), node.ceiling(Priority::Low));
        // Others may not have allocated yet what they have reserved.
        let (others, needed) = (RESERVED.load(Relaxed).saturating_sub(own), own + own_heap + bytes);
        let others_heap = heap().saturating_sub(own_heap);
        // A large block is not measured until it is filled, which others may be doing now; and a buffer is copied as it grows.
        let margin = if bytes < LARGE_BLOCK_BYTES { others } else { others + others_heap + bytes.min(MAX_COPY_BYTES) };
        if needed <= ceiling && node.admits(Priority::Low, bytes, margin) {
            return Ok(());
        }
        IS_SHORT.store(true, Relaxed);
        let is_contended = others + others_heap >= CONTENDED_BYTES;
        if needed <= if is_contended { ceiling } else { ceiling / 2 } {
            return Err(node.refusal());
        }
        let limit = node.limit() >> 20;
        let message = format!("the request needs more memory than is free under this node's limit of {limit} MiB");
        Err(Failure::new(Code::TooLarge, message)
            .hint("handle fewer rows and columns at once, or give the node more memory"))
    }

    /// The error of this request when the pool is empty.
    pub(crate) fn pool_exhausted(&self) -> Failure {
        if RESERVED.load(Relaxed).saturating_sub(self.0.used.load(Relaxed)) >= CONTENDED_BYTES {
            let message = "other requests are using this node's memory for SQL";
            return Failure::new(Code::Overloaded, message).hint("try again, or ask another node");
        }
        let most = POOL_BYTES >> 20;
        let message = format!("the query needs more memory than the {most} MiB that all queries of a node share");
        Failure::new(Code::TooLarge, message).hint("sort, group or join fewer rows and columns")
    }
}

/// Memory that counts against a request and the node until this is dropped.
#[derive(Debug)]
pub struct Reservation {
    budget: Budget,
    bytes: usize,
}

impl Reservation {
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Reserves more.
    ///
    /// # Errors
    /// `too_large` if the request needs too much; `overloaded` if other requests have the memory.
    pub(crate) fn grow(&mut self, bytes: usize) -> Result<(), Failure> {
        let own = self.budget.0.used.load(Relaxed).saturating_add(bytes);
        let limit = self.budget.limit();
        if let Some(limit) = limit.filter(|limit| own > *limit) {
            return Err(transaction_too_large(limit));
        } else if limit.is_none() && own > REQUEST_BYTES {
            let message = format!("the request needs more than {} MiB of memory", REQUEST_BYTES >> 20);
            let hint = "send fewer statements or values at once; for many rows: ddb import, or ddb update --where";
            return Err(Failure::new(Code::TooLarge, message).hint(hint));
        }
        if limit.is_none() && own > GUARANTEED_BYTES && heap() + RESERVED.load(Relaxed) + bytes > POOL_BYTES {
            return Err(self.budget.pool_exhausted());
        }
        if own > GUARANTEED_BYTES && own / STEP_BYTES > (own - bytes) / STEP_BYTES {
            self.budget.ask_node(bytes.max(STEP_BYTES), thread_heap())?;
        }
        self.budget.0.used.fetch_add(bytes, Relaxed);
        RESERVED.fetch_add(if limit.is_none() { bytes } else { 0 }, Relaxed);
        self.bytes += bytes;
        Ok(())
    }

    /// Grows to this size, if it is smaller.
    pub fn grow_to(&mut self, bytes: usize) -> Result<(), Failure> {
        if bytes > self.bytes { self.grow(bytes - self.bytes) } else { Ok(()) }
    }

    /// Under a cgroup's limit, gives up a large reservation, so that the node's budget is asked for it again.
    pub(crate) fn require_readmission(&mut self) {
        if self.bytes >= LARGE_BLOCK_BYTES && ddb_memory::budget().is_some() {
            self.shrink_to(0);
        }
    }

    /// Takes over another reservation of the same request.
    pub(crate) fn merge(&mut self, mut other: Reservation) {
        self.bytes += std::mem::take(&mut other.bytes);
    }

    /// Shrinks to this size, if it is larger.
    pub fn shrink_to(&mut self, bytes: usize) {
        if bytes < self.bytes {
            self.budget.0.used.fetch_sub(self.bytes - bytes, Relaxed);
            RESERVED.fetch_sub(if self.budget.limit().is_none() { self.bytes - bytes } else { 0 }, Relaxed);
            self.bytes = bytes;
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.shrink_to(0);
    }
}
