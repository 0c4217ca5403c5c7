//! Admits readers of the history to the node's memory budget.

use tokio::time::{Instant, timeout_at};

use crate::request::{Slots, blocking};
use crate::session::Session;
use ddb_memory::{Priority, admit, budget, reserve};
use ddb_model::{Code, Failure};
use ddb_store::PlanMemory;

/// The memory that any reader may need: a part of a large record, its page of the file, and the rows decoded from it.
const READER_BYTES: usize = 16 << 20;

/// An undo also builds writes, so fewer of them run at once than readers.
static UNDOS: Slots = Slots::one_per(128 << 20);

/// Admits an undo, until the result is dropped. Its plan needs `plan_memory` in addition.
pub(crate) async fn admit_undo(deadline: Instant) -> Result<impl Send + Sync, Failure> {
    let slot = UNDOS.acquire_by(deadline, "undos").await?;
    Ok((slot, reserve(Priority::High, READER_BYTES)?))
}

impl Session {
    /// Reads the history on a thread that may block. What `work` keeps beyond a record needs an admission of its own.
    pub(super) async fn read_history<T: Send + 'static>(
        &self,
        deadline: Instant,
        work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let busy = |_| Failure::new(Code::Overloaded, "other requests are still reading the history on this node");
        let permit =
            timeout_at(deadline, self.service.node.history_readers.clone().acquire_owned()).await.map_err(busy)?;
        blocking(move || {
            let _permit = permit;
            let _reservation = reserve(Priority::High, READER_BYTES)?;
            work()
        })
        .await
    }
}

/// The memory for the plan of an undo. The client is only told to retry if an idle node might have room.
pub(crate) fn plan_memory() -> PlanMemory<'static> {
    PlanMemory::new(&|held, more| {
        admit(Priority::Low, more).map_err(|overloaded| match budget() {
            Some(budget) if held + more > budget.limit() / 3 => {
                let message = format!(
                    "planning this undo needs more memory than is free of this node's {} MiB; nothing was written",
                    budget.limit() >> 20
                );
                Failure::new(Code::TooLarge, message)
                    .hint("undo it in parts, the newest first (ddb undo FROM..TO), or ask a node with more memory")
            }
            _ => overloaded,
        })
    })
}
