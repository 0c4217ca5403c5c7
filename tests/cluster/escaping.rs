//! Tests that values control neither a terminal nor a spreadsheet.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

use serde_json::json;

use crate::harness::{Cluster, ddb};
use crate::terminal::Terminal;

#[tokio::test]
async fn json_is_escaped_on_a_terminal_and_unchanged_in_a_pipe() {
    let (cluster, text) = (Cluster::start(1).await, "a\u{9b}\u{7f}\u{202e}z");
    cluster
        .post(1, "/v1/tables", json!({"name": "t", "columns": ["id", format!("x:text:default={text}")]}))
        .await
        .expect(201);
    cluster.type_in("insert t 1", 0);
    let watch = "watch t --initial --no-follow";
    let failing = format!("{watch} --exec false --attempts 1 --keep-going");
    for words in [format!("{watch} -o json"), format!("{watch} -o jsonl"), failing, "table show t -o json".into()] {
        assert!(cluster.type_in(&words, 0).contains(text), "{words}");
        let args: Vec<&str> = words.split(' ').collect();
        let prepare = |command: &mut std::process::Command| _ = command.env("DDB_ENDPOINTS", cluster.endpoints());
        Terminal::start(ddb().to_str().unwrap(), &args, prepare).wait_for(r"a\u009b\u007f\u202ez");
    }
}

#[tokio::test]
async fn the_excel_format_over_http_is_that_of_the_commands() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("table create t x:text n:int", 0);
    cluster.type_in("insert t @a x==1+1 n=-1", 0);
    let excel = "\u{feff}row_id,x,n\n'@a,'=1+1,-1\n";
    assert_eq!(cluster.type_in("export t -o excel -q", 0), excel);
    for path in ["/v1/tables/t/export?", "/v1/sql?query=SELECT%20*%20FROM%20t&"] {
        let get = async |format: &str| {
            let answer = cluster.http.get(cluster.url(1, &format!("{path}format={format}"))).send().await.unwrap();
            answer.bytes().await.unwrap()
        };
        assert_eq!(get("excel").await, excel);
        assert_eq!(get("csv").await, "row_id,x,n\n@a,=1+1,-1\n");
    }
}
