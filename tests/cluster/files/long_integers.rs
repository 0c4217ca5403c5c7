//! JSON integers beyond 64 bits keep their digits.

use crate::harness::Cluster;
use crate::start::check;

#[tokio::test]
async fn long_integers_of_json_keep_their_digits() {
    let cluster = Cluster::start(1).await;
    let transcript = r#"lines "{\"id\":1,\"hash\":$N,\"doc\":[$N]}" '{"id":2,"hash":7}' > file
        ddb import t file --create ~> 0 id:int hash:text doc:json
        ddb export t => {"id":1,"hash":"18446744073709551615","doc":[18446744073709551615]} {"id":2,"hash":"7","doc":null}
        ddb export t > before; ddb export t -o csv | ddb import t - --replace-table --yes; ddb export t | cmp before
        ddb dump > dump.sql; ddb table drop t --yes; ddb import --all dump.sql; ddb export t | cmp before
        sql 'PRAGMA sqlite_types = EXACT; CREATE TABLE app (id INTEGER PRIMARY KEY, hash TEXT, doc TEXT)'
        ddb -q import app file; rows 'SELECT * FROM app' => 1,18446744073709551615,[18446744073709551615] 2,7,
        ddb import ints file --create --type hash:int ~> 8 a text column keeps all its digits"#;
    check(&cluster, "N=18446744073709551615", transcript);
}
