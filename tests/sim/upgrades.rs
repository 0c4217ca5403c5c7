//! Clients that finish upgrades at any time, even with nodes down, and the guarantees of that.

use std::rc::Rc;

use ddb_model::NEWEST_EDITION;
use rand::RngExt as _;
use rand::seq::IteratorRandom as _;
use serde_json::json;
use tokio::time::Instant;

use crate::asker::{Asker, Sent, Told};
use crate::client::Record;
use crate::judge::{SERVES_AGAIN, compare};
use crate::releases::are_mixed;

/// Requests the end of upgrades.
pub(crate) struct Finisher {
    asker: Asker,
    record: Rc<Record>,
}

/// The state of a node: whether it runs, how often it was started, and the newest edition that it knows.
type State = (bool, u64, u32);

impl Finisher {
    /// For a seed whose nodes run several releases.
    pub(crate) fn new(name: &'static str, seed: u64, record: &Rc<Record>) -> Option<Finisher> {
        let mut asker = Asker::new(name, seed, record.shared.clone());
        // Nodes that are down are waited for, and an upgrade with an unknown outcome proves little.
        asker.waits = 2_000..5_000;
        are_mixed(seed).then(|| Finisher { asker, record: record.clone() })
    }

    /// Runs until it is told to stop.
    pub(crate) async fn work(mut self) {
        // The first attempt is usually too early, as nodes of earlier releases still run. Later they may go back for a
        // while.
        let most = if self.asker.dice.random_bool(0.5) { 500 } else { 6_000 };
        while !self.record.stop.get() {
            self.finish().await;
            self.asker.rest(500).await;
            self.look().await;
            #[cfg(feature = "next-edition")]
            self.truncate().await;
            self.asker.rest(most).await;
        }
    }

    /// Requires that the cluster uses an edition that was reported to a client, or may have begun.
    async fn look(&mut self) {
        let node = self.asker.someone();
        let told = self.asker.ask(node, &Sent::new("GET", "/v1/upgrade", &[])).await;
        let begun = self.asker.shared.begun.get();
        if let Told::Done(body) = told
            && body["edition"].as_u64() > Some(u64::from(begun))
        {
            self.asker.shared.problem(format!("no upgrade beyond edition {begun} was finished, and yet: {body}"));
        }
    }

    fn states(&self) -> Vec<(u64, State)> {
        let shared = &self.asker.shared;
        let state = |id| shared.with(id, |node| (node.runs, node.starts, node.edition.unwrap_or(NEWEST_EDITION)));
        shared.ids().map(|id| (id, state(id))).collect()
    }

    /// Sends one request to a node, with or without naming the nodes that are down; returns the cluster's edition, if
    /// reported.
    async fn finish(&mut self) -> Option<u32> {
        let (names, shared, states) = (self.asker.dice.random_bool(0.5), self.asker.shared.clone(), self.states());
        let have = states.iter().filter(|(_, (runs, _, _))| *runs).map(|(id, _)| *id);
        let node = have.choose(&mut self.asker.dice)?;
        let away = states.iter().filter(|(_, (runs, _, _))| names && !runs).map(|(id, _)| *id);
        let without: Vec<u64> = away.collect();
        // Until the outcome is known.
        let before = shared.begun.replace(NEWEST_EDITION);
        let sent = Sent::new("POST", "/v1/upgrade", &["needs_upgrade"]).json(&json!({"without": without}));
        match self.asker.ask(node, &sent).await {
            Told::Done(body) => {
                let edition = body["edition"].as_u64().unwrap_or_default() as u32;
                shared.begun.set(edition.max(before));
                // An earlier request with an unknown outcome may have done it.
                if edition > shared.told.replace(edition.max(shared.told.get())) {
                    self.record.note("finished upgrades");
                }
                if edition > before {
                    self.check(edition, &without, &states);
                }
                Some(edition)
            }
            Told::Refused | Told::NotApplied => {
                self.record.note("refused upgrades");
                shared.begun.set(before);
                None
            }
            Told::Unknown => None,
        }
    }

    /// Requires that every node that was not named has reported since that it knows the edition.
    fn check(&self, edition: u32, without: &[u64], before: &[(u64, State)]) {
        for ((id, then), (_, now)) in before.iter().zip(self.states()) {
            let lacks = |(runs, _, known): State| !runs || known < edition;
            if !without.contains(id) && then.1 == now.1 && lacks(*then) && lacks(now) {
                let what = format!("edition {edition} has begun without node {id}, which nobody named: {now:?}");
                self.asker.shared.problem(what);
            }
        }
    }

    /// Requests the write that only the next edition has.
    #[cfg(feature = "next-edition")]
    async fn truncate(&mut self) -> bool {
        let node = self.asker.someone();
        let row =
            Sent::new("PUT", "/v1/tables/emptied/rows/1", &["table_not_found"]).json(&json!({"data": {"x": "y"}}));
        let _unknown = self.asker.ask(node, &row).await;
        let sent = Sent::new("POST", "/v1/tables/emptied/truncate", &["table_not_found", "needs_upgrade"]);
        let told = self.asker.settle(&sent).await;
        let begun = self.asker.shared.begun.get();
        if matches!(told, Told::Done(_)) && begun < NEWEST_EDITION {
            self.asker.shared.problem(format!("a write of the next edition took effect in edition {begun}"));
        }
        matches!(told, Told::Done(_))
    }

    /// Finishes the upgrade once every node runs the newest release, and requires that all use its edition.
    pub(crate) async fn end(mut self) -> turmoil::Result {
        let began = Instant::now();
        while self.finish().await != Some(NEWEST_EDITION) {
            if began.elapsed() > SERVES_AGAIN {
                self.asker.shared.problem(format!("no upgrade could be finished within {SERVES_AGAIN:?}"));
                return Ok(());
            }
            self.asker.rest(50).await;
        }
        for node in self.asker.shared.ids() {
            let sent = Sent::new("GET", "/v1/upgrade", &[]);
            while !matches!(self.asker.ask(node, &sent).await, Told::Done(body) if body["edition"] == NEWEST_EDITION) {
                if began.elapsed() > SERVES_AGAIN {
                    self.asker.shared.problem(format!("node {node} does not work by edition {NEWEST_EDITION}"));
                    return Ok(());
                }
                self.asker.rest(50).await;
            }
        }
        #[cfg(feature = "next-edition")]
        {
            self.asker.make_table(&json!({"name": "emptied", "columns": ["x"]}), || false).await;
            if !self.truncate().await {
                self.asker.shared.problem("a write of the newest edition was refused");
            }
        }
        if let Some(unequal) = compare(Instant::now()).await {
            self.asker.shared.problem(format!("after the upgrade {unequal}"));
        }
        Ok(())
    }
}
