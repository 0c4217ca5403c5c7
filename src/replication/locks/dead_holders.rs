//! Frees the holds and locks of a node whose process has ended, without waiting for their leases.
//!
//! Its last commits may still be on their way through the log. A transaction that took the lock before they are applied would
//! read without them, and be lost at its commit. So each gate first commits an empty write, which follows them.

use futures::future::join_all;
use tokio::time::Instant;

use super::write_gate::{LOCK_LEASE, WRITER, Writer};
use crate::group::Group;
use ddb_model::{Actor, Code, Script};
use ddb_mutants::{Mutant, on};

impl Group {
    /// Whether a node has a hold or a lock here, in any database.
    pub(crate) fn has_holds_of(&self, node: u64) -> bool {
        self.databases.in_use().iter().any(|database| !database.write_gate.tokens_of(node).is_empty())
    }

    /// Frees what a dead node holds here, in all databases.
    pub(crate) async fn free_holds_of(&self, node: u64) {
        let groups = self.databases.in_use().into_iter().map(|database| Group { database, ..self.clone() });
        join_all(groups.map(|group| group.free_own_holds_of(node))).await;
    }

    async fn free_own_holds_of(self, node: u64) {
        let gate = &self.database.write_gate;
        // The node may start again meanwhile, and ask for others.
        let tokens = gate.tokens_of(node);
        if tokens.is_empty() || on(Mutant::DeadNodeKeepsLock) {
            return;
        }
        // Without that write, the leases end in their own time.
        if self.is_large_permit() || on(Mutant::LockFreedBeforeCommits) || self.flush_commits().await {
            tokens.into_iter().for_each(|token| _ = gate.release(token));
        }
    }

    /// Waits until the commits that have reached the leader are applied. False if that takes as long as a lease.
    async fn flush_commits(&self) -> bool {
        let deadline = Instant::now() + LOCK_LEASE;
        let write = Script::empty().into_write(Vec::new());
        loop {
            let known = self.known_leader();
            let proposal = self.propose_borrowed(&Actor::Trusted, &write, None, deadline);
            match WRITER.scope(Writer::Holder, proposal).await {
                Ok(_) => return true,
                // The dead node may have been the leader.
                Err(failure) if failure.code == Code::NoLeader => {
                    if tokio::time::timeout_at(deadline, self.another_leader(known)).await.is_err() {
                        return false;
                    }
                }
                Err(_) => return false,
            }
        }
    }
}
