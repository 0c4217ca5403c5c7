//! While no node fails, a client gets the same through the proxy as from a node.

use serde_json::json;

use super::mock::{Mocks, send};
use crate::drivers::hrana::series;
use crate::feed::Lines;
use crate::harness::Cluster;
use crate::raw::{exchange, request};
use crate::running_proxy::Proxy;

#[tokio::test]
async fn answers_are_those_of_the_node() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("table create t id v", 0);
    cluster.type_in("insert t 1 v=one", 0);
    let proxy = Proxy::start(&cluster.endpoints()).await;
    let chunked = b"13\r\n{\"query\":\"SELEKT 7\"\r\n1\r\n}\r\n0\r\n\r\n";
    for bytes in [
        request("GET", "/v1/tables/t/rows/1", &[], b""),
        request("GET", "/v1/tables/t/rows/1", &["if-none-match: \"2\""], b""),
        request("GET", "/v1/tables/t/rows/..%2F..%2Fstatus", &[], b""),
        request("GET", "/v1/tables/../nodes", &[], b""),
        request("GET", "/v3", &["connection: upgrade", "upgrade: websocket"], b""),
        request("OPTIONS", "/v1/tables", &[], b""),
        request("PUT", "/v2/pipeline", &[], b"{}"),
        request("POST", "/v2/pipeline", &[], b""),
        request("POST", "/db/none/v2/pipeline", &[], b"{\"requests\":[]}"),
        request("POST", "/v1/sql", &["transfer-encoding: chunked"], chunked),
        request("POST", "/v1/tables", &[], &vec![b' '; 3 << 20]),
    ] {
        let (direct, proxied) = (exchange(&cluster.endpoints(), &bytes).await, exchange(&proxy.address, &bytes).await);
        assert_eq!((proxied.status, &proxied.body), (direct.status, &direct.body));
        for name in ["content-type", "etag", "allow", "ddb-revision"] {
            assert_eq!(proxied.header(name), direct.header(name), "{name}");
        }
    }
    let head = send(proxy.http.head(proxy.url("/v1/tables/t/rows/1"))).await.expect(200);
    assert_eq!(head.header("content-length"), cluster.get(1, "/v1/tables/t/rows/1").await.header("content-length"));
}

#[tokio::test]
async fn large_requests_results_and_feeds_pass() {
    let cluster = Cluster::start_for_large_writes(1).await;
    let proxy = Proxy::start(&cluster.endpoints()).await;
    let rows = proxy.result(&series(30, "x, hex(zeroblob(50000))")).await["rows"].take();
    assert_eq!((rows[29][0]["value"].as_str(), rows[29][1]["value"].as_str().unwrap().len()), (Some("30"), 100_000));
    let text = json!({"type": "text", "value": "a".repeat(900_000)});
    let statement = json!({"sql": "SELECT length(?) + length(?)", "args": [text, text]});
    let body = json!({"requests": [{"type": "execute", "stmt": statement}]}).to_string();
    assert!(send(proxy.post("/v2/pipeline").body(body)).await.text.contains("\"1800000\""));

    cluster.type_in("table create t id v", 0);
    let mut feed = Lines::of(&proxy.http, &proxy.url("/v1/tables/t/changes?since=1")).await;
    cluster.ddb(&["import", "t", "-", "-e", &proxy.address]).write_stdin("id,v\n1,through\n").assert().success();
    assert!(feed.record().await.unwrap().to_string().contains("through"));
}

#[tokio::test]
#[ignore = "slow"]
async fn a_thousand_connections_need_at_most_64_mib() {
    ddb_server::raise_open_files();
    let (mut mocks, proxy) = Mocks::with_proxy().await;
    let mut running = Vec::new();
    for _ in 0..1_000 {
        running.push((tokio::spawn(proxy.execute("SELECT 1").send()), mocks.next().await));
    }
    for (client, call) in running {
        call.answer(200, "{}");
        assert_eq!(client.await.unwrap().unwrap().status(), 200);
    }
    // The code of an unoptimized program does not count.
    let status = std::fs::read_to_string(format!("/proc/{}/status", proxy.pid())).unwrap();
    let line = status.lines().find(|line| line.starts_with("RssAnon:")).unwrap();
    assert!(line.split_whitespace().nth(1).unwrap().parse::<u64>().unwrap() <= 56 << 10, "{line}");
}
