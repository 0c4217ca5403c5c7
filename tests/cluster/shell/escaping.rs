//! Tests that values control neither a terminal nor a spreadsheet.

use serde_json::json;

use crate::harness::{Cluster, ddb};
use crate::scripts::{at_home, stdout_of};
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

#[tokio::test]
async fn stored_names_and_schemas_are_escaped_on_a_terminal_and_unchanged_in_a_pipe() {
    let (cluster, text) = (Cluster::start(1).await, "a\u{1b}[7mz");
    let schema = format!(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, x TEXT DEFAULT '{text}', CHECK (x = '{text}'));
        CREATE UNIQUE INDEX partial ON t (x) WHERE x = '{text}'; INSERT INTO t (id) VALUES (1);
        CREATE VIEW v AS SELECT x AS \"{text}\" FROM t"
    );
    cluster.ddb(&["sql", "--write", &schema]).assert().success();
    let query = "ddb sql 'SELECT * FROM v' -o";
    let formats = ["table", "csv", "line", "markdown", "tsv", "excel", "json", "jsonl"];
    let others = [
        "ddb table show t",
        "ddb table list",
        "ddb history t 1",
        "ddb watch t --initial --no-follow",
        "ddb export t -o csv",
        "printf 'id,x\\na\\033[7mz,b\\n' | ddb import t - --max-errors 1",
    ];
    for line in formats.map(|format| format!("{query} {format}")).iter().map(String::as_str).chain(others) {
        let mut terminal = Terminal::start("sh", &["-c", line], |command| at_home(command, &cluster));
        terminal.wait_for_end();
        let shown = terminal.output();
        assert!(shown.contains("[7mz") && !shown.contains('\u{1b}'), "{line}: {shown:?}");
    }
    assert!(stdout_of(&cluster, &format!("{query} table")).contains("│ a\\u{1b}[7mz │\n╞"));
    for format in &formats[1..4] {
        assert!(stdout_of(&cluster, &format!("{query} {format}")).contains(text), "{format}");
    }
}
