//! Archives and backups of a cluster with named databases.

use std::fs;

use crate::applications::run_scripts;
use crate::harness::Cluster;
use crate::operating::divergence::commands;
use crate::operating::health::await_alarm;

const SCRIPTS: &[&str] = &["../archive/helpers", "../archive/databases"];

scenarios!(
    moments_of_each_database_equal_their_backups,
    dropped_and_purged_databases_keep_their_past,
    archiver_follows_writes_to_a_named_database_alone,
    command_that_leaves_out_a_database_fails,
    vanished_database_is_kept_but_not_restored_with_all,
    restore_of_all_databases_checks_each_before_it_changes_one,
    any_backup_fits_any_database,
    failed_restore_of_all_databases_is_finished_with_replace
);

/// Starts the only node again, with an empty directory.
async fn lose_node(cluster: &mut Cluster) {
    cluster.kill(1);
    drop(fs::remove_dir_all(cluster.data(1)));
    cluster.spawn(1);
    cluster.leader().await;
}

#[tokio::test]
async fn one_restore_brings_back_all_databases_and_users() {
    let mut cluster = Cluster::start(1).await;
    run_scripts(&cluster, SCRIPTS, "save_all_with_logins");
    for source in ["all", "--archive archive"] {
        lose_node(&mut cluster).await;
        run_scripts(&cluster, SCRIPTS, &format!("restore_all_with_logins {source}"));
    }
}

#[tokio::test]
async fn hint_of_lost_files_saves_every_database() {
    let mut cluster = Cluster::start(1).await;
    run_scripts(&cluster, SCRIPTS, "create shop && insert shop 1");
    fs::remove_dir_all(cluster.data(1)).unwrap();
    let hint = await_alarm(&cluster, 1, ("files_lost", 1), "").await;
    cluster.type_in(commands(&hint, "backup")[0], 0);
    lose_node(&mut cluster).await;
    cluster.type_in(commands(&hint, "restore")[0], 0);
    run_scripts(&cluster, SCRIPTS, "holds shop shop1");
}
