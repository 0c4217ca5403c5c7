//! Commands that take one request, because the node does their work.

use crate::harness::Cluster;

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
