//! Adding nodes to the configuration of an existing cluster: the new ones wait.

use std::rc::Rc;
use std::time::Duration;

use serde_json::json;
use tokio::time::{Instant, sleep};
use turmoil::Sim;

use crate::client::Record;
use crate::http::{Http, Reply};
use crate::judge::prepare;
use crate::run::{act, build};
use crate::world::{Shared, name};

#[test]
#[ignore = "slow"]
fn nodes_that_are_added_to_the_file_form_no_cluster_beside_the_one_with_data() {
    for seed in 1..4 {
        ddb_world::simulate(seed);
        let shared = Shared::new(3, false);
        shared.with(1, |node| node.lists = Some(1));
        let mut sim = build(seed, &shared);
        assert!(act(&mut sim, &shared, "a cluster of one", prepare(Record::new(shared.clone()))));
        // Nodes 2 and 3 see node 1 with the old configuration, then without it, then with the new one.
        watch(&mut sim, &shared, "the old configuration", Some(1));
        sim.crash(name(1));
        watch(&mut sim, &shared, "node 1 away", None);
        shared.with(1, |node| node.lists = None);
        sim.bounce(name(1));
        watch(&mut sim, &shared, "the new configuration", Some(1));
        assert_eq!(shared.problems.take(), Vec::<String>::new(), "seed {seed}");
    }
}

/// Requires that for three seconds, and until `serves` serves, no other node does.
fn watch(sim: &mut Sim<'static>, shared: &Rc<Shared>, when: &str, serves: Option<u64>) {
    let (told, said) = (shared.clone(), when.to_string());
    let play = async move {
        let (began, mut http) = (Instant::now(), Http::default());
        let mut served = serves.is_none();
        while !served || began.elapsed() < Duration::from_secs(3) {
            for node in told.ids() {
                let row = json!({"data": {"v": node}});
                for (method, body) in [("GET", None), ("PUT", Some(row))] {
                    let time = Duration::from_millis(1_500);
                    let reply = http.ask(node, time, (method, "/v1/tables/t/rows/r"), &[], body).await;
                    match reply {
                        Reply::Answer(status, _, _) if status.as_u16() == 503 => {}
                        Reply::Answer(..) if serves == Some(node) => served = true,
                        Reply::Answer(status, _, body) => {
                            told.problem(format!("{said}: node {node} answered with {status}: {body}"));
                        }
                        _ => {}
                    }
                }
            }
            sleep(Duration::from_millis(50)).await;
        }
        Ok(())
    };
    assert!(act(sim, shared, when, play), "{when}");
}
