//! Law L9 for open transactions, whose clients also idle, vanish and repeat their commits, beside writes in one request.
//!
//! Hrana tells no revisions, so each writer inserts a receipt. That row shows whether it was committed, and at which
//! revision. A reader must have seen the state after one commit, and all that were acknowledged before it began.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rusqlite::Connection;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::hrana::{CONSTRAINT, Ending, Stream, UNKNOWN};
use super::ledger::{execute, skip_ids, try_rows};
use super::table::list;
use super::{Checked, Request, Transport};

pub(crate) const TABLES: [&str; 3] = ["accounts", "payments", "receipts"];

const SCHEMA: &str = "
    PRAGMA sqlite_types = OFF;
    CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance INT CHECK (balance >= 0), card INT UNIQUE);
    CREATE TABLE payments (id INTEGER PRIMARY KEY AUTOINCREMENT, account INT REFERENCES accounts ON DELETE CASCADE);
    CREATE TABLE receipts (id INTEGER PRIMARY KEY, unused INT);
    INSERT INTO accounts VALUES (1, 30, 1), (2, 20, 2), (3, 10, NULL); INSERT INTO payments VALUES (1, 1)";

/// In statements, `@` is an account and `#` an amount.
const READS: &[&str] = &[
    "SELECT balance, card FROM accounts WHERE id = @",
    "SELECT count(*), sum(balance) FROM accounts",
    "SELECT id FROM accounts WHERE card = # % 3",
    "SELECT count(*), max(id) FROM payments WHERE account >= @",
];
const INFALLIBLE_WRITES: &[&str] = &[
    "UPDATE accounts SET balance = balance + # WHERE id = @ RETURNING balance",
    "UPDATE accounts SET balance = balance + (SELECT count(*) FROM payments) WHERE id >= @",
    "INSERT INTO accounts VALUES (@, #, # % 3) ON CONFLICT DO NOTHING RETURNING id",
    "INSERT INTO payments (account) SELECT id FROM accounts WHERE id = @ RETURNING id",
    "DELETE FROM accounts WHERE id = @ AND id > 2 RETURNING balance",
];
const FALLIBLE_WRITES: &[&str] = &[
    "UPDATE accounts SET balance = balance - #",
    "UPDATE accounts SET card = # % 3 WHERE id = @",
    "INSERT INTO accounts VALUES (@, #, NULL)",
    "INSERT INTO payments (account) VALUES (@) RETURNING id",
];

/// Long enough to lose the lock.
const IDLE_TIME: Duration = Duration::from_millis(3_800);

fn draw(rng: &mut StdRng, lists: &[&[&str]]) -> String {
    let (all, account, amount) = (lists.concat(), rng.random_range(1..=4), rng.random_range(1..20));
    all[rng.random_range(0..all.len())].replace('@', &format!("{account}")).replace('#', &format!("{amount}"))
}

fn insert_receipt(id: u64) -> String {
    format!("INSERT INTO receipts (id) VALUES ({id})")
}

/// The statements of a transaction, from its `BEGIN` on.
fn plan(rng: &mut StdRng, receipt: Option<u64>) -> Vec<String> {
    let Some(receipt) = receipt else {
        let begin = ["BEGIN", "BEGIN READONLY", "BEGIN IMMEDIATE"][rng.random_range(0..3)];
        return [begin.into()].into_iter().chain((0..3).map(|_| draw(rng, &[READS]))).collect();
    };
    let begin = if rng.random_ratio(1, 3) { "BEGIN" } else { "BEGIN IMMEDIATE" };
    let mut statements = vec![begin.into(), draw(rng, &[READS, INFALLIBLE_WRITES])];
    for _ in 0..rng.random_range(1..4) {
        let statement = draw(rng, &[READS, INFALLIBLE_WRITES, FALLIBLE_WRITES]);
        match ["ROLLBACK TO s", "ROLLBACK TO s", "RELEASE s"].get(rng.random_range(0..8)) {
            Some(end) => statements.extend(["SAVEPOINT s".into(), statement, end.to_string()]),
            None => statements.push(statement),
        }
    }
    statements.insert(if rng.random() { 2 } else { statements.len() }, insert_receipt(receipt));
    statements
}

struct Transaction {
    /// `None` for a reader.
    receipt: Option<u64>,
    /// How many transactions had ended when it began.
    predecessors: usize,
    /// Each statement with its rows, or `None` if a constraint has refused it.
    results: Vec<(String, Option<Value>)>,
    /// The statements of a batch whose answer was lost.
    unseen: Vec<String>,
    ending: Ending,
    trace: String,
}

impl Transaction {
    async fn run_batch(&mut self, stream: &mut Stream<'_, impl Transport>, rng: &mut StdRng) -> Checked<Ending> {
        let mut statements = plan(rng, self.receipt);
        // Without its answer, the generated id would be unknown.
        statements.retain(|statement| !statement.starts_with("INSERT INTO payments"));
        Ok(match stream.batch(&[&statements[..], &["COMMIT".into()]].concat()).await {
            Ok(rows) => {
                self.results.extend(statements.into_iter().zip(rows.into_iter().map(Some)).skip(1));
                Ending::Committed
            }
            Err(error) if error.code == UNKNOWN => {
                self.unseen = statements[1..].to_vec();
                Ending::Unknown
            }
            Err(error) if error.code == CONSTRAINT || error.is_transient() => Ending::RolledBack,
            Err(_) => return Err(stream.report("L9: a batch has an unexpected error")),
        })
    }

    /// Runs its statements in SQLite, which must give the same results.
    fn replay(&self, sqlite: &Connection) -> Checked {
        for statement in &self.unseen {
            try_rows(sqlite, statement).map_err(|_| format!("L9: SQLite refuses {statement}{}", self.trace))?;
        }
        for (statement, actual) in &self.results {
            let first = actual.as_ref().and_then(|rows| rows[0][0].as_i64());
            if let Some(id) = first.filter(|_| statement.starts_with("INSERT INTO payments")) {
                skip_ids(sqlite, "payments", id);
            }
            let expected = try_rows(sqlite, statement).ok();
            if *actual != expected {
                let (actual, expected) = (json!(actual), json!(expected));
                return Err(format!("L9: {statement} gave {actual}, and in SQLite {expected}{}", self.trace));
            }
        }
        Ok(())
    }
}

/// What all clients have done.
#[derive(Default)]
pub(crate) struct History {
    last_receipt: Cell<u64>,
    ended: RefCell<Vec<Transaction>>,
    /// The batons with which writers were committed.
    commits: RefCell<Vec<Value>>,
    /// Whether nearly all transactions are open ones at node 1 that never pause, so that they inherit its lock.
    is_crowded: bool,
}

impl History {
    pub(crate) fn crowded() -> History {
        History { is_crowded: true, ..History::default() }
    }

    /// One in `usual`, and rarely in a crowd.
    fn happens(&self, rng: &mut StdRng, usual: u32) -> bool {
        rng.random_ratio(1, if self.is_crowded { 60 } else { usual })
    }

    pub(crate) async fn create_tables(transport: &impl Transport) -> Checked {
        History::create_with_exact(transport, &[]).await
    }

    /// As `create_tables`, with these tables exact, so that a foreign key may join two kinds.
    pub(crate) async fn create_with_exact(transport: &impl Transport, exact: &[&str]) -> Checked {
        let declare = |line: &str| match exact.iter().any(|table| line.contains(&format!("TABLE {table}"))) {
            true => format!("PRAGMA sqlite_types = EXACT; {line} PRAGMA sqlite_types = OFF;"),
            false => line.into(),
        };
        execute(transport, 1, &SCHEMA.lines().map(declare).collect::<String>(), "accounts".into()).await.map(drop)
    }

    /// How many open transactions have written and were acknowledged.
    pub(crate) fn commits(&self) -> usize {
        self.commits.borrow().len()
    }

    /// Runs transactions, one after the other.
    pub(crate) async fn run_client(
        &self,
        transport: &impl Transport,
        mut rng: StdRng,
        is_over: impl Fn() -> bool,
    ) -> Checked {
        while !is_over() {
            self.last_receipt.update(|last| last + 1);
            let mut transaction = Transaction {
                receipt: rng.random_ratio(5, 6).then_some(self.last_receipt.get()),
                predecessors: self.ended.borrow().len(),
                results: Vec::new(),
                unseen: Vec::new(),
                ending: Ending::Committed,
                trace: String::new(),
            };
            if let Some(receipt) = transaction.receipt.filter(|_| self.happens(&mut rng, 3)) {
                let (node, write) = (rng.random_range(1..=transport.nodes()), draw(&mut rng, &[INFALLIBLE_WRITES]));
                let query = format!("{write}; {}", insert_receipt(receipt));
                let response = execute(transport, node, &query, format!("receipt-{receipt}")).await?;
                transaction.results.push((write, Some(list(&response.json["results"][0]["rows"]).into())));
            } else {
                let mut stream = Stream::new(transport, rng.random());
                stream.node = self.is_crowded.then_some(1);
                transaction.ending = if self.happens(&mut rng, 4) {
                    transaction.run_batch(&mut stream, &mut rng).await?
                } else {
                    self.run_open(&mut stream, &mut rng, &mut transaction).await?
                };
                transaction.trace = stream.report("");
            }
            self.ended.borrow_mut().push(transaction);
            if self.commits() > 0 && rng.random_ratio(1, 4) {
                let baton = self.commits.borrow()[rng.random_range(0..self.commits())].clone();
                let mut stream = Stream::new(transport, rng.random());
                if stream.repeat_commit(baton).await == Ending::RolledBack {
                    return Err(stream.report("L3: the repetition of an acknowledged commit denies its effect"));
                }
            }
            sleep(Duration::from_millis(rng.random_range(1..if self.is_crowded { 3 } else { 60 }))).await;
        }
        Ok(())
    }

    async fn run_open(
        &self,
        stream: &mut Stream<'_, impl Transport>,
        rng: &mut StdRng,
        transaction: &mut Transaction,
    ) -> Checked<Ending> {
        let (mut statements, mut commits) = (plan(rng, transaction.receipt), rng.random_ratio(9, 10));
        if self.is_crowded && transaction.receipt.is_some() {
            statements[0] = "BEGIN IMMEDIATE".into();
        }
        if stream.execute(&statements[0]).await.is_err() {
            return Ok(Ending::RolledBack);
        }
        for statement in statements.into_iter().skip(1) {
            match stream.execute_checked(&statement).await? {
                Ok(rows) => transaction.results.push((statement, Some(rows))),
                Err(error) if error.code == CONSTRAINT => transaction.results.push((statement, None)),
                Err(error) if error.code == UNKNOWN => return Ok(stream.roll_back().await),
                Err(error) if error.is_transient() => commits &= !statement.contains("receipts"),
                // A fault has refused its `SAVEPOINT`.
                Err(error) if error.message.starts_with("no such savepoint") => {
                    transaction.results.push((statement, None))
                }
                Err(_) => return Err(stream.report("L9: a statement has an unexpected error")),
            }
            match rng.random_range(0..120) {
                _ if self.is_crowded => {}
                // The client vanishes.
                0 => return Ok(Ending::RolledBack),
                1..3 => sleep(IDLE_TIME).await,
                _ => {}
            }
        }
        let baton = stream.baton.clone();
        let ending = if commits { stream.commit().await? } else { stream.roll_back().await };
        if ending == Ending::Committed && transaction.receipt.is_some() {
            self.commits.borrow_mut().push(baton);
        }
        Ok(ending)
    }

    /// Checks the law after all clients have ended.
    pub(crate) async fn check(&self, transport: &impl Transport) -> Checked {
        let queries = ["SELECT * FROM accounts ORDER BY id", "SELECT * FROM payments ORDER BY id"];
        loop {
            let (receipts, mut tables) = (read_receipts(transport).await?, Vec::new());
            for query in queries {
                let request = Request::new("POST", "/v1/sql").json(json!({"query": query}));
                tables.push(transport.retry(transport.nodes(), &request).await?.json["rows"].take());
            }
            // A commit with an unknown outcome may still take effect.
            if receipts == read_receipts(transport).await? {
                let sqlite = self.replay(&receipts)?;
                let (actual, expected) = (json!(tables), json!(queries.map(|query| try_rows(&sqlite, query).unwrap())));
                let problem = || format!("L9: the tables are {actual}, and in SQLite {expected}");
                return (actual == expected).then_some(()).ok_or_else(problem);
            }
        }
    }

    fn replay(&self, receipts: &BTreeMap<u64, u64>) -> Checked<Connection> {
        let (ended, mut writers, mut readers) = (self.ended.borrow(), BTreeMap::new(), Vec::new());
        // The newest acknowledged revision, by the number of ended transactions.
        let mut acknowledged = vec![0];
        for (index, transaction) in ended.iter().enumerate() {
            let Transaction { receipt, ending, trace, .. } = transaction;
            let revision = receipt.and_then(|id| receipts.get(&id).copied());
            let floor = acknowledged[transaction.predecessors];
            match (ending, revision) {
                _ if receipt.is_none() => readers.push((floor, transaction)),
                (Ending::Committed, None) => return Err(format!("L2: an acknowledged commit is lost{trace}")),
                (Ending::RolledBack, Some(_)) => return Err(format!("L3: a failed transaction has written{trace}")),
                (_, Some(revision)) if revision <= floor => {
                    return Err(format!("L9: a commit went back in time{trace}"));
                }
                (_, revision) => writers.extend(revision.map(|revision| (revision, transaction))),
            }
            acknowledged.push(acknowledged[index].max(revision.filter(|_| *ending == Ending::Committed).unwrap_or(0)));
        }
        let sqlite = Connection::open_in_memory().unwrap();
        sqlite.execute_batch(&format!("PRAGMA foreign_keys = ON; {SCHEMA}")).unwrap();
        let mut explain_readers =
            |revision| readers.retain(|(floor, reader)| revision < *floor || reader.replay(&sqlite).is_err());
        explain_readers(0);
        for (revision, writer) in writers {
            sqlite.execute_batch("BEGIN").unwrap();
            writer.replay(&sqlite)?;
            sqlite.execute_batch("COMMIT").unwrap();
            explain_readers(revision);
        }
        match readers.first() {
            Some((floor, reader)) => Err(format!("L9: no state since revision {floor} has these rows{}", reader.trace)),
            None => Ok(sqlite),
        }
    }
}

/// The revisions of the receipts, by their ids.
async fn read_receipts(transport: &impl Transport) -> Checked<BTreeMap<u64, u64>> {
    let page = transport.get(1, "/v1/tables/receipts/rows?limit=10000".into()).await?;
    let receipt = |row: &Value| (row["row_id"].as_u64().unwrap(), row["revision"].as_u64().unwrap());
    if page.is_ok() { Ok(list(&page.json["rows"]).iter().map(receipt).collect()) } else { Err(format!("L9: {page}")) }
}
