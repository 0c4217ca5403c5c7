//! Reading the store on threads that may block, and the errors of such reads.

use tokio::time::Instant;

use super::slots::Slots;
use ddb_memory::{Priority, reserve};
use ddb_model::{Code, Failure};
pub(crate) use ddb_replication::blocking::{read_error, store_failure};

/// The part of a memory limit for each thread: its stack, its heap, and the pages and rows that it reads.
const THREAD_BYTES: usize = 16 << 20;

/// Runs work on a thread that may block. Under a memory limit it waits for its turn, so it must not wait for other such work.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    static THREADS: Slots = Slots::one_per(THREAD_BYTES);
    let permit = THREADS.acquire().await;
    ddb_replication::blocking::blocking(move || {
        let _permit = permit;
        work()
    })
    .await
}

/// As `blocking`, for work that waits for one of these slots, and then needs `bytes` of memory.
pub(crate) async fn blocking_in<T: Send + 'static>(
    slots: &'static Slots,
    bytes: usize,
    deadline: Instant,
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    let permit = slots.acquire_by(deadline, "requests").await?;
    blocking(move || {
        let _permit = permit;
        let _reservation = reserve(Priority::High, bytes)?;
        work()
    })
    .await
}

/// As `blocking`, for a write that is tried on a view. It takes as much memory as applying it would.
pub(crate) async fn blocking_trial<T: Send + 'static>(
    deadline: Instant,
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    static TRIALS: Slots = Slots::one_per(128 << 20);
    blocking_in(&TRIALS, THREAD_BYTES, deadline, work).await
}

pub(crate) fn check_deadline(deadline: Instant) -> Result<(), Failure> {
    if Instant::now() < deadline { Ok(()) } else { Err(timed_out()) }
}

pub(crate) fn timed_out() -> Failure {
    Failure::new(Code::Timeout, "the search found no answer in time")
        .hint("ask for less, or give it more time with --timeout; a search gets at most 60 s")
}
