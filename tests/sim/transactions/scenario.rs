//! What the scenarios of open transactions share: a cluster with small tables, and patient clients.

use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::mixed::send_within;
use crate::run::TICK;
use crate::scene::{Scene, play};
use crate::workload::hrana::{LOST, Stream};
use crate::workload::{Request, Response, Transport};

/// A request that takes fewer milliseconds has waited for no lock.
pub(super) const PROMPT: u128 = 300;

const SCHEMA: &str = "
    PRAGMA sqlite_types = OFF;
    CREATE TABLE a (id INTEGER PRIMARY KEY, n INT); INSERT INTO a VALUES (1, 0), (2, 0);
    CREATE TABLE b (id INTEGER PRIMARY KEY, n INT); INSERT INTO b VALUES (1, 0), (2, 0)";

type Fault = Box<dyn FnOnce(&mut Scene)>;

pub(super) type Client<'a> = Stream<'a, Cluster>;

pub(super) struct Cluster {
    nodes: u64,
    faults: Sender<Fault>,
}

impl Transport for Cluster {
    fn nodes(&self) -> u64 {
        self.nodes
    }

    async fn send(&self, node: u64, request: &Request) -> Result<Response, bool> {
        send_within(Duration::from_secs(600), node, request).await
    }
}

/// Runs a scenario on three nodes, of which the first leads.
pub(super) fn scenario(steps: impl AsyncFnOnce(&Cluster) + 'static) {
    play(3, |scene| run_in(scene, steps));
}

pub(super) fn run_in(scene: &mut Scene, steps: impl AsyncFnOnce(&Cluster) + 'static) {
    let (faults, pending) = channel();
    let cluster = Cluster { nodes: *scene.shared.ids().end(), faults };
    scene.sim.set_max_message_latency(TICK * 2);
    scene.sim.client("scenario", async move {
        cluster.write(SCHEMA).await;
        steps(&cluster).await;
        Ok(())
    });
    while !scene.sim.step().unwrap() {
        pending.try_iter().for_each(|fault| fault(scene));
    }
}

pub(super) async fn pass(milliseconds: u64) {
    sleep(Duration::from_millis(milliseconds)).await;
}

/// The simulated milliseconds that `work` takes.
pub(super) async fn timed(work: impl Future) -> u128 {
    let began = Instant::now();
    work.await;
    began.elapsed().as_millis()
}

impl Cluster {
    /// A client that has run these statements through `node`. Its later ones go to any node.
    pub(super) async fn open(&self, node: u64, statements: &str) -> Client<'_> {
        let mut client = Stream::new(self, node);
        client.node = Some(node);
        client.run(statements).await;
        client.node = None;
        client
    }

    /// The rows of a query outside of any transaction.
    pub(super) async fn read(&self, query: &str) -> Value {
        self.succeed("POST", "/v1/sql", json!({"query": query})).await["rows"].take()
    }

    pub(super) async fn write(&self, query: &str) {
        self.succeed("POST", "/v1/sql", json!({"query": query, "write": true})).await;
    }

    pub(super) async fn succeed(&self, method: &'static str, path: &str, body: Value) -> Value {
        let request = if body.is_null() { Request::new(method, path) } else { Request::new(method, path).json(body) };
        let response = self.retry(self.nodes, &request).await.unwrap();
        assert!(response.is_ok(), "{request}: {response}");
        response.json
    }

    pub(super) async fn cause(&self, fault: impl FnOnce(&mut Scene) + 'static) {
        self.faults.send(Box::new(fault)).unwrap();
        sleep(TICK * 2).await;
    }

    /// Cuts a node's power, and waits until it serves again.
    pub(super) async fn restart(&self, node: u64) {
        self.cause(move |scene| scene.lose_power(node, 0)).await;
        self.cause(move |scene| scene.restart(node)).await;
        self.open(node, "SELECT * FROM a").await;
    }
}

impl Client<'_> {
    /// Sends each statement in a request of its own; returns the rows of the last.
    pub(super) async fn run(&mut self, statements: &str) -> Value {
        let mut rows = Value::Null;
        for statement in statements.split("; ") {
            rows = self.execute(statement).await.unwrap_or_else(|_| panic!("{}", self.report("a statement failed")));
        }
        rows
    }

    pub(super) async fn assert_fails(&mut self, statement: &str, code: &str) {
        let has_failed = self.execute(statement).await.is_err_and(|error| error.code == code);
        assert!(has_failed, "{}", self.report(&format!("{statement} must fail with {code}")));
    }

    /// Requires that all statements fail up to a commit, and that the stream works afterwards.
    pub(super) async fn assert_lost(&mut self) {
        for statement in ["INSERT INTO a VALUES (99, 99)", "SELECT 1", "SAVEPOINT s", "COMMIT"] {
            self.assert_fails(statement, LOST).await;
        }
        assert_eq!(self.run("BEGIN; SELECT * FROM a WHERE id = 99").await, json!([]));
        self.run("COMMIT").await;
    }

    /// Sends a statement each second, so that its transaction is not idle.
    pub(super) async fn stay_active(&mut self, seconds: u64) {
        for _ in 0..seconds {
            pass(1_000).await;
            self.run("SELECT 1").await;
        }
    }
}
