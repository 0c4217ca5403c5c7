//! Waits until this node has applied a log index or a revision.

use tokio::time::{Instant, timeout_at};

use super::ReadIndexError;
use crate::databases::DatabaseState;
use crate::group_state::GroupState;
use ddb_model::{Code, Failure};
use ddb_store::View;

impl GroupState {
    pub(crate) async fn await_applied(&self, index: u64, until: Instant) -> Result<(), ReadIndexError> {
        let mut applied = self.applied.clone();
        match timeout_at(until, applied.wait_for(|applied| *applied >= index)).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) => Err(ReadIndexError::shutting_down()),
            Err(_) => Err(ReadIndexError::Late),
        }
    }

    pub(crate) async fn await_revision(
        &self,
        database: &DatabaseState,
        least: u64,
        deadline: Instant,
    ) -> Result<View, Failure> {
        let mut applied = self.applied.clone();
        loop {
            applied.mark_unchanged();
            let view = database.store.view();
            if view.revision() >= least {
                return Ok(view);
            }
            if !matches!(timeout_at(deadline, applied.changed()).await, Ok(Ok(()))) {
                let message = format!("node {} has not reached revision {least} in time", self.id);
                return Err(Failure::new(Code::Timeout, message));
            }
        }
    }
}
