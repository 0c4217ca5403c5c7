//! Checks change feeds after all faults are over: all nodes send the same changes in order, also to a reader that
//! continues at another node.

use rand::RngExt as _;
use serde_json::{Value, json};

use crate::asker::{Asker, Sent, Told};

/// How many of the last revisions are checked.
const LAST: u64 = 200;

/// Reads the last changes of the clients' table from every node, at once and in two parts.
pub(crate) async fn judge(mut asker: Asker) {
    asker.waits = 10_000..10_001;
    let node = asker.someone();
    let Some(present) = tell(&mut asker, node, None).await else { return };
    let Some(last) = present.last().and_then(|line| line["revision"].as_u64()) else { return };
    let from = last.saturating_sub(LAST);
    let Some(whole) = tell(&mut asker, node, Some(from)).await else { return };
    let revisions: Vec<u64> = whole.iter().filter_map(|line| line["revision"].as_u64()).collect();
    if !revisions.is_sorted() || revisions.first().is_some_and(|first| *first < from) {
        asker.shared.problem(format!("node {node} tells revisions out of order: {revisions:?}"));
    }
    // A write whose client has given up may still arrive.
    let is_record = |line: &&Value| line["changes"] != json!([]) && line["revision"].as_u64() <= Some(last);
    let records = |lines: &[Value]| -> Vec<Value> { lines.iter().filter(is_record).cloned().collect() };
    let whole = records(&whole);
    for other in asker.shared.ids() {
        let at = asker.dice.random_range(0..=whole.len());
        let cut = if at == 0 { from } else { whole[at - 1]["revision"].as_u64().unwrap_or(from) };
        for (since, wanted) in [(from, &whole[..]), (cut, &whole[at..])] {
            let Some(told) = tell(&mut asker, other, Some(since)).await else {
                asker.shared.problem(format!("node {other} tells no changes, and node {node} does"));
                return;
            };
            if records(&told) != wanted {
                let told = records(&told).len();
                let what =
                    format!("node {other} tells {told} changes after {since}, of {} that there are", wanted.len());
                asker.shared.problem(what);
            }
        }
    }
    if asker.dice.random_ratio(1, 4) {
        overtake(&mut asker, &whole, from, last).await;
    }
}

/// The history is shortened while a slow reader takes one record at a time, from any node: until it is overtaken, which it
/// is told, it gets the next record each time.
async fn overtake(asker: &mut Asker, whole: &[Value], from: u64, last: u64) {
    let short = Sent::new("PUT", "/v1/history", &[]).json(&json!({"keep": "1ms"}));
    if !matches!(asker.settle(&short).await, Told::Done(_)) {
        return;
    }
    let (mut position, mut rest) = (from, whole.iter());
    for _ in 0..2 * LAST {
        let node = asker.someone();
        let path = format!("/v1/tables/t/changes?follow=false&limit=1&since={position}");
        match asker.ask(node, &Sent::new("GET", path, &["compacted"])).await {
            Told::Done(line)
                if (line["changes"] == json!([]) || line["revision"].as_u64() > Some(last)) && rest.len() == 0 =>
            {
                return;
            }
            Told::Done(line) if Some(&line) == rest.next() => {
                position = line["revision"].as_u64().unwrap_or(position);
            }
            Told::Done(line) => {
                return asker.shared.problem(format!("a slow reader got {line} from node {node} after {position}"));
            }
            Told::Refused => return,
            Told::NotApplied | Told::Unknown => {}
        }
        asker.rest(200).await;
    }
}

/// The changes of the clients' table from one node; `None` if it does not answer.
async fn tell(asker: &mut Asker, node: u64, since: Option<u64>) -> Option<Vec<Value>> {
    let since = since.map_or(String::new(), |since| format!("&since={since}"));
    let body = asker.fetch(node, &format!("/v1/tables/t/changes?follow=false{since}")).await?;
    body.split(|byte| *byte == b'\n')
        .filter(|line| !line.is_empty())
        .map(|line| serde_json::from_slice(line).ok())
        .collect()
}
