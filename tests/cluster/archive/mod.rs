//! Continuous archives in directories. `make archive` has the tests with S3, and those that take long.

use serde_json::json;

use crate::applications::run_scripts;
use crate::archiver::Archiver;
use crate::harness::Cluster;
use crate::workload::{Background, Release};

const SCRIPTS: &[&str] = &["../archive/helpers", "../archive/scenarios"];

macro_rules! scenarios {
    ($($function:ident),*) => {$(
        #[tokio::test]
        async fn $function() {
            run_scripts(&Cluster::start(1).await, SCRIPTS, stringify!($function));
        }
    )*};
}

scenarios!(
    moment_is_restored_by_revision_or_time,
    damage_is_named_with_the_nearest_moment,
    retention_keeps_the_newest_copy_and_foreign_files,
    archiver_needs_its_own_right,
    encrypted_archive_needs_its_key
);

#[tokio::test]
async fn archive_of_format_1_is_read() {
    let data = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/formats/0.5/archive");
    run_scripts(&Cluster::start(1).await, SCRIPTS, &format!("archive_of_format_1_is_read '{data}'"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn moments_of_the_mixed_workload_equal_their_backups() {
    let mut cluster = Cluster::start_with(3, json!({"snapshot_entries": 30})).await;
    let archiver = Archiver::start(&cluster).await;
    let workload = Background::start(1, Release::Current, cluster.urls());
    for node in cluster.ids() {
        workload.await_steps(40).await;
        cluster.kill(node);
        workload.await_steps(20).await;
        cluster.spawn(node);
    }
    workload.finish().unwrap();
    assert_eq!(archiver.finish(12).await, 1);
}
