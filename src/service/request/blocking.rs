//! Reading the store on threads that may block, and the errors of such reads.

use std::sync::OnceLock;

use tokio::sync::Semaphore;
use tokio::time::Instant;

use ddb_model::{Code, Failure};
pub(crate) use ddb_replication::blocking::{read_error, store_failure};

/// The part of a memory limit for each thread: its stack, its heap, and the pages and rows that it reads.
const THREAD_BYTES: usize = 16 << 20;

/// Runs work on a thread that may block. Under a memory limit it waits for its turn, so it must not wait for other such work.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    static THREADS: OnceLock<Semaphore> = OnceLock::new();
    let permit = match ddb_memory::budget() {
        // The semaphore is never closed.
        Some(budget) => {
            THREADS.get_or_init(|| Semaphore::new(budget.limit().div_ceil(THREAD_BYTES))).acquire().await.ok()
        }
        None => None,
    };
    ddb_replication::blocking::blocking(move || {
        let _permit = permit;
        work()
    })
    .await
}

pub(crate) fn check_deadline(deadline: Instant) -> Result<(), Failure> {
    if Instant::now() < deadline { Ok(()) } else { Err(timed_out()) }
}

pub(crate) fn timed_out() -> Failure {
    Failure::new(Code::Timeout, "the search found no answer in time")
        .hint("ask for less, or give it more time with --timeout; a search gets at most 60 s")
}
