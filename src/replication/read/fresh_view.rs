//! Takes a view of the tables that is as fresh as a read requires.

use tokio::time::Instant;

use super::barrier::{Barrier, ReadIndexError};
use crate::group::{Group, LEADER_CHECK_INTERVAL, ReadWant};
use ddb_model::{Code, Failure, Level, Requester};
use ddb_mutants::{Mutant, on};
use ddb_store::View;

impl Group {
    /// A consistent view of the tables, as fresh as `want` requires and limited to what `by` may see.
    ///
    /// # Errors
    /// `no_leader` or `timeout` if that freshness cannot be confirmed in time; `unauthenticated`.
    pub async fn read(&self, by: &Requester, want: ReadWant, deadline: Instant) -> Result<View, Failure> {
        self.read_behind(&self.barrier, by, want, deadline).await
    }

    /// As `read`, with the log index that `barrier` finds.
    pub(super) async fn read_behind(
        &self,
        barrier: &Barrier,
        by: &Requester,
        want: ReadWant,
        deadline: Instant,
    ) -> Result<View, Failure> {
        self.core.check_split(false)?;
        if want.level != Level::Stale && !on(Mutant::LocalRead) {
            self.core.check_fence("nothing was read")?;
            let until = self.leader_until(deadline);
            match self.read_barrier(barrier, until, deadline).await {
                Ok(()) => {}
                Err(ReadIndexError::Failed(failure)) => return Err(failure),
                Err(ReadIndexError::Late) => return Err(self.not_in_time(until == deadline).await),
            }
            self.await_raise("nothing was read", deadline).await?;
            self.core.check_readable().await?;
        } else if !self.core.has_data() {
            // Boxed, here and below, because few reads need it, and it would make the futures of all reads larger.
            Box::pin(self.core.await_applied(1, self.leader_until(deadline))).await.map_err(|_| self.core.no_data())?;
        }
        let view = self.local();
        let view = match want.min_revision {
            Some(least) if view.revision() < least => {
                Box::pin(self.core.await_revision(&self.database, least, deadline)).await?
            }
            _ => view,
        };
        self.database.check_open(&self.core.stores)?;
        view.seen_by(by)
    }

    /// Why nothing was read; `own` says that the request's own timeout was the limit.
    #[crate::boxed]
    async fn not_in_time(&self, own: bool) -> Failure {
        if own && self.core.health.borrow().fresh && !self.core.has_no_room() {
            let message = format!("node {} could not prove in time that it is up to date", self.core.id);
            return Failure::new(Code::Timeout, message);
        }
        if self.core.has_no_room() {
            let message = format!("the disk of node {} is full and it is behind; nothing was read", self.core.id);
            let hint = "ask another node, or read with level=stale; free some space on its disk";
            return Failure::new(Code::DiskFull, message).hint(hint);
        }
        self.no_leader("nothing was read").await
    }

    /// Waits for everything that was committed when this began. Only a large transaction extends `until`.
    async fn read_barrier(&self, barrier: &Barrier, until: Instant, deadline: Instant) -> Result<(), ReadIndexError> {
        let index = loop {
            match barrier.index(until).await {
                Err(ReadIndexError::Failed(failure)) if failure.code == Code::NoLeader => {
                    if Instant::now() >= until {
                        return Err(ReadIndexError::Late);
                    }
                    Box::pin(self.leadership_moved(until.min(Instant::now() + LEADER_CHECK_INTERVAL))).await;
                }
                outcome => break outcome?,
            }
        };
        if *self.core.applied.borrow() >= index {
            return Ok(());
        }
        Box::pin(self.await_read_index(index, until, deadline)).await
    }
}
