//! Clients that make backups during faults: each backup has complete transactions and everything acknowledged before;
//! restored tables are complete, beside the existing ones or in their place.

use std::time::Duration;

use bytes::Bytes;
use ddb_backup::{Held, Reader};
use ddb_model::{BackupHeader, Value};
use rand::RngExt as _;
use serde_json::json;

use crate::asker::{Asker, Sent, Told};
use crate::client::Record;
use crate::http::Http;
use crate::money::{ACCOUNTS, EACH};
use crate::workload::Request;

/// The tables that there can be where money is moved: the clients', the accounts, the counter and the added rows, those
/// that came back, one of upgrades, and one that only some users may write.
const TABLES: [&str; 10] =
    ["t", "parents", "children", "money", "counts", "entries", "bookings", "saved", "emptied", "guarded"];

/// Makes a backup; `last` is the newest acknowledged revision. Sometimes the accounts are restored beside the existing
/// ones.
pub(crate) async fn work(asker: &mut Asker, record: &Record, last: u64) {
    let Some(file) = take(asker, last).await else { return };
    record.note("backups");
    if asker.dice.random_bool(0.3) {
        let over = restore("table=money", &file, &["table_exists"]);
        if let Told::Done(done) = asker.settle(&over).await {
            asker.shared.problem(format!("the accounts were replaced, which nobody asked for: {done}"));
        }
    }
    if asker.dice.random_bool(0.7) {
        let beside = restore("table=money&as=saved&replace=true&yes=true", &file, &[]);
        if let Told::Done(_) = asker.settle(&beside).await {
            record.note("restores");
        }
    }
    look(asker).await;
}

fn restore(query: &str, file: &Bytes, may: &'static [&'static str]) -> Sent {
    let mut sent = Sent::new("POST", format!("/v1/restore?{query}"), may);
    sent.request.body = Some(("application/octet-stream", file.clone()));
    sent
}

/// A backup from `node`.
pub(crate) async fn fetch(node: u64) -> Bytes {
    Http::default().fetch(node, Duration::from_secs(10), ("GET", "/v1/backup"), &[], None).await.ok().unwrap().2
}

/// Makes `node` restore table `t` beside the existing one; returns the status and the error code.
pub(crate) async fn restore_copy(node: u64, file: Bytes) -> (u16, serde_json::Value) {
    let request = Request::new("POST", "/v1/restore?table=t&as=copy").body("application/octet-stream", file);
    let response = Http::default().send(node, Duration::from_secs(10), &request).await.expect("an answer");
    (response.status, response.json["error"]["code"].clone())
}

/// A backup of all tables from any node, with its contents checked.
async fn take(asker: &mut Asker, last: u64) -> Option<Bytes> {
    let node = asker.someone();
    let file = asker.fetch(node, "/v1/backup").await?;
    match read(&file) {
        Err(what) => asker.shared.problem(format!("node {node} gave out a backup that is none: {what}")),
        Ok((header, balances)) => {
            let (edition, begun) = (header.edition, asker.shared.begun.get());
            if header.revision < last {
                let what = format!("node {node} gave out a backup of revision {}: {last} is lost", header.revision);
                asker.shared.problem(what);
            }
            if balances.len() as i64 != ACCOUNTS || balances.iter().sum::<i64>() != ACCOUNTS * EACH {
                asker.shared.problem(format!("a backup of node {node} has accounts of {balances:?}"));
            }
            if header.tables.iter().any(|table| !TABLES.contains(&table.table.as_str())) {
                asker.shared.problem(format!("a backup of node {node} has tables that nobody made: {header:?}"));
            }
            if edition > begun {
                let what = format!("a backup of node {node} wants edition {edition}, and {begun} has begun at most");
                asker.shared.problem(what);
            }
        }
    }
    Some(file)
}

fn read(file: &[u8]) -> Result<(BackupHeader, Vec<i64>), String> {
    let mut reader = Reader::default();
    let held = reader.take(file).map_err(|bad| bad.to_string())?;
    let header = reader.finish().map_err(|bad| bad.to_string())?;
    let rows = held.into_iter().filter_map(|held| match held {
        Held::Rows(table, rows) if table.name == "money" => Some(rows),
        _ => None,
    });
    let balance = |values: Vec<Value>| if let [Value::Int(balance)] = values[..] { balance } else { i64::MIN / 100 };
    Ok((header, rows.flatten().map(|(_, values)| balance(values)).collect()))
}

/// Requires that the restored accounts are complete, if they exist.
async fn look(asker: &mut Asker) {
    let node = asker.someone();
    let sent = Sent::new("GET", "/v1/tables/saved/rows", &["table_not_found"]);
    let Told::Done(page) = asker.ask(node, &sent).await else { return };
    let rows = page["rows"].as_array().into_iter().flatten();
    let balances: Vec<i64> = rows.filter_map(|row| row["data"]["balance"].as_i64()).collect();
    if balances.len() as i64 != ACCOUNTS || balances.iter().sum::<i64>() != ACCOUNTS * EACH {
        asker.shared.problem(format!("node {node} shows accounts of {balances:?} that came back from a backup"));
    }
}

/// After recovery: all tables are restored, and older idempotency keys are forgotten.
pub(crate) async fn judge(asker: &mut Asker, last: u64) {
    let Some(file) = take(asker, last).await else {
        return asker.shared.problem("nobody gives out a backup after the healing");
    };
    let key = || "before-the-restore".to_string();
    let paid = json!({"data": {"balance": 0}});
    let sent = Sent::new("PUT", "/v1/tables/money/rows/0", &[]).json(&paid);
    let Told::Done(before) = asker.settle_under(key(), &sent).await else {
        return asker.shared.problem("no account can be changed after the healing");
    };
    match asker.settle(&restore("replace=true&yes=true", &file, &[])).await {
        Told::Done(_) => {}
        other => return asker.shared.problem(format!("no backup can be restored after the healing: {other:?}")),
    }
    // It fails if a change from after the backup is still there.
    take(asker, last).await;
    match asker.settle_under(key(), &sent).await {
        Told::Done(after) if after["revision"].as_u64() > before["revision"].as_u64() => {}
        other => asker.shared.problem(format!("a key from before a restore was not forgotten: {other:?}")),
    }
}
