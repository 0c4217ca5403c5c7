//! Locks on tables for writes by SQL. Statements first run without a lock, and run again if another write has changed
//! what they read. From then on, requests of this node for the same tables run one after the other, so that each of
//! them completes.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Mutex as Lock, OwnedMutexGuard};
use tokio::time::{Instant, timeout_at};

/// The locks by table name.
#[derive(Default)]
pub(crate) struct TableLocks {
    tables: Mutex<BTreeMap<String, Arc<Lock<()>>>>,
}

/// Locks on some tables, until they are dropped.
pub(crate) type TableGuards = Vec<OwnedMutexGuard<()>>;

impl TableLocks {
    fn tables(&self) -> MutexGuard<'_, BTreeMap<String, Arc<Lock<()>>>> {
        self.tables.lock()
    }

    /// Whether one of these tables is locked or waited for.
    pub(crate) fn is_any_locked(&self, names: &[String]) -> bool {
        let tables = self.tables();
        names.iter().any(|name| tables.get(name).is_some_and(|lock| Arc::strong_count(lock) > 1))
    }

    /// Locks these tables, which must be sorted; `None` after the deadline.
    pub(crate) async fn lock(&self, names: &[String], deadline: Instant) -> Option<TableGuards> {
        let locks: Vec<Arc<Lock<()>>> = {
            let mut tables = self.tables();
            tables.retain(|_, lock| Arc::strong_count(lock) > 1);
            names.iter().map(|name| tables.entry(name.clone()).or_default().clone()).collect()
        };
        let mut guards = Vec::with_capacity(locks.len());
        for lock in locks {
            guards.push(timeout_at(deadline, lock.lock_owned()).await.ok()?);
        }
        Some(guards)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn a_table_is_locked_by_one_request_at_a_time() {
        let locks = TableLocks::default();
        let names = |names: &[&str]| names.iter().map(ToString::to_string).collect::<Vec<_>>();
        let soon = || Instant::now() + Duration::from_millis(20);
        assert!(!locks.is_any_locked(&names(&["a"])));
        let guards = locks.lock(&names(&["a", "b"]), soon()).await;
        assert!(guards.is_some() && locks.is_any_locked(&names(&["b", "c"])) && !locks.is_any_locked(&names(&["c"])));
        assert!(locks.lock(&names(&["b"]), soon()).await.is_none());
        drop(guards);
        assert!(locks.lock(&names(&["b"]), soon()).await.is_some());
        assert!(!locks.is_any_locked(&names(&["a", "b"])));
    }
}
