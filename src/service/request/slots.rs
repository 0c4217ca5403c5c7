//! Limits how much work of one kind runs at a time under a memory limit.

use std::sync::OnceLock;

use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, timeout_at};

use ddb_model::{Code, Failure};

/// A semaphore with one permit for each share of the node's memory limit.
pub(crate) struct Slots {
    share_bytes: usize,
    semaphore: OnceLock<Semaphore>,
}

impl Slots {
    pub(crate) const fn one_per(share_bytes: usize) -> Slots {
        Slots { share_bytes, semaphore: OnceLock::new() }
    }

    /// Waits for a free slot. Without a limit, none is needed.
    pub(crate) async fn acquire(&self) -> Option<SemaphorePermit<'_>> {
        let slots = ddb_memory::budget()?.limit().div_ceil(self.share_bytes);
        // The semaphore is never closed.
        self.semaphore.get_or_init(|| Semaphore::new(slots)).acquire().await.ok()
    }

    /// As `acquire`, for slots that are held for long. `holders` names those who have them.
    pub(crate) async fn acquire_by(
        &self,
        deadline: Instant,
        holders: &str,
    ) -> Result<Option<SemaphorePermit<'_>>, Failure> {
        let busy = |_| Failure::new(Code::Overloaded, format!("other {holders} are using the memory of this node"));
        timeout_at(deadline, self.acquire()).await.map_err(busy)
    }
}
