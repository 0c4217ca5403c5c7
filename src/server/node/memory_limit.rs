//! Keeps a node under its cgroup's memory limit: sets up the budget, sizes the server by it, and watches the usage.

use std::time::Duration;

use tokio::runtime::Handle;
use tokio::time::{Instant, sleep};

use crate::Limits;
use crate::response::slow_readers;
use ddb_config::Config;
use ddb_memory::{MIN_LIMIT, Pressure, release_free_memory, scaled};
use ddb_replication::Group;

/// How often the usage is measured, far from the limit and near it.
const CALM_INTERVAL: Duration = Duration::from_millis(100);
const BUSY_INTERVAL: Duration = Duration::from_millis(20);

/// How long after any pressure free memory is still released, and by how many tasks at a time.
const RELEASE_PERIOD: Duration = Duration::from_secs(2);
const MAX_RELEASES: usize = 4;

/// The least time between two warnings about aborted answers.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// The part of the limit for each connection: its buffers, and a small request and answer, which nothing else counts.
const CONNECTION_BYTES: usize = 256 << 10;

/// Sets up the budget if there is a limit.
pub(super) fn init(config: &Config) {
    let Some((bytes, cgroup)) = Config::cgroup_limit() else { return };
    let limit = ddb_memory::set_limit(usize::try_from(bytes).unwrap_or(usize::MAX), cgroup).limit();
    let (limit_mib, store_mib) = (limit >> 20, config.memory_bytes() >> 20);
    tracing::info!("the memory limit is {limit_mib} MiB, of which the store may use {store_mib}");
    if limit < MIN_LIMIT {
        tracing::warn!("a node needs {} MiB of memory; with less it may be killed under load", MIN_LIMIT >> 20);
    } else if store_mib > limit_mib / 2 {
        tracing::warn!("memory_mb is more than half of the memory limit, which leaves too little for requests");
    }
}

/// The limits of a server with this `max_connections`.
pub(crate) fn limits(max_connections: usize) -> Limits {
    let room = ddb_memory::budget().map_or(usize::MAX, |budget| budget.limit() / CONNECTION_BYTES);
    if room < max_connections {
        tracing::info!("the memory limit allows {room} client connections, not {max_connections} (max_connections)");
    }
    let default = Limits::default();
    let (requests, answers) = (scaled(default.requests), scaled(default.answers));
    Limits { connections: max_connections.min(room), requests, answers, ..default }
}

/// Runs until the node stops.
pub(crate) async fn monitor(group: Group) {
    let Some(budget) = ddb_memory::budget() else { return };
    metrics::gauge!("ddb_memory_limit_bytes").set(budget.limit() as f64);
    let (gauge, mut next_warning) = (metrics::gauge!("ddb_memory_used_bytes"), Instant::now());
    let (mut next_release, mut last_pressure) = (Instant::now(), None);
    while !group.is_stopping() {
        let used = budget.measure();
        gauge.set(used as f64);
        group.report_memory(budget.is_exhausted());
        let pressure = budget.pressure(used);
        if pressure == Pressure::High
            && slow_readers::abort_slowest(&budget.refusal())
            && Instant::now() >= next_warning
        {
            tracing::warn!(
                "{} of {} MiB are in use: aborting answers to slow readers",
                used >> 20,
                budget.limit() >> 20
            );
            next_warning = Instant::now() + WARNING_INTERVAL;
        }
        last_pressure = (pressure > Pressure::Low).then(Instant::now).or(last_pressure);
        if last_pressure.is_some_and(|at| at.elapsed() < RELEASE_PERIOD) && Instant::now() >= next_release {
            // Each thread has its own heap, and takes one of these tasks sooner or later.
            for _ in 0..Handle::current().metrics().num_workers().min(MAX_RELEASES) {
                ddb_world::spawn(async { release_free_memory() });
            }
            next_release = Instant::now() + CALM_INTERVAL;
        }
        sleep(if pressure == Pressure::Low { CALM_INTERVAL } else { BUSY_INTERVAL }).await;
    }
}
