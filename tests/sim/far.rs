//! Scenarios with nodes that are far apart, with the default timings.

use std::time::Duration;

use crate::scene::{Scene, play};
use crate::world::name;

/// Sets the latency between nodes.
fn apart(scene: &Scene, one_way: Duration) {
    for (a, b) in scene.pairs() {
        scene.sim.set_link_latency(name(a), name(b), one_way);
    }
}

#[test]
#[ignore = "slow"]
fn nodes_far_apart_take_writes_also_after_a_while_without_one_and_replace_a_lost_leader() {
    for (nodes, one_way) in [(3, 30), (3, 60), (5, 100), (3, 200)] {
        let one_way = Duration::from_millis(one_way);
        play(nodes, |scene| {
            apart(scene, one_way);
            let formed = scene.begin();
            scene.pass(Duration::from_secs(8));
            let leader = scene.leader();
            for node in 1..=nodes {
                let took = scene.write(node).unwrap_or_else(|e| panic!("{one_way:?} apart, through node {node}: {e}"));
                // To the leader, to a majority, and back.
                assert!(took < one_way * 4 + Duration::from_millis(100), "{one_way:?} apart: {took:?}");
            }
            scene.kill(leader);
            let replaced = scene.write_at_last(leader % nodes + 1);
            eprintln!("{nodes} nodes, {one_way:?} apart: formed in {formed:?}, led again after {replaced:?}");
            assert!(replaced < Duration::from_secs(5), "{one_way:?} apart: {replaced:?}");
        });
    }
}
