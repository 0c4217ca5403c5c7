//! The law of triggers: each runs exactly once for each change of a row, whichever kind of write makes it.
//!
//! Triggers keep a log of the changes of `items`, their totals, a full-text index, and the edits of each row. Clients
//! write in every way, and also drop the triggers and create them again. In every view that has the triggers, the log
//! and the totals must agree with the rows. Item 0 counts writes, to show any that took effect twice.

use std::cell::Cell;

use futures::future::try_join_all;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::hrana::{Ending, Stream};
use super::table::EXPIRED;
use super::transport::{PATIENCE, RETRY_PAUSE};
use super::{Checked, Request, Response, Transport};

pub(crate) const TABLES: [&str; 5] = ["owners", "items", "item_log", "totals", "words"];

const SCHEMA: &str = "
    PRAGMA sqlite_types = OFF;
    CREATE TABLE owners (id INTEGER PRIMARY KEY, name TEXT);
    CREATE TABLE items (id INTEGER PRIMARY KEY, owner INT REFERENCES owners ON DELETE CASCADE,
        reviewer INT REFERENCES owners ON DELETE SET NULL, amount INT NOT NULL, edits INT NOT NULL DEFAULT 0,
        until DATETIME, weight INT AS (2 * amount + coalesce(reviewer, 0)) STORED);
    CREATE INDEX by_weight ON items (weight);
    CREATE TABLE item_log (id INTEGER PRIMARY KEY, item INT, items INT, weight INT, edits INT);
    CREATE TABLE totals (id INTEGER PRIMARY KEY, items INT, weight INT);
    CREATE VIRTUAL TABLE words USING fts5(amount, owner, content=items, content_rowid=id);
    INSERT INTO items (id, amount) VALUES (0, 0)";

const REFILL: &str = "
    INSERT INTO owners (id) VALUES (1), (2), (3) ON CONFLICT DO NOTHING;
    INSERT INTO items (id, owner, reviewer, amount) SELECT 3 * a.id + b.id - 3, a.id, b.id, 1 FROM owners a, owners b
        WHERE true ON CONFLICT DO NOTHING";

/// `totals` has its row only while the triggers exist.
const DROP_TRIGGERS: &str = "
    DROP TRIGGER IF EXISTS inserted; DROP TRIGGER IF EXISTS updated; DROP TRIGGER IF EXISTS deleted;
    DROP TRIGGER IF EXISTS logged; DROP TRIGGER IF EXISTS negative; DELETE FROM totals";

const CREATE_TRIGGERS: &str = "
    DELETE FROM items WHERE amount < 0; DELETE FROM item_log; INSERT INTO words(words) VALUES ('rebuild');
    CREATE TEMP TABLE opening AS SELECT id, 1 AS items, weight, edits FROM items;
    INSERT INTO totals VALUES (1, 0, 0);
    CREATE TRIGGER logged AFTER INSERT ON item_log BEGIN
        UPDATE totals SET items = items + NEW.items, weight = weight + NEW.weight WHERE id = 1; END;
    INSERT INTO item_log (item, items, weight, edits) SELECT * FROM opening;
    CREATE TRIGGER inserted AFTER INSERT ON items BEGIN
        INSERT INTO words(rowid, amount, owner) VALUES (NEW.id, NEW.amount, NEW.owner);
        INSERT INTO item_log VALUES (NULL, NEW.id, 1, NEW.weight, 0); END;
    CREATE TRIGGER updated AFTER UPDATE ON items BEGIN
        INSERT INTO words(words, rowid, amount, owner) VALUES ('delete', OLD.id, OLD.amount, OLD.owner);
        INSERT INTO words(rowid, amount, owner) VALUES (NEW.id, NEW.amount, NEW.owner);
        INSERT INTO item_log VALUES (NULL, NEW.id, 0, NEW.weight - OLD.weight, 1);
        UPDATE items SET edits = OLD.edits + 1 WHERE id = NEW.id; END;
    CREATE TRIGGER deleted BEFORE DELETE ON items BEGIN
        DELETE FROM words WHERE rowid = OLD.id;
        INSERT INTO item_log VALUES (NULL, OLD.id, -1, -OLD.weight, -OLD.edits); END;
    CREATE TRIGGER negative AFTER UPDATE OF amount ON items WHEN NEW.amount < 0 BEGIN
        SELECT RAISE(ABORT, 'negative amount'); END";

const VIOLATIONS: &str = "
    SELECT 'the log of item', item FROM (
        SELECT item, items, weight, edits FROM item_log UNION ALL SELECT id, -1, -weight, -edits FROM items
    ) WHERE EXISTS (SELECT 1 FROM totals) GROUP BY item HAVING sum(items) OR sum(weight) OR sum(edits)
    UNION ALL SELECT 'the number of items', items FROM totals WHERE items <> (SELECT count(*) FROM items)
    UNION ALL SELECT 'the total weight', weight FROM totals WHERE weight <> (SELECT sum(weight) FROM items)
    UNION ALL SELECT 'the amount of item', items.id FROM items, totals WHERE amount < 0
    UNION ALL SELECT 'the weight of item', id FROM items WHERE weight IS NOT 2 * amount + coalesce(reviewer, 0)
    UNION ALL SELECT 'the index entry of item', id FROM items WHERE id NOT IN (SELECT id FROM items WHERE weight > -99)
    UNION ALL SELECT 'the search for item', a.id FROM totals CROSS JOIN items a
        WHERE (SELECT group_concat(rowid ORDER BY rowid) FROM words('amount: ' || abs(a.amount)))
        IS NOT (SELECT group_concat(id ORDER BY id) FROM items WHERE amount = a.amount)
    UNION ALL SELECT 'the owners of item', id FROM items
        WHERE coalesce(owner, reviewer) NOTNULL AND (owner NOT IN (SELECT id FROM owners) OR reviewer NOT IN (SELECT id FROM owners))";

const COUNT_WRITE: &str = "UPDATE items SET amount = amount + 1 WHERE id = 0";

/// The refusals that other clients can cause.
const REFUSALS: [&str; 2] = ["foreign_key_violation", "row_not_found"];

enum Step {
    Write(Request),
    /// A write that adds one to item 0.
    Counted(Request),
    /// A write that a trigger refuses.
    Raising(Request),
    /// A write that takes an owner away, which is then put back.
    Cascading(Request),
    OpenTransaction,
    /// Drops the triggers, and creates them in another transaction.
    Recreate,
}

fn sql(query: &str) -> Request {
    Request::new("POST", "/v1/sql").json(json!({"query": query, "write": true}))
}

fn items(method: &'static str, rest: &str) -> Request {
    Request::new(method, format!("/v1/tables/items{rest}"))
}

/// One step of each kind, in a random order.
fn plan(rng: &mut StdRng) -> Vec<Step> {
    let (owner, amount) = (rng.random_range(1..=3), rng.random_range(1..9));
    let mut id = || rng.random_range(1..=12);
    // Commands ignore a value for a generated column.
    let (data, increment) =
        (json!({"owner": owner, "amount": amount, "weight": 0}), json!({"increment": {"amount": 1}}));
    let replace = |id| json!({"replace": {"table": "items", "row_id": id, "data": data}});
    let import = |mode: &str, ids: [i32; 3]| {
        let lines = ids.map(|id| format!("{id},{owner},{amount}\n")).concat();
        items("POST", &format!("/import?on_conflict={mode}")).body("text/csv", format!("id,owner,amount\n{lines}"))
    };
    let writes = [
        items("PUT", &format!("/rows/{}", id())).json(json!({"data": data})),
        items("POST", "/rows").json(json!({"data": data})),
        items("PATCH", &format!("/rows/{}", id())).json(json!({"data": {"until": EXPIRED}})),
        items("DELETE", &format!("/rows/{}", id())),
        items("PATCH", &format!("/rows?filter=owner={owner}")).json(increment.clone()),
        items("DELETE", &format!("/rows?filter=reviewer={owner}")),
        items("PATCH", "/rows?filter=id.gt=0&order=weight&limit=2").json(increment.clone()),
        items("POST", "/import?append=true").body("application/x-ndjson", format!("{data}\n{data}\n")),
        import("replace", [id(), id(), id()]),
        import("update", [id(), id(), id()]),
        Request::new("POST", "/v1/transactions").json(json!({"operations": [replace(id()), replace(id())]})),
        sql(&format!(
            "INSERT INTO items (id, amount) VALUES ({}, 1) ON CONFLICT DO UPDATE SET amount = {amount}",
            id()
        )),
    ];
    let mut steps = Vec::from(writes.map(Step::Write));
    steps.extend([
        Step::Counted(items("PATCH", "/rows/0").json(increment)),
        Step::Counted(sql(COUNT_WRITE)),
        Step::Counted(sql("UPDATE items SET amount = amount + 1")),
        Step::Raising(items("PATCH", &format!("/rows/{}", id())).json(json!({"data": {"amount": -1}}))),
        Step::Raising(sql("UPDATE items SET amount = iif(id > 5, -1, 2) WHERE id > 0")),
        Step::Cascading(Request::new("DELETE", format!("/v1/tables/owners/rows/{owner}"))),
        Step::Cascading(sql(&format!("DELETE FROM owners WHERE id = {owner}"))),
        Step::OpenTransaction,
        Step::Recreate,
    ]);
    steps.shuffle(rng);
    steps
}

/// What the clients share.
pub(crate) struct Audit<T> {
    transport: T,
    requests: Cell<u64>,
    /// The writes to item 0 that were acknowledged, and those with an unknown outcome.
    acknowledged: Cell<u64>,
    unknown: Cell<u64>,
}

impl<T: Transport> Audit<T> {
    pub(crate) async fn create(transport: T) -> Checked<Audit<T>> {
        let audit = Audit { transport, requests: Cell::new(0), acknowledged: Cell::new(0), unknown: Cell::new(0) };
        audit.write(sql(&[SCHEMA, CREATE_TRIGGERS, REFILL].join(";")), &[]).await?;
        audit.write(items("PATCH", "").json(json!({"changes": [{"ttl": "until"}]})), &[]).await?;
        Ok(audit)
    }

    fn next_node(&self) -> u64 {
        self.requests.update(|count| count + 1);
        self.requests.get() % self.transport.nodes() + 1
    }

    async fn read(&self, query: &str) -> Checked<Value> {
        let request = Request::new("POST", "/v1/sql").json(json!({"query": query}));
        let mut response = self.transport.retry(self.next_node(), &request).await?;
        if response.is_ok() { Ok(response.json["rows"].take()) } else { Err(format!("{query}: {response}")) }
    }

    async fn check_view(&self, after: &str) -> Checked {
        let violations = self.read(VIOLATIONS).await?;
        if violations == json!([]) { Ok(()) } else { Err(format!("triggers: {violations} are wrong after {after}")) }
    }

    /// Sends a write, sometimes twice, and checks the law. It may be refused with one of `refusals`.
    async fn write(&self, request: Request, refusals: &[&str]) -> Checked<Response> {
        let (node, number) = (self.next_node(), self.requests.get());
        let request = request.header("idempotency-key", format!("audit-{number}"));
        let mut response = self.transport.retry(node, &request).await?;
        // Triggers cannot be changed while their tables move.
        while response.code() == "change_in_progress" {
            sleep(RETRY_PAUSE).await;
            response = self.transport.retry(node, &request).await?;
        }
        if !response.is_ok() && !refusals.contains(&response.code()) {
            return Err(format!("an unexpected answer to {request}: {response}"));
        } else if response.is_ok() && number % 5 < 2 {
            let repeated = self.transport.retry(self.next_node(), &request).await?;
            if repeated.is_settled() {
                return Err(format!("L3: the repetition of {request} denies its effect: {repeated}"));
            }
        }
        self.check_view(&request.to_string()).await.map(|()| response)
    }

    /// L6: an undo reverts what the triggers wrote, and fires none. No other client may write meanwhile.
    pub(crate) async fn check_undo(&self) -> Checked {
        let queries = TABLES.map(|table| format!("SELECT * FROM {table} ORDER BY rowid"));
        let read_all = async || try_join_all(queries.iter().map(|query| self.read(query))).await.map(Value::from);
        let before = read_all().await?;
        for request in [Request::new("DELETE", "/v1/tables/owners/rows/1"), sql("DELETE FROM owners")] {
            let revision = self.write(request.clone(), &[]).await?.revision();
            self.write(Request::new("POST", "/v1/undo").json(json!({"revision": revision})), &[]).await?;
            let after = read_all().await?;
            if after != before {
                return Err(format!("L6: the undo of {request} gives {after}, not {before}"));
            }
        }
        Ok(())
    }

    /// Runs one client for each node, and checks the law.
    pub(crate) async fn run_clients(&self, rng: &mut StdRng) -> Checked {
        try_join_all((0..self.transport.nodes()).map(|_| self.run_client(StdRng::from_rng(rng)))).await?;
        let began = Instant::now();
        while self.read("SELECT id FROM items WHERE until NOTNULL").await? != json!([]) {
            if began.elapsed() > PATIENCE {
                return Err("rows with triggers do not expire".into());
            }
            sleep(RETRY_PAUSE).await;
        }
        let count = self.read("SELECT amount FROM items WHERE id = 0").await?[0][0].as_u64().unwrap();
        let expected = self.acknowledged.get()..=self.acknowledged.get() + self.unknown.get();
        if !expected.contains(&count) {
            return Err(format!("L2: {count} writes took effect, not {expected:?}"));
        }
        self.check_view("the last write").await
    }

    async fn run_client(&self, mut rng: StdRng) -> Checked {
        for step in plan(&mut rng) {
            match step {
                Step::Write(request) => _ = self.write(request, &REFUSALS).await?,
                Step::Raising(request) => _ = self.write(request, &["trigger_violation", "row_not_found"]).await?,
                Step::Counted(request) => {
                    self.write(request, &[]).await?;
                    self.acknowledged.update(|count| count + 1);
                }
                Step::Cascading(request) => {
                    self.write(request, &["row_not_found"]).await?;
                    self.write(sql(REFILL), &[]).await?;
                }
                Step::Recreate => {
                    self.write(sql(DROP_TRIGGERS), &[]).await?;
                    self.write(sql(&[DROP_TRIGGERS, CREATE_TRIGGERS].join(";")), &[]).await?;
                }
                Step::OpenTransaction => match self.run_open_transaction(rng.random()).await? {
                    Ending::Committed => self.acknowledged.update(|count| count + 1),
                    Ending::Unknown => self.unknown.update(|count| count + 1),
                    Ending::RolledBack => {}
                },
            }
        }
        Ok(())
    }

    async fn run_open_transaction(&self, seed: u64) -> Checked<Ending> {
        let mut stream = Stream::new(&self.transport, seed);
        for statement in [
            if seed.is_multiple_of(3) { "BEGIN" } else { "BEGIN IMMEDIATE" },
            COUNT_WRITE,
            "CREATE TEMP TABLE chosen AS SELECT id FROM items WHERE owner = 2",
            "SAVEPOINT s",
            "DELETE FROM owners",
            "DELETE FROM chosen",
            "SELECT rowid FROM words('1 OR 2') ORDER BY rank",
            "ROLLBACK TO s",
            "UPDATE items SET amount = -1 WHERE id > 8",
            "UPDATE items SET amount = amount + 2 WHERE id IN chosen",
        ] {
            match stream.execute_checked(statement).await? {
                Err(error) if error.is_transient() => return Ok(stream.roll_back().await),
                Err(error) if !error.message.contains("negative amount") => {
                    return Err(stream.report("a statement has an unexpected error"));
                }
                _ => {}
            }
        }
        let ending = stream.commit().await?;
        self.check_view(&stream.report("an open transaction")).await.map(|()| ending)
    }
}
