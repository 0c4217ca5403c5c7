//! Which requests are repeated, under which key, and what the client gets if that fails too.

use std::time::Duration;

use futures::SinkExt as _;
use http_body_util::BodyExt as _;

use super::mock::{Mocks, Mood, send};
use crate::running_proxy::Proxy;

const INSERT: &str = "INSERT INTO t VALUES (1)";
const MIB: usize = 1 << 20;

#[tokio::test]
async fn a_lost_statement_is_repeated_at_another_node_under_its_key() {
    let (mut mocks, proxy) = Mocks::with_proxy().await;
    let mut keys = Vec::new();
    for path in ["/v2/pipeline", "/db/shop/v3/cursor", "/db/shop/level/leader/v3/pipeline"] {
        let client = send(proxy.post(path).bearer_auth("mine").body(INSERT));
        let first = mocks.next().await;
        let (node, key) = (first.node, first.header("ddb-attempt").expect("a key"));
        assert_eq!(first.header("ddb-repeats"), None);
        drop(first);
        let mut second = mocks.next().await;
        assert_ne!(second.node, node);
        assert_eq!((second.header("ddb-attempt"), second.header("ddb-repeats")), (None, Some(key.clone())));
        assert_eq!(
            (second.request.uri().path(), second.header("authorization").unwrap()),
            (path, "Bearer mine".into())
        );
        assert_eq!(second.body().await, INSERT);
        second.answer(200, "stored");
        assert_eq!(client.await.expect(200).text, "stored");
        assert!(!keys.contains(&key));
        keys.push(key);
    }
}

#[tokio::test]
async fn a_statement_is_never_repeated_twice() {
    let (mut mocks, proxy) = Mocks::with_proxy().await;
    let client = send(proxy.execute(INSERT));
    drop(mocks.next().await);
    drop(mocks.next().await);
    assert_eq!(client.await.expect(502).json["code"], "OUTCOME_UNKNOWN");
    assert!(!mocks.has_call());
}

#[tokio::test]
async fn a_502_is_repeated_and_no_refusal_of_a_repetition_reaches_the_driver() {
    let (mut mocks, proxy) = Mocks::with_proxy().await;
    for status in [401, 429, 502, 503] {
        let client = send(proxy.execute(INSERT));
        mocks.next().await.answer(502, "");
        let second = mocks.next().await;
        assert_ne!(second.node, 1);
        second.answer(status, r#"{"code":"SQLITE_BUSY"}"#);
        assert_eq!(client.await.expect(502).json["code"], "OUTCOME_UNKNOWN");
    }
}

#[tokio::test]
async fn other_refusals_of_a_first_attempt_pass() {
    let (mut mocks, proxy) = Mocks::with_proxy().await;
    for status in [400, 401, 429, 500, 503, 504] {
        let client = send(proxy.execute(INSERT));
        mocks.next().await.answer(status, "no");
        assert_eq!(client.await.expect(status).text, "no");
    }
}

#[tokio::test]
async fn the_refusal_of_a_node_that_stops_is_repeated() {
    let (mut mocks, proxy) = Mocks::with_proxy().await;
    let client = send(proxy.execute(INSERT));
    let first = mocks.next().await;
    mocks.set_mood(first.node, Mood::Draining);
    first.answer(503, "");
    mocks.next().await.answer(200, "done");
    client.await.expect(200);
}

#[tokio::test]
async fn a_refused_connection_is_no_attempt() {
    let (mut mocks, proxy) = Mocks::with_proxy().await;
    mocks.kill(2).await;
    let client = send(proxy.execute(INSERT));
    drop(mocks.next().await);
    let second = mocks.next().await;
    assert!(second.node != 2 && second.header("ddb-repeats").is_some());
    second.answer(200, "");
    client.await.expect(200);
}

#[tokio::test]
async fn a_lone_node_gets_the_repetition_when_it_is_back() {
    let (mut mocks, proxy) = Mocks::with_proxy().await;
    let client = send(proxy.execute(INSERT));
    let first = mocks.next().await;
    for id in [3, 2, 1] {
        mocks.kill(id).await;
    }
    proxy.says(&format!("{} is down: connection refused", mocks.addresses[2])).await;
    mocks.spawn(1);
    let second = mocks.next().await;
    assert_eq!((second.node, second.header("ddb-repeats")), (1, first.header("ddb-attempt")));
    second.answer(200, "");
    client.await.expect(200);
    proxy.says(&format!("{} is up", mocks.addresses[0])).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn without_any_node_a_request_gets_503_and_one_that_was_sent_502() {
    let (mut mocks, proxy) = Mocks::with_proxy().await;
    let send_patiently =
        |request: reqwest::RequestBuilder| tokio::spawn(request.timeout(Duration::from_secs(120)).send());
    let sent = send_patiently(proxy.execute(INSERT));
    let _first = mocks.next().await;
    for id in [3, 2, 1] {
        mocks.kill(id).await;
    }
    for address in &mocks.addresses {
        proxy.says(&format!("{address} is down")).await;
    }
    let (unsent, plain) = (send_patiently(proxy.execute(INSERT)), send_patiently(proxy.post("/v1/sql").body("{}")));
    for (client, status, said) in
        [(sent, 502, "OUTCOME_UNKNOWN"), (unsent, 503, "SQLITE_BUSY"), (plain, 503, r#""outcome":"not_applied""#)]
    {
        let answer = client.await.unwrap().unwrap();
        assert_eq!(answer.status(), status);
        let text = answer.text().await.unwrap();
        assert!(text.contains(said) && text.contains("within 30 s") && text.contains("connection refused"), "{text}");
    }
}

#[tokio::test]
async fn of_other_routes_only_get_and_head_are_repeated() {
    let (mut mocks, proxy) = Mocks::with_proxy().await;
    for method in ["GET", "HEAD"] {
        let client = send(proxy.http.request(method.parse().unwrap(), proxy.url("/v1/tables/t")));
        drop(mocks.next().await);
        let second = mocks.next().await;
        assert_eq!((second.header("ddb-attempt"), second.header("ddb-repeats")), (None, None));
        second.answer(404, "");
        client.await.expect(404);
    }
    for (method, path) in [("POST", "/v1/sql"), ("DELETE", "/v1/tables/t"), ("POST", "/v1/tables/v3/cursor")] {
        let client = send(proxy.http.request(method.parse().unwrap(), proxy.url(path)));
        assert_eq!(mocks.next().await.header("ddb-attempt"), None);
        assert_eq!(client.await.expect(502).json["error"]["outcome"], "unknown");
        assert!(!mocks.has_call());
    }
}

#[tokio::test]
async fn ddb_sends_a_query_again_whose_node_the_proxy_has_lost() {
    let (mut mocks, proxy) = Mocks::with_proxy().await;
    let mut command = tokio::process::Command::new(crate::harness::ddb());
    let client = tokio::spawn(command.args(["sql", "SELECT 7", "-e", &proxy.address]).kill_on_drop(true).output());
    drop(mocks.next().await);
    let second = mocks.next().await;
    assert_eq!(second.request.uri().path(), "/v1/sql");
    client.abort();
}

#[tokio::test]
async fn a_request_of_one_mib_is_repeated_and_a_larger_one_is_streamed() {
    let (mut mocks, proxy) = Mocks::with_proxy().await;
    let client = send(proxy.post("/v2/pipeline").body(vec![b' '; MIB]));
    drop(mocks.next().await);
    let mut second = mocks.next().await;
    assert_eq!(second.body().await.len(), MIB);
    second.answer(200, "");
    client.await.expect(200);

    let (mut sender, chunks) = futures::channel::mpsc::channel::<std::io::Result<Vec<u8>>>(1);
    let client = send(proxy.post("/v2/pipeline").body(reqwest::Body::wrap_stream(chunks)));
    sender.send(Ok(vec![b' '; MIB + 1])).await.unwrap();
    let mut call = mocks.next().await;
    assert!(call.request.body_mut().frame().await.is_some(), "it arrives before its end");
    drop(sender);
    call.body().await;
    drop(call);
    client.await.expect(502);
    assert!(!mocks.has_call());
}

#[tokio::test]
async fn a_small_answer_that_breaks_is_replaced_and_a_large_one_breaks_the_connection() {
    let (mut mocks, proxy) = Mocks::with_proxy().await;
    let client = send(proxy.execute(INSERT));
    mocks.next().await.begin("half").await.break_off().await;
    mocks.next().await.answer(200, "whole");
    assert_eq!(client.await.text, "whole");

    let client = tokio::spawn(proxy.execute(INSERT).send());
    let rest = mocks.next().await.begin(vec![b' '; MIB + 1]).await;
    let answer = client.await.unwrap().expect("it begins before its end");
    let body = tokio::spawn(answer.bytes());
    rest.break_off().await;
    assert!(body.await.unwrap().is_err());
    assert!(!mocks.has_call());
}

#[tokio::test]
async fn keys_have_the_time_of_the_nodes() {
    let mut mocks = Mocks::start();
    mocks.state().date = Some("Sun, 09 Sep 2001 01:46:40 GMT");
    let proxy = Proxy::start(&mocks.addresses[0]).await;
    for (seconds, next) in
        [(1_000_000_000, "Wed, 18 May 2033 03:33:20 GMT"), (2_000_000_000, "never"), (2_000_000_000, "")]
    {
        let client = send(proxy.execute(INSERT));
        let call = mocks.next().await;
        let key_ms = u64::from_str_radix(&call.header("ddb-attempt").unwrap()[..12], 16).unwrap();
        assert!((seconds..seconds + 600).contains(&(key_ms / 1_000)), "{key_ms}");
        mocks.state().date = Some(next);
        call.answer(200, "");
        client.await.expect(200);
    }
}

#[tokio::test]
async fn of_two_proxies_in_a_row_only_the_first_repeats() {
    let (mut mocks, inner) = Mocks::with_proxy().await;
    mocks.state().members.clear();
    let outer = Proxy::start(&inner.address).await;
    let client = send(outer.execute(INSERT));
    let key = mocks.next().await.header("ddb-attempt").unwrap();
    let second = mocks.next().await;
    assert_eq!((second.header("ddb-attempt"), second.header("ddb-repeats")), (None, Some(key)));
    drop(second);
    client.await.expect(502);
    assert!(!mocks.has_call());
}
