//! Admits readers of the history to the node's memory budget.

use tokio::time::Instant;

use crate::request::{Slots, blocking_in};
use ddb_memory::{Priority, admit, budget, reserve};
use ddb_model::{Code, Failure};
use ddb_store::PlanMemory;

/// The memory that any reader may need: a part of a large record, its page of the file, and the rows decoded from it.
const READER_BYTES: usize = 16 << 20;

/// The allocator keeps some of what a reader has freed, so their number is limited too. An undo also builds writes.
static READERS: Slots = Slots::one_per(64 << 20);
static UNDOS: Slots = Slots::one_per(128 << 20);

/// Admits an undo, until the result is dropped. Its plan needs `plan_memory` in addition.
pub(crate) async fn admit_undo(deadline: Instant) -> Result<impl Send + Sync, Failure> {
    let slot = UNDOS.acquire_by(deadline, "undos").await?;
    Ok((slot, reserve(Priority::High, READER_BYTES)?))
}

/// Reads the history on a thread that may block. What `work` keeps beyond a record needs an admission of its own.
pub(super) async fn read_history<T: Send + 'static>(
    deadline: Instant,
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    blocking_in(&READERS, READER_BYTES, deadline, work).await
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
