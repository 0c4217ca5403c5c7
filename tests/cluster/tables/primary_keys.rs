//! Commands and imports that find rows by a primary key that is not the row id.

use serde_json::{Value, json};

use crate::harness::Cluster;
use crate::start::check;

const SCHEMA: &str = "
    PRAGMA sqlite_types = OFF;
    CREATE TABLE users (user_id INTEGER PRIMARY KEY, name TEXT); INSERT INTO users VALUES (1, 'a');
    CREATE TABLE cfg (key TEXT COLLATE NOCASE PRIMARY KEY, value TEXT, n INT DEFAULT 0); INSERT INTO cfg VALUES ('k', 'v', 5);
    CREATE TABLE pairs (id INTEGER UNIQUE, a, b TEXT, v INT, PRIMARY KEY (a, b)); INSERT INTO pairs VALUES (4, 1, 'x,y', 0)";

async fn start() -> Cluster {
    let cluster = Cluster::start(1).await;
    cluster.ddb(&["sql", "--write", SCHEMA]).assert().success();
    cluster
}

fn rows(cluster: &Cluster, table: &str) -> String {
    let query = format!("SELECT * FROM {table} ORDER BY 1");
    let output = cluster.ddb(&["sql", &query, "-o", "csv", "--no-header"]).output().unwrap();
    String::from_utf8(output.stdout).unwrap().trim().replace('\n', " ")
}

async fn merge(cluster: &Cluster, key: &str, options: &str, csv: &str) -> Value {
    let url = cluster.url(1, &format!("/v1/tables/cfg/import?format=csv&on_conflict=update&timeout=20s{options}"));
    let request = cluster.http.post(url).header("idempotency-key", key).header("content-type", "text/csv");
    let answer = request.body(csv.to_string()).send().await.unwrap().text().await.unwrap();
    assert!(!answer.contains("\"error\""), "{answer}");
    serde_json::from_str(&answer).unwrap()
}

#[tokio::test]
async fn key_option_names_rows_by_their_primary_key() {
    let cluster = start().await;
    for (words, code) in [
        ("get users 1", 4),
        ("update users 1 name=x", 4),
        ("update users 1 name=x --if name=a", 5),
        ("delete cfg k", 4),
        ("delete cfg k --if-exists -q", 0),
    ] {
        assert!(cluster.type_in(words, code).contains("--key"), "{words}");
    }
    let from_stdin =
        |option: &str| cluster.ddb(&["delete", "users", "-", "--yes", option]).write_stdin("5\n1\n2\n").assert();
    from_stdin("--if-exists").success().stderr(predicates::str::contains("--key"));
    assert!(!cluster.type_in("get users 9", 4).contains("--key"));
    assert!(cluster.type_in("insert users 7 name=b -q", 0).contains("user_id=7"));
    assert_eq!(cluster.type_in("insert users 1 user_id=8 -q", 0), "");
    assert_eq!(cluster.type_in("get users 1 --key --columns name", 0), "a\n");
    cluster.type_in("get users 7 --key", 4);
    cluster.type_in("update users 7 --key name=c", 4);
    cluster.type_in("update users 1 --key name=c --if name=b", 5);
    cluster.type_in("update users 1 --key name=c --if name=a", 0);
    assert_eq!(rows(&cluster, "users"), "1,c 2,b 8,");
    assert_eq!(cluster.type_in("update pairs 1,x,y --key v+=2 --returning v", 0), "2\n");
    cluster.type_in("delete pairs 1 --key", 2);
    cluster.type_in("delete cfg missing K --key --if-exists", 0);
    from_stdin("--key").code(4);
    assert_eq!([rows(&cluster, "cfg"), rows(&cluster, "users")], ["", "8,"]);
}

#[tokio::test]
async fn import_without_row_ids_matches_by_the_primary_key() {
    let cluster = start().await;
    let refused = cluster.ddb(&["import", "cfg", "-"]).write_stdin("key,value\nk,w\n").assert().code(5);
    refused.stderr(predicates::str::contains("--on-conflict update"));
    let mixed = "{\"key\":\"z\"}\n{\"row_id\":\"r\",\"key\":\"y\"}\n{\"key\":\"y\",\"n\":1}";
    for (table, options, file, code, expected) in [
        ("cfg", "update --dry-run", "key,value\nk,w", 0, "k,v,5"),
        ("cfg", "update", "key,value\nk,w\nm,1\nm,2", 0, "k,w,5 m,2,0"),
        ("cfg", "skip", "key,value\nK,x\nn,3\nN,4", 0, "k,w,5 m,2,0 n,3,0"),
        ("cfg", "replace --create", "key,value\nk,y", 0, "k,y,0 m,2,0 n,3,0"),
        ("cfg", "same", "key,value\nk,y", 0, "k,y,0 m,2,0 n,3,0"),
        ("cfg", "same", "key,value\nk,z", 5, "k,y,0 m,2,0 n,3,0"),
        ("cfg", "update", mixed, 0, "k,y,0 m,2,0 n,3,0 y,,1 z,,0"),
        ("users", "update", "name\nb", 8, "1,a"),
        ("users", "update", "user_id,name\n1,b\n,c", 0, "1,b 2,c"),
        ("pairs", "update", "a,b,v\n1,\"x,y\",7\n1,z,8\n1,z,9", 0, "4,1,\"x,y\",7 5,1,z,9"),
    ] {
        let mut import = cluster.ddb(&["import", table, "-", "--on-conflict"]);
        import.args(options.split(' ')).write_stdin(format!("{file}\n")).assert().code(code);
        assert_eq!(rows(&cluster, table), expected, "{options}: {file}");
    }
}

#[tokio::test]
async fn retried_import_by_key_takes_effect_once_and_is_undone_as_one() {
    let cluster = start().await;
    let csv = (0..150).fold("key,n\nk,6\nbad,x\n".to_string(), |csv, n| format!("{csv}new{n},{n}\n"));
    let first = merge(&cluster, "once", "&max_errors=1", &csv).await;
    assert_eq!([&first["inserted"], &first["replaced"], &first["rejected"][0]["line"]], [150, 1, 3]);
    cluster.type_in(&format!("undo {} --yes", first["revision"]), 0);
    assert_eq!(merge(&cluster, "once", "&max_errors=1", &csv).await, first);
    assert_eq!(rows(&cluster, "cfg"), "k,v,5");
}

#[tokio::test]
async fn concurrent_imports_by_key_insert_once_and_spare_renamed_rows() {
    let cluster = start().await;
    for round in 0..15 {
        let csv = format!("key,value\nk,{round}\nnew{round},x\n");
        let import = async |worker: u32| merge(&cluster, &format!("{round}.{worker}"), "", &csv).await;
        let query = format!("UPDATE cfg SET key = 'old{round}', value = 'renamed' WHERE key = 'k'");
        let rename = cluster.post(1, "/v1/sql", json!({"query": query, "write": true}));
        let (renamed, ..) = tokio::join!(rename, import(1), import(2), import(3));
        if renamed.expect(200).json["results"][0]["changed"] == 1 {
            assert_eq!(cluster.type_in(&format!("get cfg old{round} --key --columns value"), 0), "renamed\n");
        }
    }
    let all = rows(&cluster, "cfg");
    assert!(all.matches("new").count() == 15 && all.contains("renamed"), "{all}");
}

#[tokio::test]
async fn update_by_key_follows_a_key_that_moves_to_another_row() {
    let cluster = start().await;
    let replace = "UPDATE cfg SET key = 'old' || (SELECT count(*) FROM cfg), value = n WHERE key = 'k';
        INSERT INTO cfg (key) VALUES ('k')";
    let mut shell = cluster.ddb(&["shell", "--timeout", "30s"]);
    let updates =
        std::thread::spawn(move || shell.write_stdin("update cfg k --key n+=1\n".repeat(20)).assert().success());
    for _ in 0..150 {
        cluster.post(1, "/v1/sql", json!({"query": replace, "write": true})).await.expect(200);
    }
    updates.join().unwrap();
    assert_eq!(rows(&cluster, "(SELECT sum(n), sum(n <> value + 0) FROM cfg)"), "25,0");
}

#[tokio::test]
#[ignore = "slow"]
async fn import_by_key_splits_a_batch_that_changes_large_rows() {
    let cluster = start().await;
    let file =
        |column: &str, value: &str| (0..30).fold(format!("key,{column}\n"), |csv, n| format!("{csv}{n},{value}\n"));
    assert_eq!(merge(&cluster, "fill", "", &file("value", &"x".repeat(200_000))).await["inserted"], 30);
    for _ in 0..2 {
        assert_eq!(merge(&cluster, "change", "", &file("n", "1")).await["replaced"], 30);
    }
    assert_eq!(rows(&cluster, "(SELECT sum(n), sum(length(value)) FROM cfg)"), "35,6000001");
}

#[tokio::test]
async fn import_refuses_to_merge_by_a_column_that_is_not_the_row_id() {
    let transcript = r"sql 'CREATE TABLE e (id INTEGER PRIMARY KEY, nr INT, pay INT); INSERT INTO e VALUES (1, 2, 10), (2, 3, 20)'
        lines nr,pay 2,99 | ddb import e - --id nr --on-conflict update ~> 2 row 1 has nr=2
        rows 'SELECT pay FROM e' => 10 20
        sql 'UPDATE e SET nr = id'; lines nr,pay 2,99 | ddb import e - --id nr --on-conflict update
        rows 'SELECT pay FROM e' => 10 99
        lines a,b DE,DEU > c.csv; ddb import c c.csv --create --id a; ddb import c c.csv --id a --on-conflict update
        ddb import c c.csv --id b --on-conflict update ~> 2 row DE has b=DEU";
    check(&Cluster::start(1).await, "", transcript);
}

#[tokio::test]
async fn import_does_not_merge_strangers_by_their_line_numbers() {
    let transcript = r"sql 'PRAGMA sqlite_types = OFF; CREATE TABLE p (sku TEXT PRIMARY KEY, price INT)'
        lines sku,price A,1 B,2 | ddb import p - --replace-table; ddb export p -o csv > old.csv
        lines sku,price A,5 D,4 | ddb import p - --replace-table --yes
        ddb import p old.csv --on-conflict skip ~> 5 has another primary key
        ddb import p old.csv --on-conflict update ~> 5 --map row_id=
        ddb -q import p old.csv --on-conflict skip --map row_id=; rows 'SELECT * FROM p ORDER BY sku' => A,5 B,2 D,4
        ddb export p | ddb -q import p - --on-conflict update
        @ merge() { lines $1 $2 | ddb -q import p - --on-conflict update ${3-}; rows 'SELECT * FROM p ORDER BY sku'; }
        merge row_id,price 0000000003,6 => A,5 B,2 D,6
        merge row_id,sku 0000000003,E --id=row_id => A,5 B,2 E,6";
    check(&Cluster::start(1).await, "", transcript);
}

#[tokio::test]
async fn replacement_warns_if_it_renumbers_parents() {
    let transcript = r"sql 'CREATE TABLE p (id INTEGER PRIMARY KEY, name TEXT); CREATE TABLE c (p INT REFERENCES p)'
        @ replace() { lines $* | ddb -q import p - --replace-table --yes 2>&1; }
        replace name Ann Bob =>
        sql 'INSERT INTO c VALUES (2)'; replace name Cy Ann Bob ~> 0 rows of table c may refer to other rows
        replace id,name 2,Ann 3,Bob =>";
    check(&Cluster::start(1).await, "", transcript);
}
