//! Requests of the clients in `money`, `rights` and others, and the interpretation of their answers.

use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::Value;

use crate::http::Http;
use crate::workload::Request;
use crate::world::Shared;

/// The result of a request.
#[derive(Debug)]
pub(crate) enum Told {
    Done(Value),
    /// Refused for an allowed reason.
    Refused,
    NotApplied,
    Unknown,
}

/// A request.
pub(crate) struct Sent {
    pub(crate) request: Request,
    /// The error codes that are allowed for it.
    pub(crate) may: &'static [&'static str],
}

impl Sent {
    pub(crate) fn new(method: &'static str, path: impl Into<String>, may: &'static [&'static str]) -> Sent {
        Sent { request: Request::new(method, path), may }
    }

    pub(crate) fn json(self, body: &Value) -> Sent {
        Sent { request: self.request.json(body.clone()), ..self }
    }
}

/// Sends requests to nodes, and records answers that should never occur.
pub(crate) struct Asker {
    pub(crate) shared: Rc<Shared>,
    pub(crate) dice: StdRng,
    http: Http,
    name: &'static str,
    keys: u64,
    /// The token to send, if not that of the simulation.
    pub(crate) login: Option<String>,
    /// The timeout in milliseconds.
    pub(crate) waits: std::ops::Range<u64>,
}

impl Asker {
    pub(crate) fn new(name: &'static str, seed: u64, shared: Rc<Shared>) -> Asker {
        let own = name.bytes().fold(seed, |all, byte| all.wrapping_mul(1_000_003).wrapping_add(u64::from(byte)));
        Asker {
            shared,
            dice: StdRng::seed_from_u64(own),
            http: Http::default(),
            name,
            keys: 0,
            login: None,
            waits: 400..2_000,
        }
    }

    pub(crate) fn someone(&mut self) -> u64 {
        self.dice.random_range(self.shared.ids())
    }

    /// Sends a request to one node, once.
    pub(crate) async fn ask(&mut self, node: u64, sent: &Sent) -> Told {
        self.send(node, sent, &[]).await
    }

    /// The body of `node`'s answer to a GET, if its status is 200.
    pub(crate) async fn fetch(&mut self, node: u64, path: &str) -> Option<Bytes> {
        let time = Duration::from_millis(self.dice.random_range(self.waits.clone()));
        let answer = self.http.fetch(node, time, ("GET", path), &[], None).await.ok()?;
        (answer.0 == 200).then_some(answer.2)
    }

    /// Sends the same request with the same idempotency key to node after node, until the outcome is known.
    pub(crate) async fn settle(&mut self, sent: &Sent) -> Told {
        self.keys += 1;
        let key = format!("{}-{}", self.name, self.keys);
        self.settle_under(key, sent).await
    }

    /// As `settle`, with a key that may have been used before.
    pub(crate) async fn settle_under(&mut self, key: String, sent: &Sent) -> Told {
        let headers = [("idempotency-key", key)];
        let mut open = false;
        for _ in 0..5 {
            let node = self.someone();
            match self.send(node, sent, &headers).await {
                Told::Unknown => open = true,
                Told::NotApplied => {}
                settled => return settled,
            }
        }
        if open { Told::Unknown } else { Told::NotApplied }
    }

    async fn send(&mut self, node: u64, sent: &Sent, headers: &[(&'static str, String)]) -> Told {
        let time = Duration::from_millis(self.dice.random_range(self.waits.clone()));
        let mut request = sent.request.clone();
        request.headers.extend_from_slice(headers);
        request.headers.extend(self.login.iter().map(|token| ("authorization", format!("Bearer {token}"))));
        let response = match self.http.send(node, time, &request).await {
            Ok(response) => response,
            Err(may_have_arrived) => return if may_have_arrived { Told::Unknown } else { Told::NotApplied },
        };
        match response.status {
            200..=202 => Told::Done(response.json),
            // Of an attempt before this one nothing is said.
            409 if response.code() == "conflict" => Told::NotApplied,
            429 | 500 | 503 | 504 | 507 if response.is_not_applied() => Told::NotApplied,
            429 | 500 | 503 | 504 | 507 => Told::Unknown,
            _ => {
                if !sent.may.contains(&response.code()) {
                    self.shared.problem(format!("{}: {request} was answered with {response}", self.name));
                }
                Told::Refused
            }
        }
    }

    /// Creates a table, however long it takes; false if the time is over.
    pub(crate) async fn make_table(&mut self, body: &Value, stop: impl Fn() -> bool) -> bool {
        let sent = Sent::new("POST", "/v1/tables", &["table_exists"]).json(body);
        while !stop() {
            let node = self.someone();
            if let Told::Done(_) | Told::Refused = self.ask(node, &sent).await {
                return true;
            }
            self.rest(50).await;
        }
        false
    }

    /// Waits for up to `most` milliseconds.
    pub(crate) async fn rest(&mut self, most: u64) {
        tokio::time::sleep(Duration::from_millis(self.dice.random_range(1..most))).await;
    }
}
