//! Writes an undo that reverts single columns beside other writers. Each batch reads its rows again just before it is
//! proposed. If one of them changes meanwhile, only that batch is repeated, at last while other writes wait.

use std::collections::BTreeSet;

use super::large_revert::{Revert, next_revert};
use super::undo::{Stop, UndoTask};
use crate::request::{blocking, store_failure};
use crate::transactions::{OPTIMISTIC_RUNS, retries_exhausted};
use ddb_model::{Code, Effect, Failure};
use ddb_replication::HoldScope;
use ddb_store::Reverts;

/// After so many conflicts of one batch, the cause is no race, and the undo plans again.
const MAX_CONFLICTS: u32 = OPTIMISTIC_RUNS + 2;

/// The result of an attempt at a batch.
enum Attempt {
    Written,
    Conflict(Failure),
    /// The batch is too large to be tried beside other writers.
    NeedsHold,
    /// No rows are left.
    Finished,
}

impl UndoTask {
    /// Writes the rest of `total` rows in these tables. Returns how many it left out for conflicts that arose meanwhile.
    #[crate::boxed]
    pub(super) async fn merge_batches(
        &mut self,
        mut reverts: Reverts,
        tables: BTreeSet<String>,
        total: u64,
    ) -> Result<u64, Stop> {
        let group = self.writer.session.group().clone();
        let mut conflicts = 0;
        loop {
            let deadline = self.writer.deadline();
            let is_held = conflicts >= OPTIMISTIC_RUNS;
            let work = self.try_batch(reverts, total, is_held);
            let (attempt, mut rest) = if is_held {
                let scope = HoldScope::Tables(tables.clone());
                group.holding_writes(scope, deadline, work).await.ok_or_else(retries_exhausted)??
            } else {
                work.await?
            };
            conflicts = match attempt {
                Attempt::Finished => return Ok(rest.late_conflicts()),
                Attempt::Written => 0,
                Attempt::NeedsHold => OPTIMISTIC_RUNS,
                Attempt::Conflict(_) if conflicts + 1 < MAX_CONFLICTS => conflicts + 1,
                Attempt::Conflict(failure) => return Err(Stop::Outdated(failure)),
            };
            reverts = match conflicts {
                0 => rest,
                _ => blocking(move || rest.rewind().map(|()| rest).map_err(store_failure)).await?,
            };
        }
    }

    #[crate::boxed]
    async fn try_batch(&mut self, mut reverts: Reverts, total: u64, is_held: bool) -> Result<(Attempt, Reverts), Stop> {
        reverts.refresh_from(self.writer.session.read_latest(self.writer.deadline()).await?);
        let (next, reverts) = next_revert(&self.writer.session, reverts).await?;
        let total = total - reverts.late_conflicts();
        let (revert, rows) = match next {
            None => return Ok((Attempt::Finished, reverts)),
            Some((Revert::Large(_), _)) if !is_held => return Ok((Attempt::NeedsHold, reverts)),
            // Unlike other refusals, the conflict of a script is not stored under its idempotency key.
            Some((Revert::Small(write), rows)) => {
                (Revert::Small(self.script(vec![write], Effect::Changed { rows, through: None, last: true })), rows)
            }
            Some(large) => large,
        };
        match self.write_revert(revert, rows, total).await {
            Ok(()) => Ok((Attempt::Written, reverts)),
            Err(Stop::Outdated(failure)) if failure.code == Code::Conflict => Ok((Attempt::Conflict(failure), reverts)),
            Err(stop) => Err(stop),
        }
    }
}
