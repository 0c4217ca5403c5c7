//! Constraints and the types of edition 3 beside files, expiry, backups, migrations and rights.

use crate::harness::Cluster;
use crate::scripts::{stderr_of, stdout_of};

const SHOP: &str = r#"ddb -q sql --write -f - <<END
    PRAGMA sqlite_types = OFF;
    CREATE TABLE users (id INTEGER PRIMARY KEY, until TIMESTAMP);
    CREATE TABLE orders (id INTEGER PRIMARY KEY, owner INT REFERENCES users, total DECIMAL(6,2) CHECK (total > 0), photo BLOB,
        "paid at" TIMESTAMP DEFAULT CURRENT_TIMESTAMP);
    CREATE TABLE carts (id INTEGER PRIMARY KEY, owner INT REFERENCES users ON DELETE CASCADE);
    INSERT INTO users (id) VALUES (1), (2), (3); INSERT INTO carts VALUES (1, 2), (2, 3);
    INSERT INTO orders VALUES (1, 1, 12.5, unbase64('1234'), NULL), (2, 1, 1, unbase64('null'), NULL)
END"#;

const ORDERS: &str = "id,owner,total,photo,paid at\n1,1,12.50,1234,\n2,1,1.00,null,\n";

async fn shop(nodes: u64) -> Cluster {
    let cluster = Cluster::start(nodes).await;
    stdout_of(&cluster, SHOP);
    cluster
}

#[tokio::test]
async fn rows_come_back_equal_from_each_kind_of_file() {
    let cluster = shop(1).await;
    let script = r#"ddb export orders -o csv > o.csv; ddb export orders -o jsonl > o.jsonl; ddb -q export orders --into o.db
        for file in o.csv o.jsonl o.db; do
            ddb -q import orders $file --replace-table --yes; ddb search orders --order 'paid at,id' -o csv
        done
        ddb dump > all.sql; ddb -q backup all.ddb
        ddb demo --nodes 1 -- sh -ec 'ddb -q import --all all.sql; ddb export orders -o csv'
        ddb -q delete orders --all --yes; ddb -q delete users 1
        ddb -q restore all.ddb --table orders,users --replace --yes; ddb export orders -o csv"#;
    assert_eq!(stdout_of(&cluster, script), ORDERS.repeat(5));
    assert!(stderr_of(&cluster, "ddb import --all all.sql", 5).contains("already exists"));
}

#[tokio::test]
async fn a_violation_has_its_exit_code_on_every_route() {
    let cluster = shop(1).await;
    let stored = || stdout_of(&cluster, "ddb verify -o json | grep -o '\"tables\": *[0-9]*'");
    let before = stored();
    for (script, code, said) in [
        ("ddb insert orders 3 owner=9", 5, "refers to no row of table \"users\""),
        ("ddb update orders --all --yes total=0", 8, "orders_total_check"),
        ("ddb delete users 1", 5, "still referenced"),
        ("ddb table drop users --yes", 5, "still referenced"),
        ("printf 'id,owner\n3,9\n' | ddb import orders -", 8, "line 2"),
        ("printf 'id\n3\n' | ddb import users - --replace-table --yes", 5, "still referenced"),
        (r#"echo '{"insert":{"table":"orders","row_id":3,"data":{"owner":9}}}' | ddb txn -f -"#, 5, "line 1"),
    ] {
        let stderr = stderr_of(&cluster, script, code);
        assert!(stderr.contains(said), "{script}: {stderr}");
    }
    assert_eq!(stdout_of(&cluster, "ddb export orders -o csv"), ORDERS);
    assert_eq!(stored(), before, "the refused replacement is left behind");
}

#[tokio::test]
async fn an_expired_parent_runs_its_actions_or_stays() {
    let cluster = shop(3).await;
    let script =
        "ddb -q table alter users ttl until --yes; ddb -q update users --where id.le=2 until=2000-01-01T00:00:00Z --yes
        until [ $(ddb search carts --count) = 1 ]; do sleep 0.1; done; ddb search users --keys-only
        ddb -q delete orders --all --yes
        until [ $(ddb search users --count) = 1 ]; do sleep 0.1; done; ddb -q verify > /dev/null";
    assert_eq!(stdout_of(&cluster, script), "1\n3\n");
}

#[tokio::test]
async fn a_migration_adds_a_check_to_a_large_table() {
    let cluster = Cluster::start(1).await;
    let script = "ddb -q table create big id:int n:int; (echo id,n; seq 10001 | sed 's/.*/&,&/') | ddb -q import big -
        mkdir m; echo 'ALTER TABLE big ADD CHECK (n > 0)' > m/1.sql; echo 'ALTER TABLE big ADD CHECK (n < 10001)' > m/2.sql
        ddb migrate m";
    assert!(stderr_of(&cluster, script, 8).contains("row \"10001\""));
    assert!(stderr_of(&cluster, "ddb insert big 0 n=0", 8).contains("check constraint"));
    stdout_of(&cluster, "ddb insert big 0 n=20000");
}

#[tokio::test]
async fn a_demo_loads_parents_first_and_an_import_can_keep_letters() {
    let cluster = Cluster::start(1).await;
    let script = r"mkdir all; echo 'PRAGMA sqlite_types = OFF; CREATE TABLE z (id INT); CREATE TABLE a (id INT, z INT REFERENCES z)' > all/1.sql
        printf 'id,z\n1,7\n' > all/a.csv; printf 'id\n7\n' > all/z.csv; printf 'id,Straße Nr.\n1,2\n' > n.csv
        ddb demo --nodes 1 --load all -- ddb search a --count
        ddb import plain n.csv --create 2>&1 | grep -c -e --keep-names; ddb export plain -o csv
        ddb -q import kept n.csv --create --keep-names; ddb -q import kept n.csv --resume; ddb export kept -o csv";
    assert_eq!(stdout_of(&cluster, script), "1\n1\nid,Stra_e_Nr\n1,2\nid,Straße_Nr\n1,2\n");
}

#[tokio::test]
async fn who_may_only_insert_sends_the_bytes_of_a_file() {
    let cluster = shop(1).await;
    let script = "echo 'correct horse battery' > password; ddb -q user create boss admin --password-file password
        ddb -q login boss --password-file password; ddb -q token create adds insert:orders > adds; ddb -q auth on --yes
        printf AAAA > file; ddb -q --token-file adds insert orders 3 photo@=file
        ddb search orders id=3 --columns photo -o raw";
    assert_eq!(stdout_of(&cluster, script), "QUFBQQ==\n");
}
