//! Nobody can do more through the proxy than at a node.

use serde_json::json;

use super::mock::{Mocks, send};
use crate::harness::{Answer, Cluster, eventually};
use crate::raw::{exchange, request};
use crate::running_proxy::{Proxy, result_in};
use crate::security::{closed, saved_token, say, token};

#[tokio::test]
async fn the_proxy_lends_no_login() {
    let cluster = closed(1).await;
    let (admin, reader) = (saved_token(&cluster), token(&cluster, "reader", "read"));
    let proxy = Proxy::start_with(&cluster.endpoints(), &[("DDB_TOKEN", &admin)]).await;
    for path in ["/v1/tables", "/v1/nodes", "/version"] {
        send(proxy.get(path)).await.expect(401);
    }
    let create = || proxy.execute("CREATE TABLE t (id INTEGER PRIMARY KEY)");
    send(create()).await.expect(401);
    assert_eq!(send(create().bearer_auth(reader)).await.json["results"][0]["error"]["code"], "SQLITE_AUTH");
    result_in(send(create().bearer_auth(admin)).await);
}

#[tokio::test]
async fn its_login_needs_no_right_and_may_end() {
    let mut cluster = closed(3).await;
    say(&cluster, "user create proxy --no-password", 0);
    let own = say(&cluster, "token create own as:proxy --user proxy -q", 0);
    let proxy = Proxy::start_with(&cluster.url(1, ""), &[("DDB_TOKEN", own.lines().next().unwrap())]).await;
    say(&cluster, "token revoke own --user proxy", 0);
    cluster.kill(1);
    let select = || proxy.execute("SELECT 1").bearer_auth(saved_token(&cluster));
    result_in(send(select()).await);
    proxy.says("new nodes will not be found, because the login was refused").await;
    result_in(send(select()).await);
}

#[tokio::test]
async fn no_web_page_can_use_it() {
    let cluster = Cluster::start(1).await;
    let proxy = Proxy::start(&cluster.endpoints()).await;
    for (host, status) in [("localhost", 200), ("[::1]:80", 200), ("shop.test", 403), ("127.0.0.1.shop.test:80", 403)] {
        // A node would take any name for this route.
        send(proxy.get("/livez").header("host", host)).await.expect(status);
    }
    for (name, value, status) in [
        ("origin", "https://shop.test", 403),
        ("origin", "null", 403),
        ("origin", &cluster.node(1).address, 403),
        ("sec-fetch-site", "cross-site", 403),
        ("sec-fetch-site", "same-site", 403),
        ("sec-fetch-site", "same-origin", 200),
        ("origin", &proxy.address, 200),
    ] {
        send(proxy.execute("SELECT 1").header(name, value)).await.expect(status);
    }
}

#[tokio::test]
async fn no_request_chooses_a_host() {
    let (mut mocks, proxy) = Mocks::with_proxy().await;
    let (address, target) = (proxy.address.clone(), format!("{}/v1/tables?a=b", mocks.addresses[2]));
    let client = tokio::spawn(async move { exchange(&address, &request("GET", &target, &[], b"")).await });
    let call = mocks.next().await;
    assert_eq!((call.node, call.request.uri().to_string()), (1, "/v1/tables?a=b".into()));
    assert_eq!(format!("http://{}", call.header("host").unwrap()), mocks.addresses[0]);
    call.answer(200, "");
    client.await.unwrap().expect(200);
}

#[tokio::test]
async fn nothing_is_sent_to_a_node_of_another_cluster_even_at_the_given_address() {
    let mut mocks = Mocks::start();
    let proxy = Proxy::start_with(&mocks.addresses[0], &[("DDB_TOKEN", "own")]).await;
    // The address must not change hands between the two requests of the first check.
    mocks.await_checks(1, 1).await;
    mocks.kill(1).await;
    mocks.state().nodes[0].is_of_other_cluster = true;
    mocks.state().nodes[0].seen.clear();
    mocks.spawn(1);
    let client = send(proxy.execute("SELECT 1").bearer_auth("mine"));
    let call = mocks.next().await;
    assert_eq!((call.node, call.header("ddb-cluster-id").unwrap()), (2, "own".into()));
    call.answer(200, "");
    client.await.expect(200);
    eventually("another node names the members", async || (mocks.count(2, "/v1/nodes") > 0).then_some(())).await;
    eventually("the stranger is asked for its id", async || (mocks.count(1, "/livez") > 0).then_some(())).await;
    let seen = std::mem::take(&mut mocks.state().nodes[0].seen);
    assert!(seen.iter().all(|own| *own == ("/livez".into(), None)), "{seen:?}");
}

/// The nodes listen on loopback, at an address that does not look like it.
#[tokio::test]
async fn a_token_crosses_no_network_without_tls_unless_that_is_allowed() {
    let mut mocks = Mocks::start();
    mocks.state().members.clear();
    let (host, port) = mocks.addresses[0]["http://".len()..].split_once(':').unwrap();
    let endpoint = format!("http://{}:{port}", u32::from(host.parse::<std::net::Ipv4Addr>().unwrap()));
    let proxy = Proxy::start(&endpoint).await;
    let refusal = Answer::of(proxy.execute("SELECT 1").bearer_auth("mine")).await.unwrap().expect(403);
    assert_eq!(refusal.json["message"], json!("the token would travel to the nodes unencrypted; nothing was sent"));
    assert_eq!(mocks.chosen_by(&proxy).await, 1);

    let proxy = Proxy::start_with(&endpoint, &[("DDB_INSECURE", "1")]).await;
    let client = send(proxy.execute("SELECT 1").bearer_auth("mine"));
    mocks.next().await.answer(200, "");
    client.await.expect(200);
}
