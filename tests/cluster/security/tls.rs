//! The cluster key: nodes authenticate each other by it, and clients trust the certificates signed with it.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use serde_json::{Value, json};

use super::logins::say;
use crate::harness::{Cluster, eventually};

/// The endpoints for clients that use TLS.
fn secure(cluster: &Cluster) -> String {
    cluster.endpoints().replace("http://", "https://")
}

#[tokio::test]
#[ignore = "slow"]
async fn a_cluster_with_a_key_is_closed_from_the_beginning() {
    let mut cluster = Cluster::prepare(3, json!({}));
    std::fs::write(cluster.path().join("password"), "correct horse battery").unwrap();
    say(&cluster, "cert create", 0);
    say(&cluster, "cert create", 5);
    cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
    say(&cluster, "--local wait --for leader --timeout 60s", 0);
    for node in cluster.ids() {
        cluster.get(node, "/v1/status").await.expect(401);
    }
    cluster.says(1, "nobody can log in yet: ddb --local user create YOUR-NAME admin").await;
    say(&cluster, "--local user create sara admin --password-file password", 0);
    let tls = format!("-e {} --ca cluster.crt", secure(&cluster));
    say(&cluster, &format!("login sara --password-file password {tls}"), 0);
    say(&cluster, &format!("table create t id n:int {tls}"), 0);
    say(&cluster, &format!("insert t 1 n=1 {tls}"), 0);
    assert!(say(&cluster, &format!("get t 1 {tls}"), 0).contains('1'));
    let state: Value = serde_json::from_str(&say(&cluster, "--local auth status -o json", 0)).unwrap();
    assert_eq!((&state["mode"], &state["peers"]), (&json!("on"), &json!("on")));

    // Another key is refused, by clients and by nodes.
    std::fs::create_dir(cluster.path().join("other")).unwrap();
    say(&cluster, "cert create --config other/config.json", 0);
    let strange = format!("-e {} --ca other/cluster.crt", secure(&cluster));
    let said = say(&cluster, &format!("get t 1 {strange}"), 3);
    assert!(said.contains("hint: copy cluster.crt from a node's machine"), "{said}");
    cluster.terminate(3);
    let key = cluster.path().join("other/cluster.key");
    cluster.launch(3, "DDB_CLUSTER_KEY", &key.to_string_lossy());
    eventually("a node with another key is kept out", async || {
        let told = say(&cluster, "--local status -o json", 0);
        let status: Value = serde_json::from_str(&told).unwrap();
        (status["nodes"][2]["up"] == false).then_some(())
    })
    .await;
    cluster.says(3, "node 1 has another cluster key").await;
    say(&cluster, &format!("insert t 2 n=2 {tls}"), 0);

    // A node without data knows no users, which says nothing about the cluster's.
    let nobody = |cluster: &Cluster| cluster.log(3).matches("nobody can log in yet").count();
    let before = nobody(&cluster);
    cluster.terminate(3);
    std::fs::remove_dir_all(cluster.data(3)).unwrap();
    cluster.spawn(3);
    cluster.says(3, "run: ddb node replace 3").await;
    assert_eq!(nobody(&cluster), before);
    let request = cluster.http.get(cluster.url(3, "/v1/tables")).basic_auth("sara", Some("correct horse battery"));
    assert_eq!(request.send().await.unwrap().status(), 503);
    let other = format!("-e {} --ca cluster.crt", secure(&cluster).rsplit(',').collect::<Vec<_>>().join(","));
    say(&cluster, &format!("login sara --password-file password {other}"), 0);
}

#[tokio::test]
#[ignore = "slow"]
async fn a_key_is_brought_to_a_running_cluster_node_by_node() {
    let mut cluster = Cluster::start(3).await;
    cluster.type_in("table create t id n:int", 0);
    let said = say(&cluster, &format!("get t 1 -e {}", secure(&cluster)), 3);
    assert!(said.contains("it does not speak TLS\n") && said.contains("hint: write http://"), "{said}");
    say(&cluster, "cert create", 0);
    for node in [2, 3, 1] {
        cluster.terminate(node);
        // The others go on without it.
        cluster.type_in(&format!("insert t {node} n={node} --timeout 30s"), 0);
        cluster.spawn(node);
        cluster.leader().await;
    }
    eventually("all nodes have shown the key", async || {
        (cluster.get(1, "/v1/status").await.json["keyless"] == json!([])).then_some(())
    })
    .await;
    // Logins are still off, and the port accepts both protocols.
    cluster.get(1, "/v1/tables/t/rows/1").await.expect(200);
    let tls = format!("-e {} --ca cluster.crt", secure(&cluster));
    assert!(say(&cluster, &format!("get t 2 {tls}"), 0).contains('2'));

    // Last, the nodes stop accepting plain HTTP, one after the other.
    cluster.use_tls();
    for node in [2, 3, 1] {
        cluster.terminate(node);
        say(&cluster, &format!("insert t 1{node} n={node} --timeout 30s"), 0);
        cluster.spawn(node);
        cluster.leader().await;
    }
    let status = cluster.get(1, "/v1/status").await.expect(200).json;
    let addresses: Vec<&str> =
        status["nodes"].as_array().unwrap().iter().filter_map(|n| n["address"].as_str()).collect();
    assert_eq!(addresses.join(","), cluster.endpoints());
    assert_eq!(status["open"], Value::Null);
    cluster.verify().await;
}

#[tokio::test]
async fn a_node_with_rows_gets_a_key_and_then_tls() {
    let mut cluster = Cluster::start(1).await;
    cluster.commit(1, "CREATE TABLE t (id INTEGER PRIMARY KEY); INSERT INTO t VALUES (1)").await;
    say(&cluster, "cert create", 0);
    cluster.terminate(1);
    cluster.spawn(1);
    cluster.leader().await;
    cluster.use_tls();
    cluster.terminate(1);
    cluster.spawn(1);
    cluster.leader().await;
    assert_eq!(cluster.rows(1, "SELECT id FROM t").await, json!([[1]]));
}

#[tokio::test]
async fn a_running_cluster_without_tables_stays_open_when_it_gets_a_key() {
    let mut cluster = Cluster::start(1).await;
    say(&cluster, "cert create", 0);
    cluster.terminate(1);
    cluster.spawn(1);
    cluster.leader().await;
    cluster.type_in("table create t id n:int", 0);
    let state: Value = serde_json::from_str(&say(&cluster, "auth status -o json", 0)).unwrap();
    assert_eq!((&state["mode"], &state["peers"]), (&json!("off"), &json!("off")));
    // The port accepts TLS as well, so those who do not use it are listed.
    assert!(state["plain"][0]["count"].as_u64().is_some_and(|count| count >= 2), "{state}");
}

#[tokio::test]
#[ignore = "slow"]
async fn an_https_node_accepts_nothing_else_and_reloads_its_key() {
    let mut cluster = Cluster::prepare(1, json!({}));
    std::fs::write(cluster.path().join("password"), "correct horse battery").unwrap();
    say(&cluster, "cert create", 0);
    let plain = cluster.endpoints();
    cluster.use_tls();
    cluster.spawn(1);
    say(&cluster, "--local user create sara admin --password-file password", 0);
    for path in ["/readyz", "/v1/status"] {
        let mut socket = TcpStream::connect(plain.trim_start_matches("http://")).unwrap();
        write!(socket, "GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n").unwrap();
        let mut answer = String::new();
        socket.read_to_string(&mut answer).unwrap();
        assert!(answer.starts_with("HTTP/1.1 400") && answer.contains("\"tls_required\""), "{answer}");
    }
    let said = say(&cluster, &format!("status -e {plain}"), 3);
    assert!(said.contains("it speaks TLS only") && said.contains("hint: write https://"), "{said}");

    // The certificate is beside the configuration.
    say(&cluster, "login sara --password-file password", 0);
    for streams in [1, 4] {
        let run = say(&cluster, &format!("bench insert --count 100 -c 8 --streams {streams} -o json -q"), 0);
        let run: Value = serde_json::from_str(&run).unwrap();
        assert_eq!((&run["requests"], &run["failed"], &run["checked"]["lost"]), (&json!(100), &json!(0), &json!(0)));
        assert!(run["cpu_seconds_per_10k"]["nodes"].is_number(), "{run}");
    }

    std::fs::create_dir(cluster.path().join("new")).unwrap();
    say(&cluster, "cert create --config new/config.json", 0);
    std::fs::copy(cluster.path().join("new/cluster.key"), cluster.path().join("cluster.key")).unwrap();
    eventually("the node uses the new key", async || {
        let args = ["status", "--ca", "new/cluster.crt"];
        let home = cluster.path().join("home");
        cluster.ddb(&args).env("XDG_CONFIG_HOME", home).output().unwrap().status.success().then_some(())
    })
    .await;
}
