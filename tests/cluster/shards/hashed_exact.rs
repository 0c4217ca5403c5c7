//! Exact tables that are hashed, compared with a node without shards. The cases are in `hashed_exact.sh`.

use super::hashed::three_shards;
use crate::applications::run_scripts;
use crate::harness::Cluster;

async fn run(function: &str) {
    let shards = three_shards().await;
    let twin = Cluster::start(1).await;
    let nodes: Vec<String> = shards.iter().map(Cluster::endpoints).collect();
    let command = format!("nodes='{}'; twin='{}'; {function}", nodes.join(" "), twin.endpoints());
    run_scripts(&shards[0], &["../shards/hashed_exact"], &command);
}

#[tokio::test]
#[ignore = "slow"]
async fn queries_match_a_whole_table() {
    run("queries_match_a_whole_table").await;
}

#[tokio::test]
#[ignore = "slow"]
async fn writes_find_their_shard_by_a_key_of_any_name() {
    run("writes_find_their_shard_by_a_key_of_any_name").await;
}

#[tokio::test]
#[ignore = "slow"]
async fn schema_changes_and_copies_match_a_whole_table() {
    run("schema_changes_and_copies_match_a_whole_table").await;
}

#[tokio::test]
#[ignore = "slow"]
async fn unsuitable_tables_are_refused_with_the_reason() {
    run("unsuitable_tables_are_refused_with_the_reason").await;
}

#[tokio::test]
#[ignore = "slow"]
async fn an_index_that_fails_in_one_shard_fails_for_the_table() {
    run("an_index_that_fails_in_one_shard_fails_for_the_table").await;
}

#[tokio::test]
#[ignore = "slow"]
async fn searches_sort_the_mixed_times_of_all_shards() {
    run("searches_sort_the_mixed_times_of_all_shards").await;
}

#[tokio::test]
#[ignore = "slow"]
async fn hashed_table_takes_an_id_as_written() {
    run("hashed_table_takes_an_id_as_written").await;
}

#[tokio::test]
#[ignore = "slow"]
async fn backups_with_a_failed_index_are_restored() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/formats/0.5-failed-index.ddb");
    run(&format!("backups_with_a_failed_index_are_restored '{file}'")).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn tables_with_sqlite_types_share_their_formats() {
    run("tables_with_sqlite_types_share_their_formats").await;
}

#[tokio::test]
#[ignore = "slow"]
async fn expiry_warns_of_the_rows_in_other_shards() {
    run("expiry_warns_of_the_rows_in_other_shards").await;
}

#[tokio::test]
#[ignore = "slow"]
async fn shards_share_the_spellings_of_columns() {
    run("shards_share_the_spellings_of_columns").await;
}

#[tokio::test]
#[ignore = "slow"]
async fn dumps_have_one_sequence_for_all_shards() {
    run("dumps_have_one_sequence_for_all_shards").await;
}

#[tokio::test]
#[ignore = "slow"]
async fn undo_of_a_range_warns_of_its_order() {
    run("undo_of_a_range_warns_of_its_order").await;
}
