//! Keeps the peers' leases of the write lock for a moment after a transaction, so that the next one need not ask for them.
//!
//! Only the node at which transactions queue does this. It releases its own lease at once, which keeps their order.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

/// How long leases are kept for the next transaction.
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_millis(2);
/// How long a series of transactions may use the same leases, and so keep the writes of other nodes waiting.
pub(super) const MAX_AGE: Duration = Duration::from_millis(50);
/// How long nothing is cached after another node has had to wait.
const BACKOFF: Duration = Duration::from_secs(2);

/// What all reachable peers have granted.
pub(super) struct PeerGrant {
    pub(super) token: u64,
    pub(super) tables: BTreeSet<String>,
}

/// A grant between two transactions.
pub(super) struct CachedGrant {
    pub(super) grant: PeerGrant,
    /// By disk, the revision that came with it.
    pub(super) drained: BTreeMap<u64, u64>,
    pub(super) expires: Instant,
    /// The token of its last user, who releases it unless it is taken.
    pub(super) last_user: u64,
}

#[derive(Default)]
pub(super) struct LeaseCache {
    entry: Option<CachedGrant>,
    disabled_until: Option<Instant>,
}

impl LeaseCache {
    /// Returns whether the entry was accepted.
    pub(super) fn insert(&mut self, entry: CachedGrant) -> bool {
        let accepts = self.entry.is_none() && Instant::now() < entry.expires && self.is_enabled();
        if accepts {
            self.entry = Some(entry);
        }
        accepts
    }

    pub(super) fn take(&mut self) -> Option<CachedGrant> {
        self.entry.take_if(|entry| Instant::now() < entry.expires)
    }

    /// Removes the entry of this user. False if another transaction has taken it.
    pub(super) fn evict(&mut self, last_user: u64) -> bool {
        self.entry.take_if(|entry| entry.last_user == last_user).is_some()
    }

    /// Whether no other node has had to wait lately.
    pub(super) fn is_enabled(&self) -> bool {
        self.disabled_until.is_none_or(|end| end <= Instant::now())
    }

    pub(super) fn back_off(&mut self) {
        self.disabled_until = Some(Instant::now() + BACKOFF);
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    fn entry(last_user: u64) -> CachedGrant {
        let grant = PeerGrant { token: 1, tables: BTreeSet::new() };
        CachedGrant { grant, drained: BTreeMap::new(), expires: Instant::now() + MAX_AGE, last_user }
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_last_user_releases_a_grant() {
        let mut cache = LeaseCache::default();
        assert!(cache.insert(entry(1)) && cache.take().is_some() && cache.insert(entry(2)));
        assert!(!cache.evict(1));
        advance(MAX_AGE).await;
        assert!(cache.take().is_none() && !cache.insert(entry(3)));
        assert!(cache.evict(2));
    }

    #[tokio::test(start_paused = true)]
    async fn cache_backs_off_after_contention() {
        let mut cache = LeaseCache::default();
        cache.back_off();
        assert!(!cache.insert(entry(1)));
        advance(BACKOFF).await;
        assert!(cache.insert(entry(1)));
    }
}
