//! Lets the second lock in the queue take over the first one, whose tables stay closed meanwhile.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::sync::Notify;
use tokio::time::Instant;

use super::{Hold, HoldScope, LockOwner, Queue, WriteGate};

impl Queue {
    /// The first two turns, if both are locks of one node, and no write waits.
    fn succession(&self) -> Option<(&Hold, &Hold)> {
        let mut turns = self.turns().map(|(_, hold)| hold);
        let holder = turns.next()?;
        let successor = turns.next()?;
        let is_same_node = holder.lock.as_ref()?.owner.node == successor.lock.as_ref()?.owner.node;
        (is_same_node && self.waiting.is_empty()).then_some((holder, successor))
    }
}

impl WriteGate {
    /// The tokens of the lock's holder, and of the transaction that may take it over.
    pub(in crate::locks) fn succession(&self) -> Option<(u64, u64)> {
        self.queue().succession().map(|(holder, successor)| (holder.token, successor.token))
    }

    /// What wakes the lock with this token, if it is queued here.
    pub(in crate::locks) fn waker(&self, token: u64) -> Option<Arc<Notify>> {
        Some(self.queue().find(token)?.1.lock.as_ref()?.wake.clone())
    }

    pub(in crate::locks) fn wake_successor(&self) {
        if let Some((_, Hold { lock: Some(lock), .. })) = self.queue().succession() {
            lock.wake.notify_waiters();
        }
    }

    /// Gives a lock to another transaction.
    pub(in crate::locks) fn transfer(&self, token: u64, owner: LockOwner) {
        if let Some((_, Hold { lock: Some(lock), .. })) = self.queue().find(token) {
            (lock.owner, lock.granted_at) = (owner, Some(Instant::now()));
        }
    }

    /// Removes these tables from a lock.
    pub(in crate::locks) fn unlock(&self, token: u64, tables: &BTreeSet<String>) {
        let mut queue = self.queue();
        if let Some((_, Hold { scope: HoldScope::Tables(locked), .. })) = queue.find(token) {
            locked.retain(|name| !tables.contains(name));
            self.admit_waiting(&mut queue);
        }
    }
}
