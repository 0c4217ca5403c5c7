//! Races between shards that random faults rarely cause: links are held at an exact step of a move or of a snapshot.
//!
//! Main has table `a`, and the other two shards have `b` and `c`. The first node of each shard leads it.

use std::time::Duration;

use ddb_model::{Distribution, Thresholds};
use futures::future::join_all;
use serde_json::{Value, json};
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::sleep;

use crate::http::Http;
use crate::log::Said;
use crate::run::TICK;
use crate::scene::play_seed;
use crate::shard_clients::NODES;
use crate::shards::begin;
use crate::workload::{Request, Response};
use crate::world::name;

pub(crate) const MAIN: &[u64] = &[1, 2, 3];
pub(crate) const SOURCE: &[u64] = &[4, 5, 6];
pub(crate) const TARGET: &[u64] = &[7, 8, 9];

/// All scenarios, for the search for mutants.
#[cfg(debug_assertions)]
pub(crate) const ALL: [fn(); 12] = [
    a_source_that_misses_the_commit_neither_reads_nor_writes_nor_bookmarks,
    a_refusal_during_a_switch_is_not_stored_under_its_key,
    a_lagging_follower_cannot_create_a_table_that_has_left,
    the_last_piece_of_an_earlier_attempt_does_not_count,
    a_commit_waits_for_every_source,
    a_piece_that_two_leaders_pull_is_applied_once,
    a_late_commit_of_a_former_leader_is_refused,
    a_late_catalog_is_not_adopted,
    a_former_leader_does_not_confirm_a_snapshot,
    a_commit_waits_for_every_target,
    retries_of_writes_to_a_hashed_table_take_effect_once,
    a_search_does_not_share_an_earlier_snapshot,
];

pub(crate) fn race<F: Future<Output = ()> + 'static>(steps: impl FnOnce(Said) -> F) {
    Thresholds { batch_rows: 2, ..Thresholds::NONE }.install();
    play_seed(1, NODES, |scene| {
        begin(scene);
        // A message is then still in flight when the log line of its step has been seen.
        scene.pairs().into_iter().for_each(|(a, b)| scene.sim.set_link_latency(name(a), name(b), TICK * 2));
        let steps = steps(scene.said.clone());
        scene.ask("the race", async move {
            // The first request of a node asks main for the catalog.
            join_all((1..=NODES).map(|node| get(node, "b", 0))).await;
            steps.await;
        });
    });
}

fn each_link(these: &[u64], those: &[u64], act: fn(String, String)) {
    these.iter().for_each(|a| those.iter().for_each(|b| act(name(*a), name(*b))));
}

pub(crate) fn hold(these: &[u64], those: &[u64]) {
    each_link(these, those, turmoil::hold);
}

pub(crate) fn release(these: &[u64], those: &[u64]) {
    each_link(these, those, turmoil::release);
}

/// Lets simulated time pass, so that messages arrive.
pub(crate) async fn pass(milliseconds: u64) {
    sleep(Duration::from_millis(milliseconds)).await;
}

/// Waits for the next log line of a move with this text.
pub(crate) async fn step(said: &Said, text: &str) {
    while !said.moves.lock().unwrap().drain(..).any(|line| line.contains(text)) {
        sleep(TICK).await;
    }
}

/// Sends a request once, to one node.
pub(crate) async fn send(node: u64, Request { method, path, headers, body }: Request) -> Response {
    let answer = Http::default().fetch(node, Duration::from_secs(20), (method, &path), &headers, body).await;
    answer.map_or(Response::new(599, "no answer".into()), |(status, _, body)| Response::new(status.as_u16(), body))
}

pub(crate) async fn succeed(node: u64, request: Request) -> Response {
    let (sent, response) = (request.to_string(), send(node, request).await);
    assert!(response.is_ok(), "{sent}: {response}");
    response
}

/// Writes a row under a key of its own; returns the revision.
async fn put(node: u64, table: &str, id: u64, n: u64) -> u64 {
    let request = Request::new("PUT", format!("/v1/tables/{table}/rows/{id}")).json(json!({"data": {"n": n}}));
    succeed(node, request.header("idempotency-key", format!("{table}-{id}-{n}"))).await.revision()
}

async fn get(node: u64, table: &str, id: u64) -> Value {
    send(node, Request::new("GET", format!("/v1/tables/{table}/rows/{id}"))).await.json["data"]["n"].clone()
}

async fn count(table: &str) -> Value {
    succeed(2, Request::new("GET", format!("/v1/tables/{table}"))).await.json["rows"].clone()
}

fn create(table: &str, shard: u64) -> Request {
    Request::new("POST", "/v1/tables").json(json!({"name": table, "columns": ["id:int", "n:int"], "shards": [shard]}))
}

fn start_move(tables: &[&str], shards: &[u64]) -> JoinHandle<Response> {
    let body = json!({"tables": tables, "shards": shards});
    spawn_local(send(1, Request::new("POST", "/v1/move?yes=true&timeout=15s").json(body)))
}

pub(crate) async fn finish(moved: JoinHandle<Response>) {
    let response = moved.await.unwrap();
    assert_eq!(response.status, 200, "{response}");
}

/// Makes the node with this id lead its shard, through its leader.
async fn transfer(leader: u64, id: u64) {
    succeed(leader, Request::new("POST", "/v1/leader").json(json!({"id": id, "for": "10m"}))).await;
}

#[test]
#[ignore = "slow"]
fn a_source_that_misses_the_commit_neither_reads_nor_writes_nor_bookmarks() {
    race(async |said| {
        succeed(1, create("other", 1)).await;
        let since = put(4, "b", 1, 1).await;
        let feed = spawn_local(succeed(5, Request::new("GET", format!("/v1/tables/b/changes?since={since}&limit=2"))));
        pass(100).await;
        hold(&[6], &[4, 5]);
        start_move(&["b"], &[2]);
        step(&said, "committed").await;
        hold(MAIN, SOURCE);
        let first = put(1, "b", 1, 2).await;
        join_all((0..10).map(|id| put(4, "other", id, 0))).await;
        // This node still takes the table for open.
        let (read, write) = (spawn_local(get(6, "b", 1)), spawn_local(put(6, "b", 2, 1)));
        pass(20).await;
        release(&[6], &[4, 5]);
        pass(300).await;
        release(MAIN, SOURCE);
        let second = write.await.unwrap();
        assert_eq!((read.await.unwrap(), get(1, "b", 2).await), (json!(2), json!(1)));
        put(1, "b", 3, 1).await;
        let lines = serde_json::Deserializer::from_slice(&feed.await.unwrap().body)
            .into_iter::<Value>()
            .flatten()
            .collect::<Vec<_>>();
        let changes = lines.iter().filter(|line| line["changes"][0].is_object());
        assert_eq!(changes.map(|line| line["revision"].clone()).collect::<Vec<_>>(), [first, second]);
    });
}

#[test]
fn a_refusal_during_a_switch_is_not_stored_under_its_key() {
    race(async |said| {
        hold(&[6], &[4, 5]);
        start_move(&["b"], &[2]);
        step(&said, "closed").await;
        hold(SOURCE, TARGET);
        let write = spawn_local(put(6, "b", 1, 1));
        pass(100).await;
        release(&[6], &[4, 5]);
        step(&said, "opened again").await;
        succeed(1, Request::new("DELETE", "/v1/move")).await;
        write.await.unwrap();
    });
}

#[test]
fn a_lagging_follower_cannot_create_a_table_that_has_left() {
    race(async |_| {
        hold(&[3], &[1, 2]);
        finish(start_move(&["a"], &[2])).await;
        let created = spawn_local(send(3, create("a", 0)));
        pass(20).await;
        release(&[3], &[1, 2]);
        assert_eq!(created.await.unwrap().code(), "table_exists");
    });
}

#[test]
#[ignore = "slow"]
fn the_last_piece_of_an_earlier_attempt_does_not_count() {
    race(async |said| {
        let moved = start_move(&["b"], &[2]);
        step(&said, "last piece").await;
        hold(MAIN, TARGET);
        step(&said, "opened again").await;
        put(4, "b", 1, 1).await;
        release(MAIN, TARGET);
        finish(moved).await;
        assert_eq!(get(1, "b", 1).await, 1);
    });
}

#[test]
#[ignore = "slow"]
fn a_commit_waits_for_every_source() {
    write_until_closed(&["a", "b"], &[2]);
}

#[test]
fn a_commit_waits_for_every_target() {
    write_until_closed(&["b"], &[0, 2]);
}

fn write_until_closed(tables: &'static [&str], shards: &'static [u64]) {
    race(async move |said| {
        let moved = start_move(tables, shards);
        step(&said, "closed").await;
        hold(MAIN, SOURCE);
        // These changes need several pieces.
        join_all((0..20).map(|id| put(4, "b", id, 1))).await;
        release(MAIN, SOURCE);
        finish(moved).await;
        assert_eq!(count("b").await, 20);
    });
}

#[test]
#[ignore = "slow"]
fn a_piece_that_two_leaders_pull_is_applied_once() {
    race(async |_| {
        join_all((0..40).map(|id| put(4, "b", id, 1))).await;
        let moved = start_move(&["b"], &[2]);
        pass(400).await;
        hold(SOURCE, TARGET);
        pass(50).await;
        hold(&[1], TARGET);
        transfer(1, 2).await;
        pass(200).await;
        release(SOURCE, TARGET);
        finish(moved).await;
        assert_eq!(count("b").await, 40);
    });
}

#[test]
#[ignore = "slow"]
fn a_late_commit_of_a_former_leader_is_refused() {
    // It notices within 100 ms that it does not lead. In one of these runs it is late enough.
    [0, 50].into_iter().for_each(commit_late);
}

fn commit_late(delay: u64) {
    race(async move |said| {
        let moved = start_move(&["b"], &[2]);
        step(&said, "last piece").await;
        hold(MAIN, TARGET);
        pass(delay).await;
        transfer(1, 2).await;
        hold(&[1], &[2, 3]);
        release(&[1], TARGET);
        step(&said, "opened again").await;
        put(4, "b", 1, 1).await;
        release(&[1], &[2, 3]);
        pass(100).await;
        release(MAIN, TARGET);
        finish(moved).await;
        assert_eq!(get(2, "b", 1).await, 1);
    });
}

#[test]
fn a_move_that_is_sent_twice_succeeds_twice() {
    race(async |_| {
        join_all([start_move(&["b"], &[2]), start_move(&["b"], &[2])].map(finish)).await;
    });
}

#[test]
#[ignore = "slow"]
fn a_late_catalog_is_not_adopted() {
    race(async |_| {
        put(7, "c", 1, 1).await;
        hold(&[6], &[4, 5]);
        succeed(1, create("other", 2)).await;
        // The node fetches the catalog, and cannot adopt it yet.
        let listed = spawn_local(succeed(6, Request::new("GET", "/v1/shards")));
        pass(50).await;
        finish(start_move(&["c"], &[1])).await;
        assert_eq!(get(1, "c", 1).await, 1);
        release(&[6], &[4, 5]);
        listed.await.unwrap();
        assert_eq!(get(1, "c", 1).await, 1);
    });
}

#[test]
fn a_former_leader_does_not_confirm_a_snapshot() {
    race(async |_| {
        // Then no shard is raised, and the source has the highest revision.
        hold(&[1], &[SOURCE, TARGET].concat());
        join_all((0..10).map(|id| put(4, "b", id, 0))).await;
        hold(&[3], TARGET);
        let dump = spawn_local(send(3, Request::new("GET", "/v1/dump?table=b,c")));
        pass(200).await;
        transfer(4, 102).await;
        hold(&[4], &[5, 6]);
        put(5, "b", 1, 111).await;
        put(7, "c", 1, 222).await;
        release(&[3], TARGET);
        pass(200).await;
        release(&[4], &[5, 6]);
        let dump = String::from_utf8(dump.await.unwrap().body.into()).unwrap();
        assert!(dump.contains("(1,111)") && dump.contains("(1,222)"), "{dump}");
    });
}

#[test]
#[ignore = "slow"]
fn retries_of_writes_to_a_hashed_table_take_effect_once() {
    race(async |_| {
        finish(start_move(&["b"], &[0, 1])).await;
        join_all((101..=110).map(|id| put(1, "b", id, 0))).await;
        let insert = Request::new("POST", "/v1/tables/b/rows")
            .json(json!({"data": {"n": 7}}))
            .header("idempotency-key", "new".into());
        let add = Request::new("PATCH", "/v1/tables/b/rows?filter=n.lt=7").json(json!({"increment": {"n": 1}}));
        let add = add.header("idempotency-key", "add".into());
        for node in [1, 4, 7] {
            assert_eq!(succeed(node, add.clone()).await.json["rows"], 10);
            succeed(node, insert.clone()).await;
        }
        finish(start_move(&["b"], &[1, 2])).await;
        succeed(7, insert).await;
        assert_eq!(send(7, add).await.code(), "table_moved");
        let found = succeed(1, Request::new("GET", "/v1/tables/b/rows?filter=n=1&count=1")).await;
        assert_eq!((&found.json["count"], count("b").await), (&json!(10), json!(11)));
    });
}

#[test]
#[ignore = "slow"]
fn a_search_does_not_share_an_earlier_snapshot() {
    race(async |_| {
        finish(start_move(&["b"], &[1, 2])).await;
        let id =
            (1..).find(|id: &u64| Distribution::new(&[1, 2], None).unwrap().shard_of(&id.to_string()) == 1).unwrap();
        let search = || spawn_local(succeed(3, Request::new("GET", "/v1/tables/b/rows")));
        // After one of these times the first search has its snapshot, and waits for the rows.
        for n in 1..12 {
            let first = search();
            pass(8 * n).await;
            hold(&[3], TARGET);
            put(4, "b", id, n).await;
            let second = search();
            pass(20).await;
            release(&[3], TARGET);
            assert_eq!(second.await.unwrap().json["rows"][0]["data"]["n"], n);
            first.await.unwrap();
            pass(100).await;
        }
    });
}
