//! Commands that work whether or not their row, column or index exists: `update --upsert` and `--if-not-exists`.

use super::scripts::stdout_of;
use crate::harness::Cluster;

#[tokio::test]
async fn concurrent_upserts_count_each_call_once() {
    let cluster = Cluster::start(1).await;
    stdout_of(
        &cluster,
        "ddb table create a id n:int; ddb sql --write 'PRAGMA sqlite_types = OFF; CREATE TABLE b (k TEXT PRIMARY KEY, n INT)'",
    );
    for row in ["a x", "a y", "b --key x", "b --key y"] {
        let script = format!(
            "(for i in $(seq 8); do ddb update {row} n+=1 --upsert --returning n --timeout 30s & done; wait) | sort -n"
        );
        assert_eq!(stdout_of(&cluster, &script), "1\n2\n3\n4\n5\n6\n7\n8\n", "{row}");
    }
    assert!(cluster.type_in("update b x n+=1 --upsert", 4).contains("--key"));
}

#[tokio::test]
async fn an_upsert_starts_from_the_defaults_and_keeps_other_columns() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("table create t id:int n:int:default=10 d:decimal(5,2):not-null u:text:unique", 0);
    assert!(cluster.type_in("update t 1 n-=1 d+=0.1 u=a --upsert", 0).starts_with("inserted row 1"));
    assert!(cluster.type_in("update t 1 n-=1 --upsert", 0).starts_with("updated row 1"));
    cluster.type_in("update t 2 d=1 u=a --upsert", 5);
    cluster.type_in("update t 2 n+=1 --upsert", 8);
    cluster.type_in("update t 2 d=1 --upsert --if n=1", 2);
    assert_eq!(cluster.type_in("export t -o csv", 0), "id,n,d,u\n1,8,0.10,a\n");
}

#[tokio::test]
async fn existing_columns_and_indexes_are_skipped() {
    let cluster = Cluster::start(1).await;
    let script = "ddb -q table create t id a:int; ddb -q insert t 1 a=1; ddb -q insert t 2 a=1
        for c in b b c c; do
            (ddb -q table alter t add a:int add b add $c$c --if-not-exists; ddb -q table index t add a --if-not-exists) 2>&1 &
        done; wait";
    assert_eq!(stdout_of(&cluster, script), "");
    cluster.type_in("search t --columns b,bb,cc", 0);
    assert!(cluster.type_in("-q table alter t add a:text --if-not-exists", 0).contains("with type int"));
    assert!(cluster.type_in("-q table index t add a --unique --if-not-exists", 0).contains("another definition"));
    cluster.type_in("table alter t rename b to old add b --if-not-exists", 0);
    cluster.type_in("search t --columns b,old", 0);
    cluster.type_in("table alter t rename b to old --if-not-exists", 5);
    // An index that has failed is no success the second time.
    for _ in 0..2 {
        cluster.type_in("table index t add a --name u --unique --if-not-exists", 5);
    }
}
