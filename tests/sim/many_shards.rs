//! Sixteen shards of three nodes with one table over all of them. docs/design/shards.md estimates from its messages.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use futures::future::join_all;
use serde_json::json;
use turmoil::{Protocol, Segment};

use crate::mixed::Network;
use crate::run::{TICK, step};
use crate::scene::{Scene, play_seed};
use crate::shards::succeed;
use crate::workload::{Request, Transport as _};
use crate::world::{address, name};

const SHARDS: u64 = 16;
const NODES: u64 = 3 * SHARDS;
const CLUSTER: Network = Network(NODES);

/// The messages between nodes: within shards, between shards, and those of the node that has most.
#[derive(Debug)]
struct Messages {
    within: usize,
    between: usize,
    busiest: usize,
}

/// Runs `work`, and counts the messages meanwhile.
fn count(scene: &mut Scene, what: &str, work: impl Future<Output = ()> + 'static) -> Messages {
    let (is_running, began, mut seen) = (Rc::new(()), scene.sim.elapsed(), BTreeSet::new());
    let running = is_running.clone();
    scene.sim.client(what, async move {
        work.await;
        drop(running);
        Ok(())
    });
    let hosts: Vec<_> = (1..=NODES).map(|node| scene.sim.lookup(name(node))).collect();
    while Rc::strong_count(&is_running) > 1 {
        step(&mut scene.sim, &scene.shared);
        scene.sim.links(|links| {
            for sent in links.flatten() {
                if let Protocol::Tcp(Segment::Data(number, _)) = sent.protocol() {
                    seen.insert((sent.pair(), *number));
                }
            }
        });
    }
    let node = |address: std::net::SocketAddr| hosts.iter().position(|host| *host == address.ip());
    let pairs: Vec<(usize, usize)> = seen.iter().filter_map(|((from, to), _)| node(*from).zip(node(*to))).collect();
    let within = pairs.iter().filter(|(from, to)| from / 3 == to / 3).count();
    let of_node = |node| pairs.iter().filter(|(from, to)| [*from, *to].contains(&node)).count();
    let messages =
        Messages { within, between: pairs.len() - within, busiest: (0..hosts.len()).map(of_node).max().unwrap() };
    eprintln!("{what}: {messages:?} in {:?}", scene.sim.elapsed() - began);
    messages
}

/// Sends writes with these numbers at once, spread over all nodes, for the ids below `rows`.
async fn put_all(numbers: std::ops::Range<u64>, rows: u64) {
    let put = async |number: u64| {
        let (id, node) = (number % rows, 1 + (number + number / rows) % NODES);
        let request = Request::new("PUT", format!("/v1/tables/t/rows/{id}")).json(json!({"data": {"n": id}}));
        let response = CLUSTER.retry(node, &request).await.unwrap();
        assert!(response.is_ok(), "{response}");
    };
    join_all(numbers.map(put)).await;
}

/// Requires that a search through `node` finds the rows up to this id.
async fn require_rows(node: u64, count: u64) {
    let page = CLUSTER.get(node, "/v1/tables/t/rows?limit=1000&timeout=30s".into()).await.unwrap();
    let values = page.json["rows"].as_array().unwrap().iter().map(|row| row["data"]["n"].as_u64().unwrap());
    assert!(values.eq(0..count), "{page}");
}

#[test]
#[ignore = "make many-shards runs it"]
fn a_table_is_hashed_over_sixteen_shards() {
    play_seed(1, NODES, |scene| {
        scene.shared.shard_size.set(Some(3));
        scene.sim.set_max_message_latency(TICK * 2);
        for shard in 1..SHARDS {
            succeed(scene, 1, "POST", "/v1/shards", json!({"id": shard, "address": address(3 * shard + 1)}));
        }
        let all: Vec<u64> = (0..SHARDS).collect();
        succeed(scene, 5, "POST", "/v1/tables", json!({"name": "t", "columns": ["id:int", "n:int"], "shards": all}));
        scene.pass(Duration::from_secs(1));
        let idle = count(scene, "idle", async { tokio::time::sleep(Duration::from_secs(2)).await });
        assert!(idle.between < idle.within && idle.busiest < 2 * 50 * SHARDS as usize, "{idle:?}");
        scene.ask("the first writes, which find the leaders", put_all(0..4_800, 480));
        count(scene, "480-writes", put_all(0..480, 480));
        count(scene, "4800-writes", put_all(0..4_800, 480));
        let one_node = count(scene, "480-gets-through-one-node", async {
            let get = async |id| {
                assert_eq!(CLUSTER.get(4, format!("/v1/tables/t/rows/{id}")).await.unwrap().json["data"]["n"], id)
            };
            join_all((0..480).map(get)).await;
        });
        assert!(one_node.between < 480, "gets share their messages: {one_node:?}");
        count(scene, "one-search", require_rows(7, 480));
        // Every fourth leader loses power while the table moves to half of the shards, and more rows arrive.
        let body = json!({"tables": ["t"], "shards": &all[8..]});
        let request = Request::new("POST", "/v1/move?yes=true&timeout=700ms").json(body);
        scene.sim.client("mover", async move {
            while let response = CLUSTER.retry(2, &request).await?
                && response.status != 200
            {
                assert!(response.is_ok(), "{response}");
            }
            Ok(())
        });
        scene.pass(Duration::from_millis(100));
        (1..NODES).step_by(12).for_each(|node| scene.lose_power(node, node));
        scene.ask("more writes", put_all(480..600, 600));
        (1..NODES).step_by(12).for_each(|node| scene.restart(node));
        scene.ask("all rows", require_rows(NODES, 600));
        let table = scene.ask("the table", async { CLUSTER.get(1, "/v1/tables/t".into()).await.unwrap() });
        assert_eq!(table.json["shards"], json!(&all[8..]));
    });
}
