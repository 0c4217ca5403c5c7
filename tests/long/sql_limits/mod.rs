//! SQL at its limits, against a real node with a cap of 1 GiB. It needs an optimized build: `make sql-limits`.
//! All modules but `hostile` and `scaling` use a cgroup's limit or small disks: `make memory-limit`.

mod archive_replay;
mod container;
mod databases;
mod filled_disks;
mod hostile;
mod read_routes;
mod resources;
mod scaling;
mod small_disks;
mod write_cost;
mod write_kinds;

use serde_json::{Value, json};

use crate::harness::{Answer, Cluster};

async fn capped_node() -> Cluster {
    let mut cluster = Cluster::prepare(1, json!({}));
    (cluster.before, cluster.log_level) = (vec!["prlimit".into(), format!("--data={}", 1 << 30)], "info");
    cluster.spawn(1);
    cluster.leader().await;
    cluster
}

async fn sql(cluster: &Cluster, query: &str, params: Value, timeout: &str) -> Answer {
    let body = json!({"query": query, "params": params, "write": true});
    cluster.post(1, &format!("/v1/sql?timeout={timeout}"), body).await
}

/// `template` for each number from 1 to `count`. `#` stands for the number, and `^` for the one before it.
fn repeat(template: &str, count: usize, separator: &str) -> String {
    let item = |number: usize| template.replace('#', &number.to_string()).replace('^', &(number - 1).to_string());
    (1..=count).map(item).collect::<Vec<_>>().join(separator)
}

fn proc_file(cluster: &Cluster, name: &str) -> String {
    std::fs::read_to_string(format!("/proc/{}/{name}", cluster.pid(1))).expect("a running node")
}

/// The CPU time that the node has used.
fn cpu_seconds(cluster: &Cluster) -> f64 {
    let stat = proc_file(cluster, "stat");
    let fields = stat.rsplit(')').next().expect("a name").split_whitespace();
    let ticks: f64 = fields.skip(11).take(2).map(|ticks| ticks.parse::<f64>().expect("a number")).sum();
    ticks / rustix::param::clock_ticks_per_second() as f64
}
