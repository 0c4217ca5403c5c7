//! Runs the background jobs while this node leads, and proposes the steps of building indexes and of checking rows for
//! a change of types.
//!
//! The progress is in the store, so the next leader continues where the last one stopped. Proposing a step twice does
//! no harm: it processes the next rows.

use std::time::Duration;

use tokio::time::{Instant, MissedTickBehavior, interval};

use super::abandoned_restores::RestoreCleaner;
use super::expire_rows::Expiry;
use super::purge_tables::TablePurger;
use super::trim_history::HistoryTrimmer;
use ddb_model::{Actor, Write};
use ddb_replication::Group;
use ddb_store::Build;
use ddb_world::simulated;

/// How often the leader checks for work.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// The number of rows in a step, for which other writes have to wait.
const STEP_ROWS: u32 = 1_000;
/// The same in a simulation, which has small tables.
const SIMULATED_ROWS: u32 = 3;
/// The timeout of a step.
const STEP_TIME: Duration = Duration::from_secs(10);

/// Runs until the node stops.
pub(crate) async fn run_jobs(group: Group) {
    let mut ticks = interval(CHECK_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut restores, mut trimmer) = (RestoreCleaner::default(), HistoryTrimmer::default());
    let (mut expiry, mut purger) = (Expiry::default(), TablePurger::default());
    while !group.is_stopping() {
        ticks.tick().await;
        while group.is_leader() && advance_builds(&group).await {}
        if group.is_leader()
            && group.must_enable_logins()
            && let Err(failure) = group.enable_logins().await
        {
            // Until it succeeds, each node with the key requires logins by itself.
            tracing::debug!("logins are not turned on yet: {failure}");
        }
        if group.is_leader() {
            restores.run(&group).await;
            purger.run(&group).await;
            trimmer.run(&group).await;
            expiry.run(&group).await;
        } else {
            expiry = Expiry::default();
        }
        group.report_overdue_rows(expiry.overdue_message());
    }
}

/// Runs one step of each task; returns whether there was any, and all succeeded.
async fn advance_builds(group: &Group) -> bool {
    let builds = match group.local().builds() {
        Ok(builds) => builds,
        Err(error) => {
            group.note(&error);
            return false;
        }
    };
    let rows = if simulated() { SIMULATED_ROWS } else { STEP_ROWS };
    for Build { table, index, .. } in &builds {
        let table = table.clone();
        let write = match index.clone() {
            Some(index) => Write::BuildIndex { table, index, rows },
            None => Write::FitRows { table, rows },
        };
        if let Err(failure) = group.propose(&Actor::Trusted, write, None, Instant::now() + STEP_TIME).await {
            // The index was dropped, or there is no quorum; the next check will tell.
            tracing::debug!("a step of a building was not done: {failure}");
            return false;
        }
    }
    !builds.is_empty()
}
