//! The idle connections to other shards, and the share of the open files that all such connections may use.
//!
//! They use HTTP/1, because a node that is full of clients accepts nothing else on its reserved connections.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tokio::time::Instant;

use ddb_model::{Code, Failure};
use ddb_world::free_sockets;

/// The most idle connections to a node, and how long they are kept.
const MAX_IDLE: usize = 256;
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// All but this many are closed sooner, because each counts against `max_connections` of the other node.
const MIN_IDLE: usize = 2;
const SURPLUS_TIMEOUT: Duration = Duration::from_secs(2);

/// How many of the node's own files these connections may use when clients have taken all others.
const SPARE_FILES: isize = 24;

/// The part of those for forwarded requests. These can last for hours, and must not block the calls between shards.
const SPARE_FILES_FOR_FORWARDING: isize = 8;

/// Idle connections by address, the oldest first.
pub(super) struct Pool<C>(BTreeMap<String, VecDeque<(C, Instant)>>);

impl<C> Default for Pool<C> {
    fn default() -> Self {
        Pool(BTreeMap::new())
    }
}

impl<C> Pool<C> {
    /// The connection to this address that was used last.
    pub(super) fn take(&mut self, address: &str) -> Option<C> {
        let (connection, since) = self.0.get_mut(address)?.pop_back()?;
        (since.elapsed() < IDLE_TIMEOUT).then_some(connection)
    }

    pub(super) fn put(&mut self, address: String, connection: C) {
        let idle = self.0.entry(address).or_default();
        if idle.len() == MAX_IDLE {
            idle.pop_front();
        }
        idle.push_back((connection, Instant::now()));
    }

    /// Closes the connections that have been idle for too long.
    pub(super) fn expire(&mut self) {
        self.0.retain(|_, idle| {
            while let Some((_, since)) = idle.front()
                && since.elapsed() >= if idle.len() > MIN_IDLE { SURPLUS_TIMEOUT } else { IDLE_TIMEOUT }
            {
                idle.pop_front();
            }
            !idle.is_empty()
        });
    }

    /// Closes idle connections until a new one fits.
    pub(super) fn make_room(&mut self) {
        while free_sockets() <= -SPARE_FILES
            && self.0.values_mut().max_by_key(|idle| idle.len()).and_then(VecDeque::pop_front).is_some()
        {}
    }

    /// Refuses to put one more connection to use if there is no file for it.
    pub(super) fn check_room(&self) -> Result<(), Failure> {
        self.check_excess(SPARE_FILES - 1)
    }

    /// Refuses a forwarded request whose connection is needed for calls.
    pub(super) fn check_forwarding(&self) -> Result<(), Failure> {
        self.check_excess(SPARE_FILES_FOR_FORWARDING)
    }

    fn check_excess(&self, allowed: isize) -> Result<(), Failure> {
        let excess = -free_sockets();
        if excess <= allowed || excess.saturating_sub_unsigned(self.0.values().map(VecDeque::len).sum()) <= allowed {
            return Ok(());
        }
        let failure = Failure::new(Code::Overloaded, "this node has reached its limit of open files");
        Err(failure.hint("try again later, or raise the node's limit with LimitNOFILE or ulimit -n"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn connections_of_a_burst_expire_early() {
        for (idle_time, kept) in [(SURPLUS_TIMEOUT / 2, 10), (SURPLUS_TIMEOUT, MIN_IDLE), (IDLE_TIMEOUT, 0)] {
            let mut pool = Pool::default();
            (0..10).for_each(|connection| pool.put("a".into(), connection));
            tokio::time::advance(idle_time).await;
            pool.expire();
            assert!(std::iter::from_fn(|| pool.take("a")).eq((0..10).rev().take(kept)));
        }
    }
}
