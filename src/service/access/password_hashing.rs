//! Runs password hashes, each on its own thread and once the node has the memory for it.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::request::blocking;
use ddb_memory::{Priority, reserve};
use ddb_model::Failure;
use ddb_secrets::HASH_MEMORY_BYTES;

const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// # Errors
/// `overloaded` if there is no memory until the deadline.
pub(crate) async fn run_hash<T: Send + 'static>(
    deadline: Instant,
    hash: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Failure> {
    let memory = loop {
        match reserve(Priority::High, HASH_MEMORY_BYTES) {
            Err(_) if Instant::now() + RETRY_PAUSE < deadline => sleep(RETRY_PAUSE).await,
            memory => break memory?,
        }
    };
    blocking(move || {
        // The thread goes on if the client leaves.
        let _memory = memory;
        Ok(hash())
    })
    .await
}
