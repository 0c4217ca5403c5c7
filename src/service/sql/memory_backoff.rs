//! Waits for memory that other requests are using, or for a full-text index.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use ddb_model::{Code, Failure};

/// The pause before statements are tried again whose memory other requests were using.
const MEMORY_PAUSE: Duration = Duration::from_millis(100);

/// Pauses if other requests have the memory and there is time left; returns whether to try again.
pub(crate) async fn wait_for_memory(failure: &Failure, deadline: Instant) -> bool {
    let retries = failure.code == Code::Overloaded && Instant::now() + 2 * MEMORY_PAUSE < deadline;
    if retries {
        sleep(MEMORY_PAUSE).await;
    }
    retries
}

/// The pause between two attempts of a search, and the time that the last one may need to find that it still has no index.
const INDEX_PAUSE: Duration = Duration::from_millis(50);
const LAST_ATTEMPT: Duration = Duration::from_millis(400);

/// Pauses, without a thread, if an index is being built and there is time left; returns whether to try again.
pub(crate) async fn wait_for_index(failure: &Failure, deadline: Instant) -> bool {
    let retries = failure.code == Code::IndexBuilding && Instant::now() + INDEX_PAUSE + LAST_ATTEMPT < deadline;
    if retries {
        sleep(INDEX_PAUSE).await;
    }
    retries
}
