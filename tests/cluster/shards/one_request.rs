//! Commands whose work the nodes do, through each shard.

use super::hashed::three_shards;
use crate::harness::Cluster;
use crate::start::check;

/// Runs a transcript in which `via N` selects the nodes of a shard.
fn check_via(shards: &[Cluster], transcript: &str) {
    let endpoints: Vec<String> = shards.iter().map(Cluster::endpoints).collect();
    let via = format!("via() {{ export DDB_ENDPOINTS=$(echo {} | cut -d' ' -f$(($1 + 1))); }}", endpoints.join(" "));
    check(&shards[0], &via, transcript);
}

#[tokio::test]
#[ignore = "slow"]
async fn view_is_searched_from_any_shard() {
    let transcript = r#"ddb table create far id name --shards 1; ddb table create spread id name --shards 1,2
        for id in 1 2 10 007; do ddb insert spread $id; mark ddb insert far $id; done; ddb insert far 11
        sql 'CREATE VIEW f AS SELECT * FROM far; CREATE VIEW s AS SELECT * FROM spread'
        for n in 2 1 0; do via $n; ddb search f id.gt=2 --order id --keys-only; done => 10 11 007 10 11 007 10 11 007
        for n in 2 1 0; do via $n; ddb search s id.gt=2 --order id --keys-only; done => 10 007 10 007 10 007
        mark ddb insert far 12; ddb delete far 12 > said; via 2; ddb -q search f id.gt=10 --count --at $(cat revision) => 3
        via 2; ddb search missing ~> 4 does not exist"#;
    check_via(&three_shards().await, transcript);
}

#[tokio::test]
#[ignore = "slow"]
async fn typed_words_are_converted_from_any_shard() {
    let transcript = r#"ddb table create far id:int paid:bool --shards 1; ddb table create spread id:int paid:bool --shards 1,2
        for n in 0 1 2; do via $n; ddb insert far $n paid=yes; ddb insert spread $n paid=yes; done
        via 2; ddb insert far 3 paid=maybe ~> 8 holds true or false
        via 2; lines BEGIN\; 'insert far 3 paid=y' COMMIT\; | ddb -q shell; ddb search far paid=true --count => 4
        ddb -q update spread --all paid=no --yes; ddb search spread paid=false --count => 3"#;
    check_via(&three_shards().await, transcript);
}

#[tokio::test]
#[ignore = "slow"]
async fn upsert_works_from_any_shard() {
    let transcript = r#"ddb table create far id:int n:int:default=10 --shards 1; ddb table create spread id:int n:int --shards 1,2
        for n in 0 1 2; do via $n; for id in 1 2 3; do ddb update spread $id n+=1 --upsert; done; ddb update far 1 n+=1 --upsert; done
        via 2; lines BEGIN\; 'update far 2 n+=1 --upsert' COMMIT\; | ddb -q shell
        rows 'SELECT * FROM far'; rows 'SELECT * FROM spread ORDER BY id' => 1,13 2,11 1,3 2,3 3,3"#;
    check_via(&three_shards().await, transcript);
}
