//! Commands that take one request, because the node does their work.

use serde_json::{Value, json};

use crate::harness::Cluster;
use crate::security::{closed, saved_token, token};
use crate::start::check;

/// How many requests node 1 has answered, apart from those for its metrics.
async fn requests(cluster: &Cluster) -> u64 {
    let metrics = cluster.get(1, "/metrics").await.text;
    let counted =
        metrics.lines().filter(|line| line.starts_with("ddb_http_requests_total") && !line.contains("/metrics"));
    counted.filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok()).sum()
}

/// Runs each command, and requires one request and this text in its output.
async fn assert_one_request_each(cluster: &Cluster, commands: &[(&str, &str)]) {
    for (command, wanted) in commands {
        let before = requests(cluster).await;
        let output = cluster.type_in(command, 0);
        assert!(output.contains(wanted), "{command}: {output}");
        assert_eq!(requests(cluster).await - before, 1, "{command}");
    }
}

#[tokio::test]
async fn search_of_a_view_is_one_request() {
    let cluster = Cluster::start(1).await;
    let schema = "CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER, name TEXT COLLATE NOCASE, at DATETIME);
        INSERT INTO t VALUES (1, 1, 'a', NULL), (2, 2, 'B', '2020-01-01 00:00:00'), (3, 3, 'c', NULL);
        CREATE VIEW v AS SELECT * FROM t";
    cluster.ddb(&["sql", "--write", schema]).assert().success();
    let commands = [
        ("search v n.gt=1 --columns id -o csv", "id\n2\n3\n"),
        ("search v name.ge=b --order -name --keys-only", "3\n2\n"),
        ("search v at.lt=now --count", "1\n"),
    ];
    assert_one_request_each(&cluster, &commands).await;
}

#[tokio::test]
async fn write_with_typed_words_is_one_request() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("table create t id:int paid:bool n:int at:timestamp", 0);
    let commands = [
        ("insert t 2 paid=yes", "inserted row 2"),
        ("insert t --generate-id paid=no n=3.0", "3"),
        ("update t 2 --if paid=yes at=2024-06-01", "updated row 2"),
    ];
    assert_one_request_each(&cluster, &commands).await;
    assert_eq!(cluster.type_in("search t -o csv --no-header", 0), "2,true,,2024-06-01T00:00:00Z\n3,false,3,\n");
}

#[tokio::test]
async fn http_converts_words_only_if_it_asks_for_that() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("table create t id:int paid:bool x:float", 0);
    let put = async |query: &str, key: &str, text: Value| {
        let path = format!("/v1/tables/t/rows/1{query}");
        let body = Some(json!({ "text": text }));
        cluster.send(1, "PUT", &path, &[("idempotency-key", key)], body).await.unwrap()
    };
    assert_eq!(put("", "strict", json!({"paid": "yes"})).await.code(), "type_mismatch");
    let first = put("?convert=true", "typed", json!({"paid": "yes"})).await.expect(201);
    assert_eq!(put("?convert=true", "typed", json!({"paid": "yes"})).await.text, first.text);
    // The key stands for the words as they were sent.
    assert!(put("?convert=true", "typed", json!({"paid": "true"})).await.status >= 400);
    assert!(put("?convert=true", "long", json!({"x": "9007199254740993"})).await.text.contains("more digits"));
    assert!(put("?convert=true", "null", json!({"x": "null"})).await.text.contains("x:=null"));
}

#[tokio::test]
async fn typed_words_are_converted_in_transactions_databases_and_dry_runs() {
    let transcript = r#"ddb database create shop
        @ export DDB_DATABASE=shop
        ddb table create t id:int paid:bool
        lines BEGIN\; 'insert t 1 paid=yes' 'insert t 2 paid=N' COMMIT\; | ddb -q shell; rows 'SELECT * FROM t' => 1,1 2,0
        lines BEGIN\; 'insert t 3 paid=maybe' COMMIT\; | ddb -q shell ~> 8 holds true or false
        sql 'CREATE TABLE e (id INTEGER PRIMARY KEY, n INTEGER)'; ddb -q insert e id=007 n=3.0; ddb -q insert e 8 id=008
        rows 'SELECT * FROM e' => 7,3 8,
        ddb insert e 9 n=x ~> 8 holds a 64-bit integer
        ddb update t --all paid=y --dry-run; ddb update t --all paid=maybe --yes ~> 8 holds true or false
        ddb -q update t --where paid=no paid=y --yes; ddb search t paid=yes --count => 2"#;
    check(&Cluster::start(1).await, "", transcript);
}

#[tokio::test]
async fn upsert_is_one_request() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("table create t id:int n:int:default=10 paid:bool", 0);
    let commands = [
        ("update t 3 --upsert n=3", "inserted row 3 into t"),
        ("update t 3 --upsert n+=1", "updated row 3 in t"),
        ("update t 4 --upsert n+=1 paid=yes", "inserted row 4 into t"),
    ];
    assert_one_request_each(&cluster, &commands).await;
    assert_eq!(cluster.type_in("search t -o csv --no-header", 0), "3,4,\n4,11,true\n");
}

#[tokio::test]
async fn repeated_upsert_takes_effect_once() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("table create t id:int n:int", 0);
    let send = async |query: &str, key: &str| {
        let body = json!({"operations": [{"update": {"table": "t", "row_id": 1, "increment": {"n": 1}}}]});
        let path = format!("/v1/transactions?{query}");
        cluster.send(1, "POST", &path, &[("idempotency-key", key)], Some(body)).await.unwrap()
    };
    assert_eq!(send("upsert=true&dry_run=true", "a").await.json["results"][0]["effect"], "inserted");
    assert_eq!(cluster.type_in("search t --count", 0), "0\n");
    for (key, effect) in [("a", "inserted"), ("b", "updated"), ("a", "inserted"), ("b", "updated")] {
        assert_eq!(send("upsert=true", key).await.json["results"][0]["effect"], effect, "{key}");
    }
    assert!(send("upsert=false", "b").await.status >= 400, "a plain update is another request");
    assert_eq!(cluster.type_in("search t -o csv", 0), "id,n\n1,2\n");
}

#[tokio::test]
async fn upsert_joins_an_open_transaction() {
    let transcript = r#"ddb database create shop
        @ export DDB_DATABASE=shop
        ddb table create t id:int n:int:default=10
        lines BEGIN\; 'update t 1 n+=1 --upsert' 'update t 1 n+=1 --upsert' COMMIT\; | ddb -q shell; rows 'SELECT * FROM t' => 1,12
        lines BEGIN\; 'update t 2 n=1 --upsert' ROLLBACK\; | ddb -q shell; rows 'SELECT * FROM t' => 1,12"#;
    check(&Cluster::start(1).await, "", transcript);
}

#[tokio::test]
async fn node_does_the_work_of_a_command_with_the_rights_of_its_user() {
    let cluster = closed(1).await;
    let mut prelude = format!("export DDB_TOKEN={}\n", saved_token(&cluster));
    for (user, rights) in
        [("writer", "write:t"), ("adder", "insert:t"), ("reader", "read:t read:v"), ("other", "read:x")]
    {
        prelude += &format!("{user}() {{ DDB_TOKEN={} ddb \"$@\"; }}\n", token(&cluster, user, rights));
    }
    let transcript = r#"ddb table create t id:int paid:bool; sql 'CREATE VIEW v AS SELECT * FROM t'
        writer update t 1 paid=yes --upsert; adder insert t 2 paid=no
        adder update t 3 paid=yes --upsert ~> 9
        reader insert t 3 paid=maybe ~> 9
        adder insert t 3 paid=maybe 2>&1 | grep -c holds || true => 0
        reader search v paid=yes --keys-only => 1
        other search v ~> 9"#;
    check(&cluster, &prelude, transcript);
}
