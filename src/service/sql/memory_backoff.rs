//! Waits for memory that other requests are using.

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
