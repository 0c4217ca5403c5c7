//! Puts the rows of a large transaction into the log in pieces, ahead of its script.

use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use tokio::time::Instant;

use crate::session::Session;
use crate::sql::wait_for_memory;
use ddb_model::{Actor, Failure, RestoreStep, StagedSteps, Write, WriteOutcome};
use ddb_replication::{Group, enter_large_stage};
use ddb_store::PieceWriter;

/// How long a piece waits for a leader. The leader removes pieces after twice that time without another one.
pub(crate) const PIECE_TIMEOUT: Duration = Duration::from_secs(10);
const PIECES_IN_FLIGHT: usize = 2;

/// Staged pieces, which are removed when this is dropped. A script that comes later has a conflict.
pub(crate) struct Staging {
    group: Group,
    transaction: u64,
}

impl Drop for Staging {
    fn drop(&mut self) {
        let (group, restore) = (self.group.clone(), StagedSteps::restore(self.transaction));
        // If this fails, `abandoned_restores` removes them.
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            let write = Write::Restore(RestoreStep::Abandon { restore });
            runtime.spawn(
                async move { group.propose(&Actor::Trusted, write, None, Instant::now() + PIECE_TIMEOUT).await },
            );
        }
    }
}

impl Session {
    /// Puts pieces into the log.
    pub(crate) async fn stage(&self, pieces: PieceWriter, deadline: Instant) -> Result<Staging, Failure> {
        let staging = Staging { group: self.group().clone(), transaction: pieces.transaction() };
        let send = |write: Write| async move {
            // By then the first piece is stored.
            if matches!(write, Write::StagePiece { number, .. } if number as usize == PIECES_IN_FLIGHT) {
                enter_large_stage("staging").await;
            }
            let until = deadline.min(Instant::now() + PIECE_TIMEOUT);
            loop {
                match self.group().propose_borrowed(&Actor::Trusted, &write, None, deadline).await {
                    Err(failure)
                        if self.wait_for_leader(&failure, until).await || wait_for_memory(&failure, until).await => {}
                    Err(failure) if failure.fate == WriteOutcome::Unknown => {
                        return Err(Failure::new(
                            failure.code,
                            "the transaction was not replicated in time; nothing was written",
                        ));
                    }
                    answer => return answer.map(drop).map_err(|failure| Failure { settled: false, ..failure }),
                }
            }
        };
        stream::iter(pieces.into_writes()).map(send).buffered(PIECES_IN_FLIGHT).try_collect::<()>().await?;

        Ok(staging)
    }
}
