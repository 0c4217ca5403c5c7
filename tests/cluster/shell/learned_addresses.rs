//! An address that a cluster names is not used while another cluster answers there.

use serde_json::json;

use super::lasting_commands::{Running, asked};
use crate::harness::{Cluster, eventually};
use crate::security::{PASSWORD, say};

/// Starts a cluster with the usual name at an address; its table `t` has row 1.
async fn other_cluster(address: &str) -> Cluster {
    let mut cluster = Cluster::at(vec![address.trim_start_matches("http://").into()], json!({}));
    cluster.spawn(1);
    cluster.type_in("table create t id v", 0);
    cluster.type_in("insert t 1 v=other", 0);
    cluster_id(&cluster, 1).await;
    cluster
}

async fn cluster_id(cluster: &Cluster, node: u64) -> String {
    let shown = async || {
        let answer = cluster.try_request(node, "GET", "/livez", None).await.ok()?;
        answer.header("ddb-cluster-id").filter(|id| *id != "none").map(String::from)
    };
    eventually("the cluster has an id", shown).await
}

/// The numbers of requests that node 1 has answered, without probes.
async fn requests(cluster: &Cluster) -> Vec<String> {
    let metrics = cluster.get(1, "/metrics").await.text;
    let counted = metrics.lines().filter(|line| line.starts_with("ddb_http_requests_total"));
    let mut lines: Vec<_> = counted.filter(|line| !line.contains("/livez") && !line.contains("/metrics")).collect();
    lines.sort_unstable();
    lines.into_iter().map(String::from).collect()
}

/// Runs a statement in a shell, and waits until it has ended.
fn run(shell: &mut Running, statement: &str) {
    shell.type_in(statement);
    shell.type_in("help dump");
    shell.says("school.db");
}

#[tokio::test(flavor = "multi_thread")]
async fn announced_address_of_another_cluster_gets_no_request() {
    // The node of `test` is reached at one address and announces another, as behind a published port.
    let mut test = Cluster::prepare(1, json!({}));
    let (listen, prod) = (test.endpoints(), other_cluster(&Cluster::prepare(1, json!({})).endpoints()).await);
    test.set_address(1, prod.endpoints());
    test.nodes[0].address.clone_from(&listen);
    test.before = ["sh", "-c", r#"exec "$0" "$@" --listen "$LISTEN""#].map(String::from).to_vec();
    test.launch(1, "LISTEN", listen.trim_start_matches("http://"));
    let id = cluster_id(&test, 1).await;
    test.type_in("table create t id v", 0);
    let before = requests(&prod).await;

    assert!(test.type_in("bench insert --count 1", 6).contains("another cluster"));
    assert!(test.type_in("config reload 1", 3).contains("another cluster"));
    let config = std::fs::read_to_string(test.config()).unwrap();
    std::fs::write(test.config(), config.replace(&prod.endpoints(), &listen)).unwrap();
    for command in ["slow", "doctor"] {
        let output = test.ddb(&[command]).env_remove("DDB_ENDPOINTS").output().unwrap();
        assert!(format!("{output:?}").contains("another cluster"), "{output:?}");
    }
    std::fs::write(test.path().join("password"), PASSWORD).unwrap();
    say(&test, "user create sara admin --password-file password", 0);
    say(&test, "login sara --password-file password", 0);
    assert!(!std::fs::read_to_string(test.path().join("home/ddb/credentials")).unwrap().contains(&prod.endpoints()));
    let lookups = asked(&test, 1).await;
    let _watch = Running::start(&test, 1, "watch t");
    let _worker = Running::start(&test, 1, "delete t --all --limit 1 --wait 1m");
    let mut shell = Running::start(&test, 1, "shell --keep-going");
    run(&mut shell, "table list");
    eventually("all know the members", async || (asked(&test, 1).await >= lookups + 3).then_some(())).await;
    test.kill(1);
    run(&mut shell, "delete t 1 --timeout 1s");
    assert_eq!(requests(&prod).await, before);

    prod.send(1, "DELETE", "/v1/tables/t/rows/1", &[("ddb-cluster-id", &id)], None).await.unwrap().expect(403);
    prod.type_in("get t 1", 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn verified_address_is_dropped_once_another_cluster_takes_it() {
    let mut cluster = Cluster::start(2).await;
    cluster.type_in("table create t id v", 0);
    assert_eq!(cluster_id(&cluster, 1).await, cluster_id(&cluster, 2).await);
    for streams in ["1", "2"] {
        let bench = format!("bench insert -e {} -c 4 --count 20 --streams {streams}", cluster.url(1, ""));
        cluster.type_in(&bench, 0);
    }
    let mut shell = Running::start(&cluster, 1, "shell --keep-going");
    let watch = Running::start(&cluster, 1, "watch t --since 1m --exec env>vars");
    let variables = eventually("the command of the watch gets node 2", async || {
        run(&mut shell, "insert t --generate-id");
        std::fs::read_to_string(cluster.path().join("vars"))
            .ok()
            .filter(|text| text.matches(&cluster.url(2, "")).count() == 2)
    })
    .await;
    cluster.kill(1);
    shell.type_in("status");
    shell.says("as node 2 sees it");
    cluster.kill(2);
    let other = other_cluster(&cluster.url(2, "")).await;
    run(&mut shell, "delete t 1 --timeout 1s");
    let variables = variables.lines().filter(|line| line.starts_with("DDB_")).filter_map(|line| line.split_once('='));
    cluster.ddb(&["delete", "t", "1"]).envs(variables).assert().code(3);
    other.type_in("get t 1", 0);
    drop(watch);
}

#[tokio::test]
async fn all_shards_show_the_same_id() {
    let (main, shard) = tokio::join!(Cluster::start(1), Cluster::start_with(1, json!({"shard": 1})));
    assert_ne!(cluster_id(&main, 1).await, cluster_id(&shard, 101).await);
    main.type_in(&format!("shard add 1 {}", shard.endpoints()), 0);
    assert_eq!(cluster_id(&main, 1).await, cluster_id(&shard, 101).await);
    main.type_in("config reload 101", 0);
}
