//! The law of triggers under the faults of `random`.
//! In odd seeds most transactions are large, and none may leave pieces behind.

use std::cell::Cell;
use std::time::Duration;

use ddb_model::Thresholds;
use futures::future::try_join;
use rand::SeedableRng as _;
use rand::rngs::StdRng;

use super::random::{is_sharded, move_tables, run_under_faults};
use crate::mixed::{chosen_seeds, in_parallel, send_within, thresholds};
use crate::replay;
use crate::scene::play_seed;
use crate::workload::audit::{Audit, TABLES};
use crate::workload::{Checked, Request, Response, Transport};

/// The time in which a leader is elected, and removes abandoned pieces.
const CLEANUP_TIME: Duration = Duration::from_secs(25);

/// Three nodes, whose clients wait long enough for many tiny pieces.
pub(super) struct PatientNetwork;

impl Transport for PatientNetwork {
    fn nodes(&self) -> u64 {
        3
    }

    async fn send(&self, node: u64, request: &Request) -> Result<Response, bool> {
        send_within(Duration::from_secs(4), node, request).await
    }
}

async fn run_clients(mut rng: StdRng, is_sharded: bool) -> Checked {
    let (audit, is_over) = (Audit::create(PatientNetwork).await?, Cell::new(!is_sharded));
    audit.check_undo().await?;
    let moves = move_tables(&TABLES, StdRng::from_rng(&mut rng), || is_over.get());
    try_join(async { audit.run_clients(&mut rng).await.map(|()| is_over.set(true)) }, moves).await.map(drop)
}

pub(crate) fn run(seed: u64) {
    let is_large = seed % 2 == 1;
    Thresholds { script_rows: if is_large { 3 + seed as usize % 5 } else { usize::MAX }, ..thresholds(seed) }.install();
    play_seed(seed, 3, |scene| {
        // `replay` needs the whole log.
        scene.shared.snapshot_entries.set(1_000_000);
        run_under_faults(scene, seed, run_clients);
        if is_large {
            scene.pass(CLEANUP_TIME);
        }
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        let kinds = runtime.block_on(replay::check(seed, &scene.copy_disk(1))).unwrap();
        assert_eq!(kinds.contains("StagePiece"), is_large);
        for node in 1..=if is_sharded(seed) { 3 } else { 1 } {
            assert_eq!(runtime.block_on(replay::staged_transactions(&scene.copy_disk(node))), 0, "node {node}");
        }
    });
}

#[test]
#[ignore = "slow"]
fn triggers_run_exactly_once_under_faults() {
    in_parallel(&[1, 6], run);
}

#[test]
#[ignore = "make workload runs it"]
fn seeds() {
    in_parallel(&chosen_seeds(), run);
}
