//! The ways to name a database: in a path, in addresses, by an option, a variable or a context.

use serde_json::json;

use crate::harness::Cluster;
use crate::scripts::{stderr_of, stdout_of};

#[tokio::test]
async fn every_route_works_below_the_address_of_default() {
    let cluster = Cluster::start(1).await;
    cluster.post(1, "/db/default/v1/tables", json!({"name": "t", "columns": ["v:int"]})).await.expect(201);
    cluster.request(1, "PUT", "/db/default//v1/tables/t/rows/a%2Fb", Some(json!({"data": {"v": 7}}))).await.expect(201);
    assert_eq!(cluster.get(1, "/v1/tables/t/rows/a%2Fb").await.expect(200).json["data"]["v"], 7);
    let select = json!({"requests": [{"type": "execute", "stmt": {"sql": "SELECT v FROM t"}}]});
    for path in ["/db/default/v2/pipeline", "/db/default/level/leader/v2/pipeline"] {
        let answer = cluster.post(1, path, select.clone()).await.expect(200);
        assert_eq!(answer.json["results"][0]["response"]["result"]["rows"][0][0]["value"], "7", "{path}");
    }

    assert_eq!(cluster.get(1, "/db/shop/v1/tables").await.expect(404).code(), "database_not_found");
    assert_eq!(cluster.get(1, "/db/Shop/v1/tables").await.expect(400).code(), "bad_name");
    for path in ["/db/shop", "/db/shop/readyz", "/db/shop/v1/nodes"] {
        cluster.get(1, path).await.expect(200);
    }
    let without_slash = cluster.post(1, "/db/v2/pipeline", select).await.expect(404);
    assert!(without_slash.json["message"].as_str().unwrap().contains("last slash"), "{}", without_slash.json);
}

#[tokio::test]
async fn the_option_decides_and_all_else_has_to_agree() {
    let cluster = Cluster::start(1).await;
    let node = cluster.endpoints();
    stdout_of(&cluster, &format!("ddb table create t id; ddb context add shop -e {node} --database shop"));
    for start in [
        "ddb --database default".into(),
        "DDB_DATABASE=default ddb --local".into(),
        format!("DDB_DATABASE=default ddb -e {node}/db/default"),
        format!("DDB_DATABASE=shop ddb -e {node}/db/other/ --database default"),
        "ddb --context shop --database default".into(),
    ] {
        let script = format!("{start} table list --keys-only; echo table list --keys-only | {start} shell");
        assert_eq!(stdout_of(&cluster, &script), "t\nt\n", "{start}");
    }
    for (start, code, said) in [
        ("ddb --database shop".into(), 4, "database \"shop\" does not exist"),
        ("DDB_DATABASE=shop ddb --local".into(), 4, "database \"shop\" does not exist"),
        ("ddb --context shop".into(), 4, "database \"shop\" does not exist"),
        ("DDB_DATABASE=default ddb --context shop".into(), 2, "DDB_DATABASE names database \"default\""),
        (format!("ddb -e {node},{node}/db/default/"), 2, "do not name the same database"),
        ("DDB_DATABASE= ddb".into(), 2, "DDB_DATABASE is empty"),
        ("ddb --database ''".into(), 2, "--database is empty"),
        ("ddb --database ../x".into(), 2, "not a valid name"),
    ] {
        let stderr = stderr_of(&cluster, &format!("{start} table list"), code);
        assert!(stderr.contains(said), "{start}: {stderr}");
    }
    assert!(stdout_of(&cluster, "ddb context list -o raw").contains(&format!("{node}/db/shop/")));
    assert!(stderr_of(&cluster, &format!("ddb node add 2 {node}/db/shop/"), 2).contains("it names a database"));
    let passed_on =
        "ddb --context shop --database default lock a -- sh -c 'echo $DDB_DATABASE; ddb table list --keys-only'";
    assert_eq!(stdout_of(&cluster, passed_on), "default\nddb_locks\nt\n");
}
