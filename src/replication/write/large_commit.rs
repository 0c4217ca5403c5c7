//! The commit of a large transaction, which takes seconds to apply. Requests wait for it, and the node stays healthy.

use std::io;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::Group;
use crate::group::LEADER_WAIT;
use crate::log::io_error;
use crate::read::ReadIndexError;
use ddb_disk::fail_point;
use ddb_model::{Code, Failure, IdempotencyKey, ScriptStep, Write};
use ddb_store::View;
use ddb_world::spawn_blocking;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Whether a write is the last entry of a large transaction.
pub(crate) fn is_large_commit(write: &Write) -> bool {
    write.script().is_some_and(|script| {
        let has_pieces = || script.steps.iter().any(|step| matches!(step, Write::Step(ScriptStep::Staged(_))));
        script.header().is_some_and(|header| header.action_bytes.is_some() || has_pieces())
    })
}

/// Whether the commits with these keys all have their answers. A node proposes its commit again if the leader fails, and
/// that must not make requests wait for a checkpoint of the first one.
pub(crate) async fn are_retries(view: View, keys: Vec<Option<IdempotencyKey>>) -> io::Result<bool> {
    let Some(keys) = keys.into_iter().collect::<Option<Vec<_>>>() else { return Ok(false) };
    let (names, digests): (Vec<_>, Vec<_>) = keys.into_iter().map(|key| (key.key, Some(key.digest))).unzip();
    let stored = spawn_blocking(move || view.stored_digests(names)).await.map_err(io_error)?;
    Ok(stored.map_err(io_error)? == digests)
}

/// Logs the stage that a large transaction has reached. `FAILPOINTS=large-applying=20*return` holds it there for two seconds.
pub async fn enter_large_stage(stage: &str) {
    tracing::info!("large transaction: {stage}");
    while fail_point(&format!("large-{stage}")).is_err() {
        sleep(POLL_INTERVAL).await;
    }
}

impl Group {
    /// Whether this node is applying the commit of a large transaction.
    pub fn is_applying_large(&self) -> bool {
        self.core.stores.is_applying_large()
    }

    /// Waits until the previous large transaction has left this node's memory, or until the deadline.
    pub async fn await_large_checkpoint(&self, deadline: Instant) {
        while self.core.stores.has_large_backlog() && !self.core.has_no_room() && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Whether a large transaction explains why this node is behind its leader.
    pub(crate) fn is_busy_with_large(&self) -> bool {
        self.known_leader().is_some() && (self.is_applying_large() || self.core.stores.has_pieces())
    }

    /// As `await_applied`, but behind a large transaction a read may wait until its own `deadline`.
    pub(crate) async fn await_read_index(
        &self,
        index: u64,
        mut until: Instant,
        deadline: Instant,
    ) -> Result<(), ReadIndexError> {
        let mut was_busy = self.is_applying_large();
        loop {
            match self.core.await_applied(index, until).await {
                Err(ReadIndexError::Late) => {}
                result => return result,
            }
            // The writes that have queued behind it get one more round.
            let is_busy = self.is_busy_with_large();
            if !is_busy && !was_busy {
                return Err(ReadIndexError::Late);
            } else if until >= deadline {
                let message = format!("node {} is applying a large transaction; nothing was read", self.id());
                let hint = "try again, or give it more time: --timeout 30s";
                return Err(ReadIndexError::Failed(Failure::new(Code::Timeout, message).hint(hint)));
            }
            (was_busy, until) = (is_busy, deadline.min(Instant::now() + LEADER_WAIT));
        }
    }
}
