//! A client that gives users rights and takes them away: an acknowledged right holds through every node, and so does an
//! acknowledged revocation.

use std::rc::Rc;

use ddb_protocol::digest_text;
use ddb_secrets::{digest_of, new_token};
use rand::RngExt as _;
use serde_json::{Value, json};
use turmoil::Sim;

use crate::asker::{Asker, Sent, Told};
use crate::client::Record;
use crate::http::log_in;
use crate::mixed::Network;
use crate::run::act;
use crate::workload::hrana::Stream;

/// The answers to someone without a right.
const REFUSED: &[&str] = &["unauthenticated", "forbidden"];
/// The row that the users write.
const ROW: &str = "/v1/tables/guarded/rows/1";

/// Whether the cluster of a seed requires logins. These seeds have only nodes of the newest release.
fn are_required(seed: u64) -> bool {
    seed % 5 == 3
}

/// Turns logins on if the seed requires them; returns whether the simulation can go on.
pub(crate) fn begin(sim: &mut Sim<'_>, seed: u64, record: &Rc<Record>) -> bool {
    let asker = Asker::new("root", seed, record.shared.clone());
    !are_required(seed) || act(sim, &record.shared, "the logins", require_logins(asker, record.clone()))
}

/// Starts the client, if there are logins.
pub(crate) fn start(sim: &mut Sim<'_>, seed: u64, record: &Rc<Record>) {
    if !are_required(seed) {
        return;
    }
    let (asker, record) = (Asker::new("admin", seed, record.shared.clone()), record.clone());
    record.at_work.set(record.at_work.get() + 1);
    sim.client("admin", async move {
        work(asker, &record).await;
        record.at_work.set(record.at_work.get() - 1);
        Ok(())
    });
}

/// Creates an admin and turns logins on. From then on all clients send the admin's token.
async fn require_logins(mut asker: Asker, record: Rc<Record>) -> turmoil::Result {
    let token = new_token([1; 32]);
    let user = json!({"rights": ["admin"], "password": "correct horse battery"});
    until_done(&mut asker, &Sent::new("PUT", "/v1/users/root", &[]).json(&user)).await;
    until_done(&mut asker, &issued(&token, "root")).await;
    log_in(&token);
    let table = json!({"name": "guarded", "columns": ["v:int"]});
    until_done(&mut asker, &Sent::new("POST", "/v1/tables", &["table_exists"]).json(&table)).await;
    until_done(&mut asker, &Sent::new("PUT", "/v1/auth", &[]).json(&json!({"mode": "on"}))).await;
    record.note("clusters with logins");
    Ok(())
}

/// Repeats a step until it is done. Repeating it changes nothing, and there are no faults yet.
async fn until_done(asker: &mut Asker, step: &Sent) {
    while !matches!(asker.ask(1, step).await, Told::Done(_) | Told::Refused) {
        asker.rest(50).await;
    }
}

/// The request for a token of a user, with all rights of the user.
fn issued(token: &str, user: &str) -> Sent {
    let digest = digest_text(&digest_of(token));
    let body =
        json!({"name": "t", "user": user, "rights": [format!("as:{user}")], "expires": "never", "sha256": digest});
    Sent::new("POST", "/v1/tokens", &["token_exists"]).json(&body)
}

/// Works until it is told to stop. Each user exists only once, so no late request can change its rights.
async fn work(mut asker: Asker, record: &Record) {
    for number in 0_u64.. {
        if record.stop.get() {
            return;
        }
        asker.rest(100).await;
        let (user, mut secret) = (format!("u{number}"), [0; 32]);
        secret[..8].copy_from_slice(&(number + 1).to_be_bytes());
        let token = new_token(secret);
        let created = Sent::new("PUT", format!("/v1/users/{user}"), &[]).json(&json!({"rights": ["write:guarded"]}));
        let is_there = matches!(asker.settle(&created).await, Told::Done(_));
        if !is_there || !matches!(asker.settle(&issued(&token, &user)).await, Told::Done(_)) {
            continue;
        }
        let key = format!("guarded-{number}");
        let wrote = use_right(&mut asker, &token, &key, number, &[]).await;
        let network = Network(*asker.shared.ids().end());
        let open = if number % 2 == 1 { open_transaction(&network, &token, number).await } else { None };
        let (method, path, body) = match asker.dice.random_range(0..3) {
            0 => ("PATCH", format!("/v1/users/{user}"), json!({"revoke": ["write:guarded"]})),
            1 => ("DELETE", format!("/v1/users/{user}"), Value::Null),
            _ => ("DELETE", format!("/v1/tokens/t?user={user}"), Value::Null),
        };
        let revoked = Sent::new(method, path, &[]);
        let revoked = if body.is_null() { revoked } else { revoked.json(&body) };
        if !matches!(asker.settle(&revoked).await, Told::Done(_)) {
            continue;
        }
        record.note("revoked rights");
        if let Some(mut stream) = open {
            record.note("revocations in open transactions");
            let reads = asker.dice.random() && stream.execute("SELECT * FROM guarded").await.is_ok();
            if reads || stream.execute("COMMIT").await.is_ok() {
                asker.shared.problem(stream.report(&format!("the transaction of {user} could go on after {method}")));
            }
            stream.roll_back().await;
        }
        if use_right(&mut asker, &token, &key, number, REFUSED).await {
            let before = if wrote { "had" } else { "had not" };
            asker
                .shared
                .problem(format!("{user} could go on after {method}; the same write {before} been done before"));
        }
    }
}

/// A transaction that has written with a user's token, unless a fault has prevented that.
async fn open_transaction<'a>(network: &'a Network, token: &str, number: u64) -> Option<Stream<'a, Network>> {
    let mut stream = Stream::new(network, number);
    stream.token = Some(token.into());
    stream.execute("BEGIN").await.ok()?;
    stream.execute(&format!("INSERT INTO guarded (row_id, v) VALUES ('open{number}', 0)")).await.ok()?;
    Some(stream)
}

/// Writes and reads through a few nodes with a user's token; returns whether anything was allowed.
async fn use_right(asker: &mut Asker, token: &str, key: &str, value: u64, may: &'static [&'static str]) -> bool {
    let write = Sent::new("PUT", ROW, may).json(&json!({"data": {"v": value}}));
    // Nobody deletes the row, but the first write may not have been applied.
    let row_may = if may.is_empty() { &["row_not_found"] } else { may };
    let read = Sent::new("GET", ROW, row_may);
    asker.login = Some(token.into());
    let mut allowed = matches!(asker.settle_under(key.into(), &write).await, Told::Done(_));
    for _ in 0..3 {
        let node = asker.someone();
        allowed |= matches!(asker.ask(node, &read).await, Told::Done(_));
    }
    asker.login = None;
    allowed
}
