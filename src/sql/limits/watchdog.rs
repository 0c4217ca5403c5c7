//! Stops SQLite where its progress handler cannot: while it compiles, between function calls, and in deep recursion.
//!
//! SQLite allocates in all these places, and unwinds cleanly from a failed allocation. So a request's allocations fail
//! once its time is up, the memory pool is empty, or its stack is too deep. SQLite's own limits on depth apply to one
//! expression, and a chain of `WITH` names multiplies them.

use std::cell::{Cell, RefCell};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;

use super::cancellation::QueryCancellation;
use super::memory::{Budget, HeapAllowance, heap_has_room};
use crate::errors::{bad, ended};
use ddb_model::Failure;

/// Allocations fail this deep in the stack.
const MAX_DEPTH_BYTES: usize = 1 << 20;

/// The largest stack. A tree that was built within `MAX_DEPTH_BYTES` is later walked with larger frames, and without
/// allocations.
const MAX_STACK_BYTES: usize = 16 * MAX_DEPTH_BYTES;

/// Up to this depth, the stack does not count against the node's memory.
const SHALLOW_BYTES: usize = 128 << 10;

/// A short text cannot nest deeply, so it needs no stack of its own. The texts of its views count too (`Session::with_stack`).
const MIN_STACK_BYTES: usize = 512 << 10;
const STACK_PER_TEXT_BYTE: usize = 512;

/// The clock is read whenever this much was allocated.
const BYTES_PER_CHECK: usize = 4 << 10;

/// The heap that background work always gets, and the most that it gets if the node has memory to spare.
const MIN_BACKGROUND_BYTES: usize = 8 << 20;
const MAX_BACKGROUND_BYTES: usize = 96 << 20;

thread_local! {
    static WATCH: RefCell<Option<Watch>> = const { RefCell::new(None) };
    static BACKGROUND: RefCell<Option<(HeapAllowance, Budget)>> = const { RefCell::new(None) };
    static IS_SPARED: Cell<bool> = const { Cell::new(false) };
    /// After this many allocations, tests find the pool empty.
    #[cfg(test)]
    pub(super) static ALLOCATIONS_LEFT: Cell<isize> = const { Cell::new(isize::MAX) };
}

/// The request that this thread works for.
struct Watch {
    cancellation: Arc<QueryCancellation>,
    budget: Budget,
    allowance: HeapAllowance,
    stack_start: usize,
    unchecked_bytes: usize,
    /// Why allocations fail from now on.
    failure: Option<Failure>,
}

fn stack_position() -> usize {
    let marker = 0_u8;
    std::ptr::from_ref(std::hint::black_box(&marker)).addr()
}

/// Whether SQLite may allocate this much on this thread, for a block of `block_bytes`.
pub(super) fn may_allocate(bytes: usize, block_bytes: usize) -> bool {
    let allows = |watch: &RefCell<Option<Watch>>| {
        watch
            .borrow_mut()
            .as_mut()
            .map_or_else(|| background_has_room(block_bytes), |watch| watch.allows(bytes, block_bytes))
    };
    IS_SPARED.take() || WATCH.try_with(allows).unwrap_or(true)
}

/// Whether a loop in SQLite that allocates nothing may go on. Every eighth call reads the clock.
pub(crate) fn may_continue() -> bool {
    may_allocate(BYTES_PER_CHECK / 8, 0)
}

/// Whether a panic in this source file only reports a refused allocation, which `supervise` turns into an error.
pub fn is_expected_panic(file: &str) -> bool {
    let has_refused = |watch: &RefCell<Option<Watch>>| {
        watch.try_borrow().is_ok_and(|watch| watch.as_ref().is_some_and(|watch| watch.failure.is_some()))
    };
    file.contains("rusqlite") && WATCH.try_with(has_refused).unwrap_or(false)
}

/// Lets the next allocation of this thread succeed. rusqlite aborts the process if it cannot copy the description of a
/// plan, or the message of a virtual table's error, into SQLite's heap.
pub(crate) fn spare_next_allocation() {
    IS_SPARED.set(true);
}

/// Runs bounded work that belongs to no request, and so must not fail with the current one.
pub(crate) fn unsupervised<T>(work: impl FnOnce() -> T) -> T {
    let (outer, result) = (WATCH.take(), work());
    WATCH.set(outer);
    result
}

/// As `unsupervised`, for work whose memory depends on the data. It gets `SQLITE_NOMEM` if it needs too much.
pub(crate) fn with_background_limit<T>(work: impl FnOnce() -> T) -> T {
    let outer = BACKGROUND.replace(Some((HeapAllowance::new(), Budget::default())));
    let result = catch_unwind(AssertUnwindSafe(|| unsupervised(work)));
    BACKGROUND.set(outer);
    result.unwrap_or_else(|panic| resume_unwind(panic))
}

fn background_has_room(bytes: usize) -> bool {
    let has_room = |(allowance, budget): &mut (HeapAllowance, Budget)| {
        let needed = allowance.used() + bytes;
        needed <= MIN_BACKGROUND_BYTES
            || needed <= MAX_BACKGROUND_BYTES && heap_has_room(bytes) && allowance.cover(bytes, budget).is_ok()
    };
    BACKGROUND.try_with(|background| background.borrow_mut().as_mut().is_none_or(has_room)).unwrap_or(true)
}

impl Watch {
    fn allows(&mut self, bytes: usize, block_bytes: usize) -> bool {
        if self.failure.is_some() {
            return false;
        }
        #[cfg(test)]
        let bytes = if ALLOCATIONS_LEFT.replace(ALLOCATIONS_LEFT.get() - 1) > 0 { bytes } else { 1 << 30 };
        self.unchecked_bytes += bytes;
        let depth = self.stack_start.abs_diff(stack_position());
        let stack_bytes = depth.saturating_sub(SHALLOW_BYTES) * (MAX_STACK_BYTES / MAX_DEPTH_BYTES);
        if !heap_has_room(bytes) {
            self.failure = Some(self.budget.pool_exhausted());
        } else if depth > MAX_DEPTH_BYTES {
            self.failure = Some(bad("it is nested too deeply").hint("split it into several statements"));
        } else if let Err(failure) = self.allowance.cover(block_bytes + stack_bytes, &self.budget) {
            self.failure = Some(failure);
        } else if !self.cancellation.allows_block(block_bytes) || self.unchecked_bytes >= BYTES_PER_CHECK {
            self.unchecked_bytes = 0;
            self.failure = self.cancellation.ended().map(|_| ended(&self.cancellation));
        }
        self.failure.is_none()
    }
}

/// Runs `work`, which handles statements of up to `text_bytes` each, on a stack that is large enough for them.
///
/// # Errors
/// Why an allocation was refused, whatever `work` made of that; else the error of `work`.
pub(crate) fn supervise<T, E: From<Failure>>(
    text_bytes: usize,
    cancellation: &Arc<QueryCancellation>,
    budget: &Budget,
    work: impl FnOnce() -> Result<T, E>,
) -> Result<T, E> {
    let stack = text_bytes.saturating_mul(STACK_PER_TEXT_BYTE).saturating_add(MIN_STACK_BYTES).min(MAX_STACK_BYTES);
    stacker::maybe_grow(stack, stack, || {
        let (cancellation, budget, stack_start) = (cancellation.clone(), budget.clone(), stack_position());
        let allowance = HeapAllowance::new();
        let outer = WATCH.replace(Some(Watch {
            cancellation,
            budget,
            allowance,
            stack_start,
            unchecked_bytes: 0,
            failure: None,
        }));
        // rusqlite panics if SQLite has no memory to hand over a value.
        let result = catch_unwind(AssertUnwindSafe(work));
        if let Some(free_idle_heap) = super::memory::take_shortage() {
            unsupervised(free_idle_heap);
        }

        match WATCH.replace(outer).and_then(|watch| watch.failure) {
            Some(failure) => Err(failure.into()),
            None => result.unwrap_or_else(|panic| resume_unwind(panic)),
        }
    })
}
