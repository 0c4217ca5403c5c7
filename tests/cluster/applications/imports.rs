//! Imports into the tables of applications: retries over HTTP, and the question on a terminal.

use super::run;
use crate::harness::Cluster;
use crate::scripts::{at_home, stdout_of};
use crate::terminal::Terminal;

fn execute(cluster: &Cluster, sql: &str) {
    cluster.ddb(&["sql", "--write", "--yes", sql]).assert().success();
}

#[tokio::test]
async fn retry_of_an_import_does_not_depend_on_the_sample() {
    let cluster = Cluster::start(1).await;
    execute(&cluster, "CREATE TABLE t (id INTEGER PRIMARY KEY, at DATETIME, seen DATE)");
    execute(&cluster, "INSERT INTO t VALUES (1, '2023-11-14T22:13:20Z', '2023-11-14')");
    let url = cluster.url(1, "/v1/tables/t/import?format=auto&dates=%25d.%25m.%25Y");
    let send = format!(
        "printf 'id,at,seen\\n2,31.01.2026,31.01.2026\\n' | curl -s -H 'idempotency-key: k' -H 'content-type: text/csv' \
         --data-binary @- '{url}'"
    );
    let answer = stdout_of(&cluster, &send);
    let row = stdout_of(&cluster, "ddb get t 2 -o csv --no-header");
    assert_eq!(row, "2,2026-01-31T00:00:00Z,2026-01-31\n", "{answer}");
    execute(&cluster, "UPDATE t SET at = '2020-01-01 10:00:00', seen = 1");
    assert_eq!(stdout_of(&cluster, &send), answer);
}

#[tokio::test]
async fn terminal_asks_before_an_import_stores_a_misfit() {
    let cluster = Cluster::start(1).await;
    execute(&cluster, "CREATE TABLE t (id INTEGER PRIMARY KEY, day DATE)");
    for (answer, count) in [("n\r", "0\n"), ("y\r", "1\n")] {
        let script = "unset CI; printf 'id,day\\n1,31.01.2026\\n' >days.csv; ddb import t days.csv";
        let mut terminal = Terminal::start("sh", &["-c", script], |command| at_home(command, &cluster));
        terminal.wait_for("--dates");
        terminal.wait_for("[y/N]");
        terminal.type_keys(answer);
        terminal.wait_for_end();
        assert_eq!(stdout_of(&cluster, "ddb sql 'SELECT count(*) FROM t' -o csv --no-header"), count);
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn late_value_in_a_pipe_stops_the_import() {
    run(&Cluster::start(1).await, "imports", "late_value_in_a_pipe_stops_the_import");
}
