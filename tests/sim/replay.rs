//! L1: one log gives the same answers, change records and digest, however its entries are grouped and wherever
//! checkpoints, restarts and snapshots fall. Also counts the kinds of writes that took effect.

use std::collections::BTreeSet;

use ddb_disk::SimDisk;
use ddb_model::{Answer, Write};
use ddb_replication::Replay;
use ddb_store::{Store, View};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use crate::workload::Checked;

/// Makes the list from the arms of a `match`, so that a new write does not compile until the workload must produce it.
macro_rules! kinds {
    ($($kind:ident)*) => {
        pub(crate) const KINDS: &[&str] = &[$(stringify!($kind)),*];

        fn kind(write: &Write) -> &'static str {
            match write {
                $(Write::$kind { .. } => stringify!($kind),)*
                // It is in no release; `upgrades` sends it.
                #[cfg(feature = "next-edition")]
                Write::Truncate { .. } => "Truncate",
            }
        }
    };
}

kinds!(
    CreateTable DropTable Put Delete PutRows Transaction ChangeRows AlterTable CreateIndex DropIndex BuildIndex
    RaiseEdition FitRows Restore SetMembers TrimHistory LimitHistory Continue Access CreateExpiring Expire Script
    CreateKeyless InsertNew TakeRows ReserveIds TakeNext Revert AppendRows CheckedScript Define Step Shard
    Undrop PurgeTable PurgeRetained StagePiece KeyedTransaction Archive Database FenceAttempt
);

/// A log, with the answers and the state after each entry when it is applied alone.
struct Reference {
    log: Replay,
    writes: Vec<Vec<Write>>,
    answers: Vec<Vec<Answer>>,
    views: Vec<View>,
}

/// Checks the log on this disk; returns the kinds of writes that took effect in it.
pub(crate) async fn check(seed: u64, disk: &SimDisk) -> Checked<BTreeSet<&'static str>> {
    let (log, store) = (Replay::open(disk).await.unwrap(), Store::in_memory().unwrap());
    let mut reference = Reference { writes: log.writes(), log, answers: Vec::new(), views: Vec::new() };
    for entry in 0..reference.writes.len() {
        reference.answers.push(reference.log.apply(&store, entry..entry + 1).await.unwrap());
        reference.views.push(store.view());
    }
    // Small groups first, which give the shortest reports.
    for largest in [4, 30, 1_000] {
        reference.regroup(StdRng::seed_from_u64(seed), largest).await?;
    }
    let outcomes = reference.writes.iter().flatten().zip(reference.answers.iter().flatten());
    let mut kinds = BTreeSet::new();
    for (write, _) in outcomes.filter(|(_, answer)| answer.is_ok()) {
        kinds.insert(kind(write));
        if let Write::Script(script) | Write::CheckedScript { script, .. } = write {
            kinds.extend(script.steps.iter().map(kind));
        }
    }
    Ok(kinds)
}

/// The number of large transactions that still have pieces after the log on this disk.
pub(crate) async fn staged_transactions(disk: &SimDisk) -> usize {
    let (log, store) = (Replay::open(disk).await.unwrap(), Store::in_memory().unwrap());
    log.apply(&store, 0..log.writes().len()).await.unwrap();
    store.view().restores().unwrap().iter().filter(|hidden| hidden.restore.starts_with("transaction-")).count()
}

fn open(disk: &SimDisk) -> Store {
    Store::in_file(disk.open_or_create("store").unwrap()).unwrap()
}

impl Reference {
    async fn regroup(&self, mut rng: StdRng, largest: usize) -> Checked {
        let mut disk = SimDisk::new();
        let (mut store, mut next, mut durable, mut event) = (open(&disk), 0, 0, "the start");
        while next < self.writes.len() {
            let group = next..self.writes.len().min(next + rng.random_range(1..=largest));
            let answers = self.log.apply(&store, group.clone()).await.unwrap();
            let (expected, view) = (self.answers[group.clone()].concat(), &self.views[group.end - 1]);
            // The digest covers the change records and the running checksum.
            let difference = match answers.iter().zip(&expected).find(|(answer, expected)| answer != expected) {
                Some((answer, expected)) => Some(format!("{answer:?} instead of {expected:?}")),
                None => (store.view().digest().unwrap() != view.digest().unwrap()).then(|| "another digest".into()),
            };
            if let Some(difference) = difference {
                let writes =
                    self.writes[group.clone()].iter().map(|entry| format!("\n  {:.400}", format!("{entry:?}")));
                return Err(format!(
                    "L1: after {event}, entries {group:?} give {difference}{}",
                    writes.collect::<String>()
                ));
            }
            next = group.end;
            match rng.random_range(0..16) {
                0..3 => {
                    store.checkpoint().unwrap();
                    (durable, event) = (next, "a checkpoint");
                }
                3 => {
                    disk.cut();
                    drop(store);
                    disk.heal();
                    (store, next, event) = (open(&disk), durable, "a restart");
                }
                4 => {
                    disk = SimDisk::new();
                    let follower = open(&disk);
                    let mut receiver = follower.receive().unwrap();
                    store.view().export().for_each(|chunk| receiver.write(&chunk.unwrap()).unwrap());
                    follower.install(receiver.finish().unwrap()).unwrap();
                    (store, durable, event) = (follower, next, "a snapshot");
                }
                _ => {}
            }
        }
        Ok(())
    }
}
