//! Whatever reads a text file or stdin takes UTF-8 with a byte-order mark, and UTF-16.

use crate::harness::Cluster;
use crate::start::check;

#[tokio::test]
async fn ids_dumps_tokens_and_cursors_may_have_a_byte_order_mark() {
    let cluster = Cluster::start(1).await;
    check(&cluster, "", "ddb table create events id; ddb insert events first");
    let encodings: [fn(String) -> Vec<u8>; 2] =
        [String::into_bytes, |text| text.encode_utf16().flat_map(u16::to_le_bytes).collect()];
    for encode in encodings {
        for (file, text) in [
            ("dump", "CREATE TABLE t (id TEXT PRIMARY KEY);\r\nINSERT INTO t VALUES ('a'), ('上'), ('é');\r\n"),
            ("ids", "a\r\n上\r\n"),
            ("token", "ddb_abc\r\n"),
            ("cursor", "1\r\n"),
        ] {
            std::fs::write(cluster.path().join(file), encode(format!("\u{feff}{text}"))).expect("a file");
        }
        let transcript = "ddb import --all dump
            ddb -q delete t - --yes --key < ids; rows 'SELECT id FROM t' => é
            ddb table list --token-file token
            ddb watch events --cursor cursor --no-follow -o jsonl ~> 0 first
            ddb table drop t --yes";
        check(&cluster, "", transcript);
    }
}
