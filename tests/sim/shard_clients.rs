//! The clients of a cluster with shards. Each row has one writer, which learns the revision of every write, so that reads,
//! feeds and dumps have exactly one right answer.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::http::Http;
use crate::mixed::Network;
use crate::workload::{Checked, Request, Response, Transport as _};

pub(crate) const TABLES: [&str; 3] = ["a", "b", "c"];
pub(crate) const NODES: u64 = 9;
pub(crate) const CLUSTER: Network = Network(NODES);

/// A table and a row id.
type RowName = (String, u64);

/// What a feed of these tables has sent after one revision, up to another.
struct Segment {
    tables: Vec<&'static str>,
    revisions: std::ops::RangeInclusive<u64>,
    sent: Vec<u64>,
}

/// The rows of some tables at a revision.
type Rows = (u64, &'static [&'static str], BTreeMap<RowName, i64>);

/// What the clients have seen.
#[derive(Default)]
pub(crate) struct Ledger {
    /// The acknowledged writes by revision, with the value afterwards.
    writes: RefCell<BTreeMap<u64, (RowName, Option<i64>)>>,
    segments: RefCell<Vec<Segment>>,
    dumps: RefCell<Vec<Rows>>,
    pub(crate) moves: Cell<u64>,
    pub(crate) is_over: Cell<bool>,
}

impl Ledger {
    /// Compares feeds and dumps with the writes, once all of those are acknowledged.
    pub(crate) fn check(&self) -> Checked {
        let writes = self.writes.borrow();
        for Segment { tables, revisions, sent } in self.segments.borrow().iter() {
            let selected =
                writes.range(revisions.clone()).filter(|(_, ((table, _), _))| tables.contains(&table.as_str()));
            let expected: Vec<u64> = selected.map(|(revision, _)| *revision).collect();
            if *sent != expected {
                return Err(format!("a feed of {tables:?} has {sent:?} for {revisions:?}, instead of {expected:?}"));
            }
        }
        for (revision, tables, rows) in self.dumps.borrow().iter() {
            let last: BTreeMap<RowName, Option<i64>> =
                writes.range(..=revision).map(|(_, write)| write.clone()).collect();
            let expected: BTreeMap<RowName, i64> = last
                .into_iter()
                .filter(|((table, _), _)| tables.contains(&table.as_str()))
                .filter_map(|(row, value)| Some((row, value?)))
                .collect();
            if *rows != expected {
                return Err(format!("{tables:?} at revision {revision} have {rows:?} instead of {expected:?}"));
            }
        }
        let counts = (writes.len(), self.segments.borrow().len(), self.dumps.borrow().len());
        eprintln!("{} moves; writes, feeds and dumps: {counts:?}", self.moves.get());
        if counts.0.min(counts.1).min(counts.2) == 0 { Err("a client never got an answer".into()) } else { Ok(()) }
    }
}

fn any_node(rng: &mut StdRng) -> u64 {
    rng.random_range(1..=NODES)
}

/// Sends a request until it has a final answer.
pub(crate) async fn insist(rng: &mut StdRng, request: &Request) -> Checked<Response> {
    loop {
        let response = CLUSTER.retry(any_node(rng), request).await?;
        if response.code() != "table_moved" {
            return Ok(response);
        }
    }
}

/// Writes and reads two rows of each table.
pub(crate) async fn write(ledger: Rc<Ledger>, mut rng: StdRng, writer: u64) -> Checked {
    let (mut rows, mut sent) = (BTreeMap::<RowName, (Option<i64>, u64)>::new(), Vec::<(Request, u64)>::new());
    for number in 1.. {
        let row = (TABLES.choose(&mut rng).unwrap().to_string(), writer + 10 * rng.random_range(0..2));
        let (path, (value, revision)) =
            (format!("/v1/tables/{}/rows/{}", row.0, row.1), rows.get(&row).copied().unwrap_or_default());
        let read = insist(&mut rng, &Request::new("GET", &path)).await?;
        if (read.json["data"]["n"].as_i64(), read.code()) != (value, if value.is_some() { "" } else { "row_not_found" })
        {
            return Err(format!("{path} is {read} instead of {value:?}"));
        }
        if ledger.is_over.get() {
            break;
        }
        if let Some((request, revision)) = sent.choose(&mut rng).filter(|_| number % 8 == 0) {
            let again = insist(&mut rng, request).await?;
            if again.revision() != *revision {
                return Err(format!("{request} had revision {revision}, and then {again}"));
            }
        }
        let (request, next) = match value {
            None => (Request::new("PUT", path).json(json!({"data": {"n": 100 * number}})), Some(100 * number)),
            Some(_) if rng.random_bool(0.3) => (Request::new("DELETE", path), None),
            Some(n) => (Request::new("PATCH", path).json(json!({"increment": {"n": 1}})), Some(n + 1)),
        };
        let request = request.header("idempotency-key", format!("{writer}-{number}"));
        let response = match Http::default()
            .fetch(
                any_node(&mut rng),
                Duration::from_secs(3),
                (request.method, &request.path),
                &request.headers,
                request.body.clone(),
            )
            .await
        {
            Ok((status, _, body)) => Some(Response::new(status.as_u16(), body)),
            Err(_) => None,
        };
        let response = match response {
            Some(response) if response.is_not_applied() && response.json["error"]["retryable"] == true => continue,
            Some(response) if response.is_ok() => response,
            _ => insist(&mut rng, &request).await?,
        };
        let is_new = ledger.writes.borrow_mut().insert(response.revision(), (row.clone(), next)).is_none();
        if !response.is_ok() || response.revision() <= revision || !is_new {
            return Err(format!("{request} after revision {revision}: {response}"));
        }
        rows.insert(row, (next, response.revision()));
        sent.push((request, response.revision()));
    }
    Ok(())
}

/// The lines of an answer that has arrived whole; none if it is an error.
async fn lines(rng: &mut StdRng, path: &str) -> Vec<String> {
    match Http::default().fetch(any_node(rng), Duration::from_secs(8), ("GET", path), &[], None).await {
        Ok((status, _, body)) if status.is_success() => {
            String::from_utf8_lossy(&body).lines().map(String::from).collect()
        }
        _ => Vec::new(),
    }
}

/// Reads changes, sometimes on a connection that lasts through moves. After an error it begins at the present.
pub(crate) async fn watch(ledger: Rc<Ledger>, mut rng: StdRng, tables: Vec<&'static str>) -> Checked {
    let (selection, mut position): (String, Option<u64>) =
        (tables.iter().map(|table| format!("table={table}&")).collect(), None);
    while !ledger.is_over.get() {
        let terms = if position.is_some() && rng.random_bool(0.3) { "limit=10" } else { "follow=false" };
        let since = position.map(|revision| format!("&since={revision}")).unwrap_or_default();
        let lines = lines(&mut rng, &format!("/v1/changes?{selection}{terms}{since}")).await;
        let lines = lines.iter().map(|line| serde_json::from_str::<Value>(line).unwrap());
        let told: Vec<(u64, bool)> =
            lines.filter_map(|line| Some((line["revision"].as_u64()?, line["changes"][0].is_object()))).collect();
        let through = told.last().map(|(revision, _)| *revision);
        if let Some((after, through)) = position.zip(through).filter(|(after, through)| through > after) {
            let sent = told.iter().filter(|(_, is_change)| *is_change).map(|(revision, _)| *revision).collect();
            ledger.segments.borrow_mut().push(Segment { tables: tables.clone(), revisions: after + 1..=through, sent });
        }
        position = through;
        sleep(Duration::from_millis(20)).await;
    }
    Ok(())
}

/// Reads all tables at once.
pub(crate) async fn dump(ledger: Rc<Ledger>, mut rng: StdRng) -> Checked {
    while !ledger.is_over.get() {
        let acknowledged = ledger.writes.borrow().last_key_value().map_or(0, |(revision, _)| *revision);
        let lines = lines(&mut rng, "/v1/dump").await;
        if let Some(first) = lines.first() {
            let revision: u64 = first.rsplit(' ').next().unwrap().parse().unwrap();
            if revision < acknowledged {
                return Err(format!("a dump has revision {revision} after {acknowledged} was acknowledged"));
            }
            let row = |line: &String| {
                let (table, values) = line.strip_prefix("INSERT INTO ")?.strip_suffix(");")?.split_once(" VALUES(")?;
                let (id, n) = values.split_once(',')?;
                Some(((table.to_string(), id.parse().ok()?), n.parse().ok()?))
            };
            ledger.dumps.borrow_mut().push((revision, &TABLES, lines.iter().filter_map(row).collect()));
        }
        sleep(Duration::from_millis(300)).await;
    }
    Ok(())
}

/// Searches one table, which may be in several shards.
pub(crate) async fn search(ledger: Rc<Ledger>, mut rng: StdRng) -> Checked {
    while !ledger.is_over.get() {
        let last = ledger
            .writes
            .borrow()
            .iter()
            .rev()
            .find(|(_, ((table, _), _))| table == "b")
            .map_or(0, |(revision, _)| *revision);
        if let Some(page) = lines(&mut rng, "/v1/tables/b/rows?order=-n")
            .await
            .first()
            .and_then(|line| serde_json::from_str::<Value>(line).ok())
        {
            let row =
                |row: &Value| (("b".to_string(), row["row_id"].as_u64().unwrap()), row["data"]["n"].as_i64().unwrap());
            let (revision, rows): (_, Vec<_>) =
                (page["revision"].as_u64().unwrap(), page["rows"].as_array().unwrap().iter().map(row).collect());
            if revision < last || !rows.is_sorted_by(|a, b| a.1 >= b.1) {
                return Err(format!("a search has {page} after revision {last} was acknowledged"));
            }
            ledger.dumps.borrow_mut().push((revision, &["b"], rows.into_iter().collect()));
        }
        sleep(Duration::from_millis(150)).await;
    }
    Ok(())
}

/// Moves some of the tables to any shard, or hashes them over several, again and again, and cancels some moves.
pub(crate) async fn move_tables(ledger: Rc<Ledger>, mut rng: StdRng) -> Checked {
    while !ledger.is_over.get() {
        let count = rng.random_range(1..=TABLES.len());
        let shards: Vec<u64> = (0..*[1, 1, 2, 4].choose(&mut rng).unwrap()).map(|_| rng.random_range(0..3)).collect();
        let body = json!({"tables": TABLES.sample(&mut rng, count).collect::<Vec<_>>(), "shards": shards});
        let request = match rng.random_range(0..12) {
            0 => Request::new("DELETE", "/v1/move"),
            _ => Request::new("POST", "/v1/move?yes=true&timeout=800ms").json(body),
        };
        let response = CLUSTER.retry(any_node(&mut rng), &request).await?;
        match response.code() {
            "" => ledger.moves.set(ledger.moves.get() + u64::from(request.method == "POST")),
            "change_in_progress" | "condition_failed" | "table_moved" => {}
            _ => return Err(format!("{request}: {response}")),
        }
        sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}
