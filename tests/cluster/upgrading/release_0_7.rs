//! The archive and the backups of release 0.7. The archive's full copy has the databases `shop` and `gone`. Its log drops
//! `gone`, creates `late` and a user, and in `shop` drops a column, inserts a row and undoes that drop.

use std::path::Path;

use serde_json::json;

use super::formats::copy;
use crate::drivers::hrana::{Stream, execute};
use crate::harness::{Cluster, eventually};
use crate::start::check;

const RESTORED: &str = r#"ddb database list -o csv | cut -d, -f1 => name default late shop
    rows 'SELECT * FROM own' => 1,Ahmed
    rows --database late 'SELECT v FROM t' => 7
    rows --database shop "SELECT id, note FROM vector_top_k('near', '[0,0]', 9) JOIN docs USING (id)" => 2,b 3, 1,a
    ddb user list -o csv --no-header => app,shop/write:docs,false"#;

/// An empty node, with a copy of this directory of the fixture in its home.
async fn start_beside(directory: &str) -> Cluster {
    let cluster = Cluster::start(1).await;
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/formats/0.7");
    copy(&fixture.join(directory), &cluster.path().join(directory));
    cluster
}

#[tokio::test]
#[ignore = "slow"]
async fn backups_of_edition_7_restore() {
    let cluster = start_beside("backups").await;
    check(&cluster, "", &format!("ddb restore --all-databases backups\n{RESTORED}"));
}

#[tokio::test]
#[ignore = "slow"]
async fn archive_of_edition_7_restores_all_databases_and_earlier_moments() {
    let cluster = start_beside("archive").await;
    check(&cluster, "", &format!("ddb restore --all-databases --archive archive\n{RESTORED}"));
    let earlier = "ddb --database gone archive extract archive gone.ddb --at 1
        rows --backup gone.ddb 'SELECT v FROM t' => gone
        ddb --database shop archive extract archive shop.ddb --at 3
        rows --backup shop.ddb 'SELECT * FROM docs WHERE id = 3' => 3,AAAAQAAAAEA=";
    check(&cluster, "", earlier);
}

/// Shows that the keys of `kids` and `strays` were resumed with their orphans, and that the key of `loose` is still off.
const RESUMED: &str = "ddb table show kids ~> 0 foreign key by_p (p)
    rows 'PRAGMA foreign_key_check' => kids,2,p,0 strays,1,gone,0
    sql 'INSERT INTO kids VALUES (77)' ~> 5 by_p
    sql 'INSERT INTO strays VALUES (77)' ~> 5 foreign key
    sql 'INSERT INTO loose VALUES (77)'
    sql 'DELETE FROM p'
    rows 'SELECT p FROM kids' => 2";

#[tokio::test]
async fn suspended_keys_are_enforced_from_edition_8_on() {
    let mut cluster = Cluster::prepare(1, json!({"cluster": "bar"}));
    copy(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/formats/0.7/suspended/node"), &cluster.data(1));
    cluster.spawn(1);
    cluster.led_by(1).await;
    let mut stream = Stream::default();
    let family = [
        ("CREATE TABLE a (id INTEGER PRIMARY KEY)", "ok"),
        ("CREATE TABLE b (a INT REFERENCES a)", "ok"),
        ("INSERT INTO a VALUES (1)", "ok"),
        ("INSERT INTO b VALUES (1)", "ok"),
        ("PRAGMA foreign_keys = OFF", "ok"),
    ];
    stream.expect(&cluster, &family).await;
    let refused = stream.request(&cluster, execute("DROP TABLE a")).await;
    assert!(refused["error"]["message"].to_string().contains("upgrade finish"), "{refused}");

    cluster.type_in("upgrade finish --yes", 0);
    stream.expect(&cluster, &[("DROP TABLE a", "ok"), ("DROP TABLE b", "ok")]).await;
    for database in ["default", "shop"] {
        let path = format!("/db/{database}/v1/tables/kids");
        let is_ready = async || cluster.get(1, &path).await.json["indexes"][0]["state"] == "ready";
        eventually("the index of the key", async || is_ready().await.then_some(())).await;
        check(&cluster, &format!("export DDB_DATABASE={database}"), RESUMED);
    }
}

#[tokio::test]
async fn suspended_keys_of_a_backup_are_enforced() {
    let cluster = start_beside("suspended").await;
    let restore = "ddb restore suspended/backup.ddb
        ddb restore suspended/backup.ddb --table kids --as copy
        ddb table show copy ~> 0 by_p (p) references p (id), on delete cascade, not enforced
        ddb table drop copy --yes";
    check(&cluster, "", &format!("{restore}\n{RESUMED}"));
}
