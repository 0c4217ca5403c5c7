//! A node whose clock runs ahead by the days in the file `clock`, through libfaketime.

use std::path::Path;

use serde_json::json;

use crate::harness::{Cluster, remark};

/// Starts one node. Also returns the variables, as `NAME=VALUE`, that give other programs its clock.
pub(crate) async fn start_with_clock() -> Option<(Cluster, Vec<String>)> {
    let library = format!("/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1", std::env::consts::ARCH);
    if !Path::new(&library).exists() {
        remark("not tried: passing days need libfaketime");
        return None;
    }
    let mut cluster = Cluster::prepare(1, json!({}));
    set_day(&cluster, 0);
    let variables = vec![
        format!("LD_PRELOAD={library}"),
        format!("FAKETIME_TIMESTAMP_FILE={}/clock", cluster.path().display()),
        "FAKETIME_NO_CACHE=1".into(),
        "DONT_FAKE_MONOTONIC=1".into(),
    ];
    cluster.before = [vec!["env".into()], variables.clone()].concat();
    cluster.spawn(1);
    cluster.leader().await;
    Some((cluster, variables))
}

pub(crate) fn set_day(cluster: &Cluster, day: u64) {
    let next = cluster.path().join("clock.new");
    std::fs::write(&next, format!("+{day}d")).expect("a file");
    std::fs::rename(next, cluster.path().join("clock")).expect("a file");
}
