//! SQL that writes: transfers between the accounts of `money`, a counter that all count up, and rows whose ids the cluster
//! makes, through all nodes, each sent under one key until it is settled.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use rand::RngExt as _;
use serde_json::{Value, json};

use crate::asker::{Asker, Sent, Told};
use crate::client::Record;
use crate::money::{ACCOUNTS, Bank};

/// What is known of the counter.
#[derive(Default)]
pub(crate) struct Counter {
    /// The numbers that were told.
    told: RefCell<BTreeSet<i64>>,
    /// How often it is not known whether it was counted.
    open: RefCell<i64>,
    /// The notes of the rows that were added, by the ids that were told.
    added: RefCell<BTreeMap<i64, String>>,
    /// The notes of which it is not known whether they were added.
    may_be_added: RefCell<BTreeSet<String>>,
    /// The slots that were booked.
    booked: RefCell<BTreeSet<i64>>,
}

/// What refuses SQL that writes, though nothing is wrong with it.
const MAY: &[&str] = &["table_not_found"];

const COUNT: &str =
    "INSERT INTO counts (row_id, n) VALUES ('c', 1) ON CONFLICT (row_id) DO UPDATE SET n = n + 1 RETURNING n";

fn sent(query: &str, params: Value) -> Sent {
    Sent::new("POST", "/v1/sql", MAY).json(&json!({"query": query, "params": params, "write": true}))
}

/// Moves money from one account to another, if there is enough.
pub(crate) async fn transfer(asker: &mut Asker, record: &Record, bank: &Bank) {
    let from = asker.dice.random_range(0..ACCOUNTS);
    let to = (from + asker.dice.random_range(1..ACCOUNTS)) % ACCOUNTS;
    let amount = asker.dice.random_range(1..40);
    let query = "UPDATE money SET balance = balance + CASE row_id WHEN :from THEN -:amount ELSE :amount END \
                 WHERE row_id IN (:from, :to) AND (SELECT balance FROM money WHERE row_id = :from) >= :amount \
                 RETURNING row_id, balance";
    let params = json!({"from": from.to_string(), "to": to.to_string(), "amount": amount});
    let Told::Done(done) = asker.settle(&sent(query, params)).await else { return };
    let rows = done["rows"].as_array().cloned().unwrap_or_default();
    if !matches!(rows.len(), 0 | 2) || rows.iter().any(|row| row[1].as_i64().is_none_or(|balance| balance < 0)) {
        asker.shared.problem(format!("a transfer by SQL was answered with {done}"));
    }
    if !rows.is_empty() {
        record.note("transfers by SQL");
        bank.learn(&[from, to], done["revision"].as_u64().unwrap_or_default());
    }
}

/// Counts up, and requires a number that nobody else got.
pub(crate) async fn count(asker: &mut Asker, record: &Record, counter: &Counter) {
    let told = asker.settle(&sent(COUNT, json!([]))).await;
    note_count(told, asker, record, counter);
}

/// Counts up several times at once through two nodes, so that scripts read others in flight, of which some fail.
pub(crate) async fn count_in_a_burst(asker: &mut Asker, record: &Record, counter: &Counter) {
    let (nodes, request) = ([asker.someone(), asker.someone()], sent(COUNT, json!([])));
    let mut rivals: Vec<Asker> =
        (0..6).map(|_| Asker::new("rival", asker.dice.random(), asker.shared.clone())).collect();
    let asked = rivals.iter_mut().zip(nodes.into_iter().cycle()).map(|(rival, node)| rival.ask(node, &request));
    for told in futures::future::join_all(asked).await {
        note_count(told, asker, record, counter);
    }
}

fn note_count(told: Told, asker: &Asker, record: &Record, counter: &Counter) {
    match told {
        Told::Done(done) => {
            record.note("counts by SQL");
            let number = done["rows"][0][0].as_i64().unwrap_or_default();
            if !counter.told.borrow_mut().insert(number) {
                asker.shared.problem(format!("two who counted by SQL were told {number}: one of them is lost"));
            }
        }
        Told::Unknown => *counter.open.borrow_mut() += 1,
        Told::Refused | Told::NotApplied => {}
    }
}

/// Adds a row without an id, and requires one that nobody else got.
pub(crate) async fn add(asker: &mut Asker, record: &Record, counter: &Counter) {
    let note = asker.dice.random::<u64>().to_string();
    match asker.settle(&sent("INSERT INTO entries (note) VALUES (?1) RETURNING id", json!([note]))).await {
        Told::Done(done) => {
            record.note("rows added by SQL");
            let id = done["rows"][0][0].as_i64().unwrap_or_default();
            if counter.added.borrow_mut().insert(id, note).is_some() {
                asker.shared.problem(format!("two rows that were added by SQL were told the id {id}"));
            }
        }
        Told::Unknown => drop(counter.may_be_added.borrow_mut().insert(note)),
        Told::Refused | Told::NotApplied => {}
    }
}

/// Books the next free slot twice at once, which reads the whole table, and requires slots that nobody else got.
pub(crate) async fn book(asker: &mut Asker, record: &Record, counter: &Counter) {
    let request =
        sent("INSERT INTO bookings (slot) SELECT coalesce(max(slot), 0) + 1 FROM bookings RETURNING slot", json!([]));
    let (nodes, mut rival) =
        ([asker.someone(), asker.someone()], Asker::new("rival", asker.dice.random(), asker.shared.clone()));
    let answers = tokio::join!(biased; asker.ask(nodes[0], &request), rival.ask(nodes[1], &request));
    for told in <[Told; 2]>::from(answers) {
        let Told::Done(done) = told else { continue };
        record.note("bookings by SQL");
        let slot = done["rows"][0][0].as_i64().unwrap_or_default();
        if !counter.booked.borrow_mut().insert(slot) {
            asker.shared.problem(format!("slot {slot} was booked twice"));
        }
    }
}

/// Once all is healed: each row that was added is there once, under its id, and no other one.
async fn judge_added(asker: &mut Asker, counter: &Counter) {
    let (added, may_be_added) = (counter.added.borrow().clone(), counter.may_be_added.borrow().clone());
    if added.is_empty() {
        return;
    }
    for node in asker.shared.ids() {
        let Told::Done(page) = asker.ask(node, &Sent::new("GET", "/v1/tables/entries/rows?limit=1000", &[])).await
        else {
            asker.shared.problem(format!("node {node} does not show the rows that were added by SQL"));
            continue;
        };
        let row = |row: &Value| Some((row["row_id"].as_i64()?, row["data"]["note"].as_str()?.to_string()));
        let mut rows: BTreeMap<i64, String> = page["rows"].as_array().into_iter().flatten().filter_map(row).collect();
        let is_lost = added.iter().any(|(id, note)| rows.remove(id).as_ref() != Some(note));
        let mut open = may_be_added.clone();
        if is_lost || !rows.values().all(|note| open.remove(note)) {
            asker.shared.problem(format!("of the rows added by SQL node {node} lacks some, or has others: {rows:?}"));
        }
    }
}

/// Once all is healed: everybody was counted, and nobody twice.
pub(crate) async fn judge(asker: &mut Asker, counter: &Counter) {
    judge_added(asker, counter).await;
    let (told, open) = (counter.told.borrow().len() as i64, *counter.open.borrow());
    if told == 0 {
        return;
    }
    for node in asker.shared.ids() {
        let ask = Sent::new("GET", "/v1/tables/counts/rows/c", &[]);
        let Told::Done(row) = asker.ask(node, &ask).await else {
            asker.shared.problem(format!("node {node} does not show the counter after the healing"));
            continue;
        };
        let number = row["data"]["n"].as_i64().unwrap_or_default();
        if !(told..=told + open).contains(&number) {
            let what =
                format!("node {node} counts {number}; {told} were told that they are counted, {open} know nothing");
            asker.shared.problem(what);
        }
    }
}
