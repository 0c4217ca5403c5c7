//! Removing abandoned restores, on the leader, because their hidden tables use space.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use ddb_model::{Actor, RestoreStep, Restoring, Write, move_job};
use ddb_replication::Group;

/// The time without progress after which a restore is abandoned: its node or its client has gone.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);
/// The same for an import, whose source may be slow.
const IMPORT_IDLE_TIMEOUT: Duration = Duration::from_secs(600);
/// The timeout of the removal.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(10);

/// The progress of each restore, and when it last changed.
#[derive(Default)]
pub(super) struct RestoreCleaner(BTreeMap<String, (u64, Instant)>);

impl RestoreCleaner {
    /// The restores without progress for too long; `restores` are all in progress.
    fn stale(&mut self, restores: Vec<Restoring>) -> Vec<String> {
        self.0.retain(|known, _| restores.iter().any(|Restoring { restore, .. }| restore == known));
        let now = Instant::now();
        let mut stale = Vec::new();
        for restoring in restores {
            let timeout = if restoring.is_replacement() { IMPORT_IDLE_TIMEOUT } else { IDLE_TIMEOUT };
            let Restoring { restore, done } = restoring;
            let seen = self.0.entry(restore.clone()).or_insert((done, now));
            if seen.0 != done {
                *seen = (done, now);
            } else if now - seen.1 >= timeout {
                stale.push(restore);
            }
        }
        stale
    }

    /// Removes what is left of abandoned restores.
    pub(super) async fn run(&mut self, group: &Group) {
        // Nothing makes progress behind a large commit.
        if group.is_applying_large() || group.is_preparing() {
            return self.0.clear();
        }
        let restores = match group.local().restores() {
            Ok(restores) => restores,
            Err(error) => return group.note(&error),
        };
        // Those of moves end with their moves.
        for restore in self.stale(restores).into_iter().filter(|restore| move_job(restore).is_none()) {
            tracing::warn!("a restore has stood still for too long: what it has put is removed");
            let write = Write::Restore(RestoreStep::Abandon { restore });
            if let Err(failure) = group.propose(&Actor::Trusted, write, None, Instant::now() + REMOVAL_TIMEOUT).await {
                // The next check will tell.
                tracing::debug!("a restore was not removed: {failure}");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_an_idle_restore_is_stale() {
        let mut restores = RestoreCleaner::default();
        let of = |name: &str, done| Restoring { restore: name.into(), done };
        assert!(restores.stale(vec![of("a", 1), of("b", 1)]).is_empty());
        tokio::time::advance(IDLE_TIMEOUT / 2).await;
        assert!(restores.stale(vec![of("a", 1), of("b", 2)]).is_empty());
        tokio::time::advance(IDLE_TIMEOUT / 2).await;
        assert_eq!(restores.stale(vec![of("a", 1), of("b", 2)]), ["a"]);
        assert!(restores.stale(vec![of("b", 3)]).is_empty());
        assert_eq!(restores.0.len(), 1);
    }
}
