//! Raises data from before the last release to `OLDEST_EDITION`, so that only apply has to know the earlier rules.
//!
//! An elected leader raises the edition by a log entry, so a majority is enough, and a replica that was away replays the
//! old entries under their own rules first. Nothing is marked at startup: a node that finds no majority of its release
//! leaves its directory usable by the old one. Writes, and reads that are not stale, wait for the raise.
//!
//! Edition 2 can have lost writes, and later editions quarantine a minority that differs, which may be the side that has
//! them all. So there the leader first compares all members, and stays at that edition while one is missing or differs.
//!
//! A new cluster begins with edition 1, and takes the same way to the edition of its directories.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout_at};

use crate::group::Group;
use crate::group_state::GroupState;
use ddb_model::{Code, Edition, Failure, OLDEST_EDITION};

/// How long the leader may take to replay its log before it begins again.
const REPLAY_TIMEOUT: Duration = Duration::from_secs(1);
/// The pause after an attempt that has met an obstacle.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

impl GroupState {
    /// Whether this node's store has yet to reach the oldest edition.
    pub(crate) fn needs_raise(&self) -> bool {
        self.is_before_edition(OLDEST_EDITION)
    }

    /// Whether the raise has to wait for a comparison of all members.
    pub(crate) fn needs_comparison(&self) -> bool {
        Edition(self.cluster_view().edition()).may_have_lost_writes()
    }

    /// One attempt to raise the edition, as the leader.
    pub(crate) async fn raise_to_oldest_edition(self: Arc<GroupState>) {
        // The edition is known only once the log is replayed.
        let Ok(index) = self.clone().read_index().await else { return };
        if self.await_applied(index, Instant::now() + REPLAY_TIMEOUT).await.is_err() || !self.needs_raise() {
            return;
        }
        if self.needs_comparison() && !self.are_replicas_equal().await {
            return sleep(RETRY_PAUSE).await;
        }
        let old_edition = self.has_old_data().then(|| self.cluster_view().edition());
        if let Err(why) = self.prepare_for_edition(OLDEST_EDITION) {
            tracing::error!("{why}");
            return sleep(RETRY_PAUSE).await;
        }
        if self.enter_edition().await.is_ok()
            && let Some(old_edition) = old_edition
        {
            debug_assert!(!self.needs_raise());
            tracing::info!("raised the data from edition {old_edition} to {}", self.cluster_view().edition());
        }
    }

    /// As `needs_raise`, but not in the first moments of a new cluster.
    pub(crate) fn has_old_data(&self) -> bool {
        self.needs_raise() && (self.cluster_view().revision() > 0 || self.needs_comparison())
    }

    /// What the raise waits for, if there is a leader.
    pub(crate) fn why_not_raised(&self) -> String {
        let edition = self.cluster_view().edition();
        if self.needs_comparison() {
            format!(
                "the data has edition {edition}, which can lose writes, and is not raised until all members answer with \
                 equal data (if one is lost or differs, use ddb recover)"
            )
        } else {
            format!(
                "the data has edition {edition}, and no leader of this release has raised it to {OLDEST_EDITION} yet"
            )
        }
    }

    /// The refusal of a request that needs the raise. `not_done` ends the sentence.
    pub(crate) fn not_raised(&self, not_done: &str) -> Failure {
        Failure::new(Code::NoLeader, format!("{}; {not_done}", self.why_not_raised()))
            .hint("ddb status says more; reads and backups work with --level stale")
    }
}

impl Group {
    /// Whether this node's data has yet to reach the oldest edition.
    pub fn needs_raise(&self) -> bool {
        self.core.needs_raise()
    }

    /// Waits until it has, as long as for a leader. `not_done` ends the sentence of the error.
    ///
    /// # Errors
    /// `no_leader`.
    pub async fn await_raise(&self, not_done: &str, deadline: Instant) -> Result<(), Failure> {
        if self.needs_raise() { self.await_pending_raise(not_done, deadline).await } else { Ok(()) }
    }

    #[crate::boxed]
    async fn await_pending_raise(&self, not_done: &str, deadline: Instant) -> Result<(), Failure> {
        let mut applied = self.core.applied.clone();
        let raised = applied.wait_for(|_| !self.needs_raise());
        if timeout_at(self.leader_until(deadline), raised).await.is_ok_and(|raised| raised.is_ok()) {
            return Ok(());
        }
        match self.known_leader() {
            Some(_) => Err(self.core.not_raised(not_done)),
            None => Err(self.no_leader(not_done).await),
        }
    }
}
