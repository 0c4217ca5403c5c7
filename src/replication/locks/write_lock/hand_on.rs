//! Hands the write lock on when a commit is proposed, so that the next transaction runs while that commit is replicated.
//!
//! Releasing the lock then would let any write overtake the commit, and so lose it. The successor therefore *inherits* the
//! same leases, with all their tables. They end when the last holder has ended and all commits are settled.
//!
//! Only a transaction of the same node can see the unsettled commits, and only the node where transactions queue knows
//! who is next. It learns of its peers' waiters by prolonging their grant in the background. A series of holders ends with
//! the first waiter, or when the grant expires.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::{Lease, Status, WriteLock};
use crate::group::Group;
use crate::locks::lease_cache::{MAX_AGE, PeerGrant};
use crate::locks::write_gate::LockState;
use ddb_mutants::{Mutant, on};

/// Each new snapshot gets all unsettled commits applied, and they share one log entry.
const MAX_UNSETTLED: usize = 32;

/// A grant is prolonged when it has less time left, which must cover a round trip.
const PROLONG_MARGIN: Duration = Duration::from_millis(40);
/// A series only gains tables, and the peers show it as one transaction of its first holder.
const MAX_SERIES: Duration = Duration::from_secs(1);

/// The time for which a lease is held: by one transaction, or by a series of them and their commits.
pub(super) struct Tenure {
    pub(super) lease: Arc<Lease>,
    /// Its end tells the renewing task to release the lock.
    pub(super) _release: oneshot::Sender<()>,
}

impl Drop for Tenure {
    fn drop(&mut self) {
        self.lease.cache_grant();
        self.lease.database.write_gate.release(self.lease.token);
    }
}

/// Keeps the tables of a commit locked, until it is dropped.
pub struct CommitGuard(Option<Arc<Tenure>>);

impl Drop for CommitGuard {
    fn drop(&mut self) {
        self.0.iter().for_each(|tenure| tenure.lease.status.lock().unsettled -= 1);
    }
}

impl Drop for WriteLock {
    fn drop(&mut self) {
        let Lease { database, status, .. } = &*self.tenure.lease;
        if status.lock().unsettled > 0 {
            *database.lock_client.offer.lock() = Arc::downgrade(&self.tenure);
            database.write_gate.wake_successor();
        }
    }
}

impl Group {
    /// As `write_lock`, but the commits of earlier holders on this node may still be unsettled.
    pub async fn inherit_write_lock(&self, user: Option<String>, deadline: Instant) -> Option<WriteLock> {
        let mut lock = self.new_lock(self.database.clone(), user, deadline).await?;
        let own = lock.tenure.lease.clone();
        tokio::select! {
            biased;
            is_first = own.queue(1, deadline) => return is_first.then_some(lock),
            tenure = own.inherit() => lock.tenure = tenure,
        }
        Some(lock)
    }
}

impl WriteLock {
    /// Whether a transaction waits that could inherit it.
    pub fn has_successor(&self) -> bool {
        let lease = &self.tenure.lease;
        lease.database.write_gate.succession().is_some() && lease.may_pass_on(&lease.status.lock())
    }

    /// Offers it to the next transaction. The holder's commit must already be in the view on which that one begins.
    pub fn hand_on(self) -> CommitGuard {
        if on(Mutant::GatesOpenAtProposal) {
            return CommitGuard(None);
        }
        self.tenure.lease.status.lock().unsettled += 1;
        CommitGuard(Some(self.tenure.clone()))
    }

    /// Whether all nodes already hold back the writes to these tables.
    pub fn covers(&self, tables: &BTreeSet<String>) -> bool {
        let status = self.tenure.lease.status.lock();
        status.is_held
            && status.grant.as_ref().is_some_and(|grant| status.tables.is_subset(&grant.tables))
            && tables.iter().all(|name| status.tables.contains(&name.to_lowercase()))
    }
}

impl Lease {
    fn may_pass_on(&self, status: &Status) -> bool {
        status.is_held
            && status.is_granted_by_peers()
            && status.unsettled < MAX_UNSETTLED
            && self.database.lock_client.cache.lock().is_enabled()
            && !self.core.disk_space.is_low_anywhere()
    }

    /// Waits until the lock ahead of this one is offered, and takes it. This lease must be queued already.
    async fn inherit(&self) -> Arc<Tenure> {
        let Some(wake) = self.database.write_gate.waker(self.token) else { return std::future::pending().await };
        loop {
            let woken = wake.notified();
            if let Some(tenure) = self.take_offer() {
                return tenure;
            }
            woken.await;
        }
    }

    fn take_offer(&self) -> Option<Arc<Tenure>> {
        let gate = &self.database.write_gate;
        let (holder, _) = gate.succession().filter(|(_, successor)| *successor == self.token)?;
        let tenure = std::mem::take(&mut *self.database.lock_client.offer.lock()).upgrade()?;
        let lease = &tenure.lease;
        let owner = self.owner.lock().clone();
        {
            let mut status = lease.status.lock();
            if lease.token != holder || !lease.may_pass_on(&status) {
                return None;
            }
            status.inherited = Some(status.tables.clone());
        }
        *lease.owner.lock() = owner.clone();
        gate.transfer(holder, owner);
        lease.cache_hit.notify_one();
        self.status.lock().has_inherited = true;
        Some(tenure)
    }

    /// Extends the time for which an inherited grant can be handed on, unless somebody waits at a peer.
    pub(super) async fn prolong(&self) {
        {
            let mut status = self.status.lock();
            let is_due = status.grant_expires.is_some_and(|end| end < Instant::now() + PROLONG_MARGIN);
            let is_series = status.inherited.is_some() && self.created.elapsed() < MAX_SERIES;
            if !is_due || !is_series || status.is_prolonging || !status.is_granted_by_peers() {
                return;
            }
            // The request replaces a cached grant, which may have had more tables.
            status.grant = Some(PeerGrant { token: self.token, tables: status.tables.clone() });
            status.is_prolonging = true;
        }
        let peers = self.reachable(self.core.gates_in_order()).into_iter().filter(|disk| *disk != self.core.disk());
        let states = join_all(peers.map(|disk| self.ask(disk, Duration::ZERO))).await;
        let is_uncontended = states.iter().all(|state| *state == Some(LockState::Granted { has_waiters: false }));
        let mut status = self.status.lock();
        status.is_prolonging = false;
        status.replaces.take_if(|token| *token != self.token);
        status.grant_expires = status.grant_expires.filter(|_| is_uncontended).map(|_| Instant::now() + MAX_AGE);
    }

    /// Unlocks the tables that only earlier holders have used, once their commits are settled. The peers learn of it from the
    /// renewal that follows.
    pub(super) fn unlock_inherited(&self) {
        let mut status = self.status.lock();
        if status.unsettled > 0 {
            return self.cache_hit.notify_one();
        }
        if let Some(inherited) = status.inherited.take() {
            status.tables.retain(|name| !inherited.contains(name));
            status.replaces.get_or_insert(self.token);
            self.database.write_gate.unlock(self.token, &inherited);
        }
    }
}
