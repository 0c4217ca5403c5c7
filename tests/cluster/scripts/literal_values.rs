//! `--literal` and `DDB_LITERAL`: generated values pass through bash and are stored as they are.

use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use serde_json::json;

use crate::harness::{Cluster, ddb};

const PARTS: [&str; 16] =
    ["@", "note.txt", "-", "=", ":=", " ", "\n", "'", "\"", "\\", "$(touch ran)", "*", "--", "“é”", "null", "+1"];

const SCRIPT: &str = r#"
    set -e
    n=0
    for value; do
        n=$((n + 1))
        "$0" insert t $n a="$value" --literal
        DDB_LITERAL=1 "$0" update t $n b="$value"
        "$0" --literal update t --where id=$n c="$value" --yes
        DDB_LITERAL=1 "$0" sql --write "UPDATE t SET d = :v WHERE id = $n" --param v="$value"
    done
"#;

async fn send_literals(count: usize) {
    let (cluster, mut rng) = (Cluster::start(1).await, StdRng::seed_from_u64(1));
    cluster.type_in("table create t id:int a:text b:text c:text d:text photo:bytes", 0);
    std::fs::write(cluster.path().join("note.txt"), "\"secret\"").unwrap();
    let mut values = ["@note.txt", "@@ -1 +1 @@", "@-", "@", ""].map(String::from).to_vec();
    for start in ["@", "@@", ""].repeat(3) {
        values.push((0..5).fold(start.to_string(), |text, _| text + PARTS.choose(&mut rng).unwrap()));
    }
    values.truncate(count);
    let mut bash = assert_cmd::Command::new("bash");
    bash.args(["-c", SCRIPT]).arg(ddb()).args(&values).env("DDB_ENDPOINTS", cluster.endpoints());
    bash.current_dir(cluster.path()).assert().success();
    for (id, value) in (1..).zip(&values) {
        let row = cluster.get(1, &format!("/v1/tables/t/rows/{id}")).await.json;
        assert_eq!(row["data"], json!({"id": id, "a": value, "b": value, "c": value, "d": value, "photo": null}));
    }
    cluster.type_in("update t 1 photo=@note.txt --literal", 8);
    cluster.type_in("update t 1 a:=@note.txt --literal", 2);
    cluster.type_in("update t 1 a@=note.txt --literal", 2);
    cluster.type_in("update t 1 photo@=note.txt --literal", 2);
    let script = "update t 2 a=@note.txt\n\\set literal off\nupdate t 2 b@=note.txt\n";
    cluster.ddb(&["shell", "--literal"]).write_stdin(script).assert().success();
    assert_eq!(cluster.type_in("get t 2 --columns a", 0), "@note.txt\n");
    assert_eq!(cluster.type_in("get t 2 --columns b", 0), "\"secret\"\n");
}

#[tokio::test]
#[ignore = "slow"]
async fn literal_values_from_bash_name_no_file() {
    send_literals(usize::MAX).await;
}

#[tokio::test]
async fn two_literal_values_name_no_file() {
    send_literals(2).await;
}

#[tokio::test]
async fn only_the_left_side_names_a_file() {
    let cluster = Cluster::start(1).await;
    let transcript = r#"ddb table create t id:int a:text photo:bytes; printf '"secret"' > note.txt
        ddb insert t 1 a=@note.txt ~> 2 write a@=FILE; to keep the value as it is add --literal
        ddb insert t 1 a:=@note.txt ~> 2 write a:@=FILE
        ddb insert t a=@note.txt ~> 2 write a@=FILE
        ddb sql 'SELECT :v' --param v=@note.txt ~> 2 write v@=FILE
        echo 'insert t 1 photo=@note.txt' | ddb shell ~> 2 write photo@=FILE
        ddb insert t a@=note.txt ~> 2 the row id is missing
        ddb insert t 1 a:@=note.txt photo@=note.txt -q; rows 'SELECT a, length(photo) FROM t' => secret,8
        echo 7 | rows 'SELECT :v + 1' --param v:@=- => 8
        ddb search t a=@note.txt --count => 0"#;
    crate::start::check(&cluster, "", transcript);
}
