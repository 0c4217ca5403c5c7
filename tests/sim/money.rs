//! Clients that transfer money in transactions over several rows, which must not change the sum.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use rand::RngExt as _;
use serde_json::{Value, json};

use crate::asker::{Asker, Sent, Told};
use crate::backups;
use crate::client::Record;
use crate::scripts;
use crate::scripts::Counter;

pub(crate) const ACCOUNTS: i64 = 5;
pub(crate) const EACH: i64 = 100;
const PATH: &str = "/v1/tables/money/rows";

/// The state shared by these clients.
#[derive(Default)]
pub(crate) struct Bank {
    /// The newest acknowledged revision of each account.
    newest: RefCell<BTreeMap<i64, u64>>,
    counter: Counter,
}

impl Bank {
    /// Notes the revision at which these accounts have changed.
    pub(crate) fn learn(&self, accounts: &[i64], revision: u64) {
        let mut newest = self.newest.borrow_mut();
        for account in accounts {
            let known = newest.entry(*account).or_default();
            *known = revision.max(*known);
        }
    }

    /// The newest revision that any transfer was told.
    fn last(&self) -> u64 {
        self.newest.borrow().values().copied().max().unwrap_or_default()
    }
}

fn put(operation: &str, account: i64, balance: i64) -> Value {
    json!({ operation: {"table": "money", "row_id": account.to_string(), "data": {"balance": balance}} })
}

/// Runs until it is told to stop.
pub(crate) async fn work(mut asker: Asker, record: &Record, bank: &Bank) {
    let stop = || record.stop.get();
    for table in [
        json!({"name": "money", "columns": ["balance:int"]}),
        json!({"name": "counts", "columns": ["n:int"]}),
        json!({"name": "entries", "columns": ["id:int", "note:text"]}),
        json!({"name": "bookings", "columns": ["slot:int"]}),
    ] {
        if !asker.make_table(&table, stop).await {
            return;
        }
    }
    let all: Vec<Value> = (0..ACCOUNTS).map(|account| put("insert", account, EACH)).collect();
    let open = Sent::new("POST", "/v1/transactions", &["row_exists"]).json(&json!({"operations": all}));
    while !matches!(asker.settle(&open).await, Told::Done(_) | Told::Refused) {
        if stop() {
            return;
        }
    }
    while !stop() {
        match asker.dice.random_range(0..100) {
            0..25 => {
                let node = asker.someone();
                audit(&mut asker, node, true).await;
            }
            25..35 => backups::work(&mut asker, record, bank.last()).await,
            35..50 => scripts::transfer(&mut asker, record, bank).await,
            50..56 => scripts::count(&mut asker, record, &bank.counter).await,
            56..60 => scripts::count_in_a_burst(&mut asker, record, &bank.counter).await,
            60..70 => scripts::add(&mut asker, record, &bank.counter).await,
            70..80 => scripts::book(&mut asker, record, &bank.counter).await,
            80..88 => crate::orphans::race(&mut asker, record).await,
            _ => transfer(&mut asker, record, bank).await,
        }
        asker.rest(60).await;
    }
}

/// An account's balance and revision.
async fn read(asker: &mut Asker, bank: &Bank, account: i64) -> Option<(i64, u64)> {
    let least = bank.newest.borrow().get(&account).copied().unwrap_or(0);
    let node = asker.someone();
    let Told::Done(row) = asker.ask(node, &Sent::new("GET", format!("{PATH}/{account}"), &[])).await else {
        return None;
    };
    let (balance, revision) = (row["data"]["balance"].as_i64()?, row["revision"].as_u64()?);
    if revision < least {
        let what = format!("account {account} is read at revision {revision}: transaction {least} is lost");
        asker.shared.problem(what);
    }
    Some((balance, revision))
}

async fn transfer(asker: &mut Asker, record: &Record, bank: &Bank) {
    let from = asker.dice.random_range(0..ACCOUNTS);
    let to = (from + asker.dice.random_range(1..ACCOUNTS)) % ACCOUNTS;
    let (Some(here), Some(there)) = (read(asker, bank, from).await, read(asker, bank, to).await) else { return };
    let amount = asker.dice.random_range(0..=here.0.max(0));
    let condition =
        |account: i64, revision: u64| json!({"table": "money", "row_id": account.to_string(), "revision": revision});
    let mut operations = vec![put("update", from, here.0 - amount), put("update", to, there.0 + amount)];
    if asker.dice.random_bool(0.2) {
        // The last operation is refused, and so is the whole transaction.
        operations.push(put("insert", from, 1_000));
    }
    let body = json!({"conditions": [condition(from, here.1), condition(to, there.1)], "operations": operations});
    let sent = Sent::new("POST", "/v1/transactions", &["revision_mismatch", "row_exists"]).json(&body);
    if let Told::Done(done) = asker.settle(&sent).await {
        record.note("transactions");
        let revision = done["revision"].as_u64().unwrap_or_default();
        if operations.len() > 2 {
            asker.shared.problem(format!("a transaction with an operation that cannot be done is done: {done}"));
        }
        bank.learn(&[from, to], revision);
    }
}

/// Checks all accounts in one read; returns whether there was an answer.
async fn audit(asker: &mut Asker, node: u64, may_be_stale: bool) -> bool {
    let stale = may_be_stale && asker.dice.random_bool(0.5);
    let path = if stale { format!("{PATH}?level=stale") } else { PATH.into() };
    let may: &[&str] = if stale { &["table_not_found"] } else { &[] };
    let Told::Done(page) = asker.ask(node, &Sent::new("GET", path, may)).await else { return false };
    let balance = |row: &Value| row["data"]["balance"].as_i64().unwrap_or(i64::MIN / 100);
    let balances: Vec<i64> = page["rows"].as_array().into_iter().flatten().map(balance).collect();
    let before = stale && balances.is_empty();
    if !before && (balances.len() as i64 != ACCOUNTS || balances.iter().sum::<i64>() != ACCOUNTS * EACH) {
        let what = format!("node {node} shows accounts of {balances:?}, and all money together is {}", ACCOUNTS * EACH);
        asker.shared.problem(what);
    }
    true
}

/// After recovery: the sum is right on every node, if there are accounts.
pub(crate) async fn judge(mut asker: Asker, bank: Rc<Bank>) {
    if bank.newest.borrow().is_empty() {
        return;
    }
    for node in asker.shared.ids() {
        if !audit(&mut asker, node, false).await {
            asker.shared.problem(format!("node {node} does not show the accounts after the healing"));
        }
    }
    for account in 0..ACCOUNTS {
        read(&mut asker, &bank, account).await;
    }
    scripts::judge(&mut asker, &bank.counter).await;
    backups::judge(&mut asker, bank.last()).await;
}
