//! An operator who changes the members of the cluster and its leader while nodes fail.
//!
//! One disk at a time is lost for good (`nemesis`), but only while every node has a vote, as otherwise the rest might be no
//! majority. The operator replaces it.

use std::rc::Rc;

use rand::RngExt as _;
use serde_json::{Value, json};
use tokio::time::{Duration, Instant, sleep};

use crate::asker::{Asker, Sent, Told};
use crate::client::Record;
use crate::releases::are_mixed;
use crate::world::address;

/// How long a request may still take effect after its client has given up.
const LATE: Duration = Duration::from_millis(1_200);
/// The time within which all nodes have a vote again, once all are up.
const RESTORED: Duration = Duration::from_secs(40);
/// The reasons for which a change may be refused.
const MAY: &[&str] = &["node_unfit", "would_lose_quorum", "change_in_progress", "node_exists", "node_not_found"];

/// Whether a seed has an operator.
pub(crate) fn works(seed: u64) -> bool {
    !are_mixed(seed) && seed % 5 == 4
}

/// Changes the members.
pub(crate) struct Operator {
    asker: Asker,
    record: Rc<Record>,
}

impl Operator {
    pub(crate) fn new(name: &'static str, seed: u64, record: &Rc<Record>) -> Option<Operator> {
        works(seed).then(|| Operator { asker: Asker::new(name, seed, record.shared.clone()), record: record.clone() })
    }

    /// Runs until it is told to stop.
    pub(crate) async fn work(mut self) {
        while !self.record.stop.get() {
            self.asker.rest(400).await;
            if self.asker.shared.whole.get() {
                self.change().await;
            } else {
                self.restore().await;
            }
        }
    }

    /// Sends a change of the members to a random node.
    async fn ask(&mut self, change: &Value) -> Told {
        let node = self.asker.someone();
        let sent = Sent::new("POST", "/v1/nodes?yes=true&timeout=500ms", MAY).json(change);
        self.asker.ask(node, &sent).await
    }

    /// Does something that leaves the cluster with fewer voters, or changes the leader.
    async fn change(&mut self) {
        let node = self.asker.someone();
        let lead = |body: &Value| Sent::new("POST", "/v1/leader", MAY).json(body);
        match self.asker.dice.random_range(0..4) {
            0 => {
                self.asker.shared.whole.set(false);
                if let Told::Done(_) = self.ask(&json!({"remove": [node]})).await {
                    self.record.note("removed nodes");
                }
            }
            1 => {
                self.asker.shared.whole.set(false);
                if let Told::Done(_) = self.ask(&json!({"set": [{"id": node, "member": "replica"}]})).await {
                    self.record.note("demoted nodes");
                }
            }
            2 => {
                let through = self.asker.someone();
                let sent = lead(&json!({"id": node, "for": "2s"}));
                if let Told::Done(_) = self.asker.ask(through, &sent).await {
                    self.record.note("transferred leaderships");
                }
            }
            _ => {}
        }
    }

    /// Works towards a cluster in which all nodes have a vote; returns whether that is so.
    async fn restore(&mut self) -> bool {
        let through = self.asker.someone();
        let Told::Done(nodes) = self.asker.ask(through, &Sent::new("GET", "/v1/nodes", &[])).await else {
            return false;
        };
        for id in self.asker.shared.ids() {
            let node = nodes.as_array().into_iter().flatten().find(|node| node["id"] == id);
            match node.and_then(|node| node["member"].as_str()) {
                Some("voter") => {}
                Some("replica") => drop(self.ask(&json!({"set": [{"id": id, "member": "voter"}]})).await),
                Some("joining") => return false,
                // It has an empty disk: that of a member, or of a node that was removed.
                _ => {
                    if let Told::Done(_) = self.ask(&json!({"replace": [{"id": id}]})).await {
                        self.record.note("replaced disks");
                    } else {
                        drop(self.ask(&json!({"add": [{"id": id, "address": address(id)}]})).await);
                    }
                }
            }
        }
        // A lost disk keeps its vote until it is replaced, so the voters alone do not tell.
        let has_data = |node: &Value| node["member"] == "voter" && node["up"] == true;
        let is_complete = nodes.as_array().is_some_and(|nodes| nodes.iter().all(has_data));
        is_complete && self.is_whole().await
    }

    /// Whether all nodes have a vote, and no earlier request can change that any more.
    async fn is_whole(&mut self) -> bool {
        let (through, all) = (self.asker.someone(), self.asker.shared.ids().collect::<Vec<u64>>());
        let vote = json!({"set": [{"id": 1, "member": "voter"}]});
        let look = Sent::new("POST", "/v1/nodes?dry_run=true", MAY).json(&vote);
        if !matches!(self.asker.ask(through, &look).await, Told::Done(body) if body["voters"] == json!(all)) {
            return false;
        }
        sleep(LATE).await;
        // This write takes effect, so earlier ones that were based on the same members no longer can.
        let prefer = Sent::new("POST", "/v1/leader", MAY).json(&json!({"prefer": 1}));
        let is_current = matches!(self.asker.ask(through, &prefer).await, Told::Done(_));
        let whole = is_current
            && matches!(self.asker.ask(through, &look).await, Told::Done(body) if body["voters"] == json!(all));
        self.asker.shared.whole.set(whole);
        whole
    }

    /// Cancels the change of a node that still waits. If it has moved since the command, the leader goes on inviting it
    /// at the address of the command. Returns whether it did: that node itself refuses the request.
    async fn cancel_uninvited(&mut self) -> bool {
        for through in self.asker.shared.ids() {
            let Told::Done(nodes) = self.asker.ask(through, &Sent::new("GET", "/v1/nodes", &[])).await else {
                continue;
            };
            let Some(node) = nodes.as_array().into_iter().flatten().find(|node| node["member"] == "waiting") else {
                continue;
            };
            if let Told::Done(_) = self.ask(&json!({"remove": [node["id"]]})).await {
                self.record.note("cancelled changes");
                return true;
            }
        }
        false
    }

    /// Gives all nodes their votes back, once all are up.
    pub(crate) async fn end(mut self) -> turmoil::Result {
        let began = Instant::now();
        let mut has_cancelled = false;
        while !self.restore().await {
            if began.elapsed() > RESTORED / 2 && !has_cancelled {
                has_cancelled = self.cancel_uninvited().await;
            }
            if began.elapsed() > RESTORED {
                self.asker.shared.problem(format!("not all nodes had a vote {RESTORED:?} after the healing"));
                break;
            }
            self.asker.rest(100).await;
        }
        Ok(())
    }
}
