//! Vector searches in a cluster with shards, which have to find a table by the name of its index.

use serde_json::json;

use super::hashed::three_shards;
use crate::sql::DOCS;
use crate::start::check;

#[tokio::test]
#[ignore = "slow"]
async fn a_search_finds_its_table_from_any_shard() {
    let shards = three_shards().await;
    let endpoints: Vec<String> = shards.iter().map(|shard| shard.endpoints()).collect();
    let via = format!("via() {{ export DDB_ENDPOINTS=$(echo {} | cut -d' ' -f$(($1 + 1))); }}", endpoints.join(" "));
    let prelude = format!("{DOCS}\n{via}");
    let transcript = r#"docs; sql 'CREATE TABLE log (id INTEGER PRIMARY KEY, v F32_BLOB(2))'
        ddb table move docs --shards 1,2 --yes ~> 8 vector indexes
        ddb table move docs --shards 1 --yes; sql "CREATE VIEW best AS SELECT id FROM vector_top_k('near', '[0,0]', 1)"
        for n in 0 1 2; do via $n; near; rows 'SELECT name FROM best JOIN docs USING (id)'; done => 2 1 b 2 1 b 2 1 b
        @ via 2
        mark ddb insert docs 3 'v=[2,2]'; sql 'DELETE FROM docs WHERE id IN best' > said; near; near --at $(cat revision) => 3 1 2 3 1
        ddb -q txn -- ddb sql -o raw "SELECT id FROM vector_top_k(:index, '[0,0]', 1)" --param index=near => 3
        ddb -q insert docs 4 'v=[1,2,3]' ~> 8 3 != 2
        rows 'SELECT * FROM best, log' ~> 8 one shard
        sql 'INSERT INTO log (id) SELECT id FROM best' ~> 8 several shards
        rows "SELECT * FROM vector_top_k('none', '[0,0]', 1)" ~> 4 no vector index
        sql 'CREATE INDEX near ON log (libsql_vector_idx(v))' ~> 5 near
        ddb table move log --shards 0,2 --yes; sql 'CREATE INDEX other ON log (libsql_vector_idx(v))' ~> 8 vector indexes
        ddb -q insert log 1 'v=[3,4]'; ddb -q insert log 2 'v=[0,1]'; rows "SELECT id FROM log ORDER BY vector_distance_l2(v, '[0,0]')" => 2 1
        rows 'SELECT * FROM best, log' ~> 8 one shard
        rows "SELECT count(*) FROM log WHERE id IN vector_top_k('near', '[0,0]', 1)" ~> 8 one shard
        ddb -q insert docs 4 'v=[0,1]'"#;
    check(&shards[0], &prelude, transcript);

    let arguments = json!([{"type": "text", "value": "near"}]);
    let search =
        json!({"type": "execute", "stmt": {"sql": "SELECT id FROM vector_top_k(?, '[0,0]', 1)", "args": arguments}});
    let begin = json!({"type": "execute", "stmt": {"sql": "BEGIN IMMEDIATE"}});
    for shard in &shards {
        let requests = json!({"requests": [search, begin, search, {"type": "close"}]});
        let answer = shard.post(shard.ids()[0], "/v2/pipeline", requests).await.json;
        for at in [0, 2] {
            assert_eq!(answer["results"][at]["response"]["result"]["rows"][0][0]["value"], "4", "{answer}");
        }
    }
    check(&shards[0], &prelude, "via 2; sql 'DROP INDEX near'; near ~> 4 no vector index");
}
