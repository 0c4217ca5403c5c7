//! Which node gets a request, when the proxy checks the nodes, and when it leaves one.

use super::mock::{Mocks, Mood, send};
use crate::harness::eventually;

#[tokio::test]
async fn requests_follow_the_leader_that_answers_name() {
    let (mut mocks, proxy) = Mocks::with_proxy().await;
    for leader in [3, 2, 1] {
        mocks.state().leader = leader;
        mocks.chosen_by(&proxy).await;
        assert_eq!(mocks.chosen_by(&proxy).await, leader);
    }
}

#[tokio::test]
async fn a_node_that_stops_gets_no_new_requests_unless_it_is_the_last() {
    let (mut mocks, proxy) = Mocks::with_proxy().await;
    let client = send(proxy.execute("SELECT 1"));
    let running = mocks.next().await;
    mocks.set_mood(1, Mood::Draining);
    mocks.chosen_by(&proxy).await;
    assert_ne!(mocks.chosen_by(&proxy).await, 1);
    mocks.kill(2).await;
    mocks.kill(3).await;
    assert_eq!(mocks.chosen_by(&proxy).await, 1);
    running.answer(200, "");
    client.await.expect(200);
}

#[tokio::test]
async fn a_leader_that_is_back_gets_the_requests_again() {
    let (mut mocks, proxy) = Mocks::with_proxy().await;
    mocks.kill(1).await;
    assert_ne!(mocks.chosen_by(&proxy).await, 1);
    mocks.spawn(1);
    eventually("node 1 is used again", async || (mocks.chosen_by(&proxy).await == 1).then_some(())).await;
}

#[tokio::test]
async fn a_node_that_fails_its_checks_loses_its_requests_and_feeds() {
    for mood in [Mood::Frozen, Mood::Unready] {
        let (mut mocks, proxy) = Mocks::with_proxy().await;
        let reader = tokio::spawn(proxy.get("/v1/changes").send());
        let _feed = mocks.next().await.begin("a line\n").await;
        let feed = reader.await.unwrap().unwrap();
        let client = send(proxy.execute("SELECT 1"));
        let first = mocks.next().await;
        mocks.set_mood(1, mood);
        let second = mocks.next().await;
        assert_ne!(second.node, 1);
        first.await_hang_up().await;
        second.answer(200, "");
        client.await.expect(200);
        assert!(feed.bytes().await.is_err(), "a feed that is cut off must not seem complete");
        proxy.says("is down: it has failed its checks for a second").await;
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn a_slow_statement_stays_at_its_node_even_while_all_nodes_fail() {
    let (mut mocks, proxy) = Mocks::with_proxy().await;
    let client = send(proxy.execute("SELECT slow()"));
    let call = mocks.next().await;
    // Each of these waits is longer than a second, by the interval of the checks.
    mocks.await_checks(1, 8).await;
    (1..=3).for_each(|id| mocks.set_mood(id, Mood::Unready));
    mocks.await_checks(1, 30).await;
    assert!(!mocks.has_call());
    call.answer(200, "late");
    assert_eq!(client.await.text, "late");
}

#[tokio::test]
#[ignore = "slow"]
async fn nodes_are_not_checked_while_none_is_down_and_no_request_waits() {
    let (mocks, _proxy) = Mocks::with_proxy().await;
    let lists = || (1..=3).map(|id| mocks.count(id, "/v1/nodes")).sum::<usize>();
    let before = lists();
    eventually("the members are fetched twice", async || (lists() >= before + 2).then_some(())).await;
    assert_eq!([1, 2, 3].map(|id| mocks.count(id, "/readyz")), [1, 1, 1]);
}

#[tokio::test]
async fn a_client_that_leaves_ends_its_request_and_blames_no_node() {
    let (mut mocks, proxy) = Mocks::with_proxy().await;
    let client = tokio::spawn(proxy.execute("BEGIN IMMEDIATE").send());
    let call = mocks.next().await;
    client.abort();
    call.await_hang_up().await;

    let reader = tokio::spawn(proxy.get("/v1/changes").send());
    let feed = mocks.next().await.begin("a line\n").await;
    drop(reader.await.unwrap().unwrap());
    feed.await_hang_up().await;

    let mut stream = crate::raw::connect(&proxy.address).await;
    let half = crate::raw::request("POST", "/v1/import", &["transfer-encoding: chunked"], b"2\r\nab\r\n");
    tokio::io::AsyncWriteExt::write_all(&mut stream, &half).await.unwrap();
    let mut call = mocks.next().await;
    drop(stream);
    let body = http_body_util::BodyExt::collect(call.request.body_mut()).await;
    assert!(body.is_err(), "half of a file must not seem complete");

    assert_eq!(mocks.chosen_by(&proxy).await, 1);
    assert_eq!(proxy.log(), "");
}
