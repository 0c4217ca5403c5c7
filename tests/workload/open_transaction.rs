//! A step that runs an open transaction: a commit has the effect of its successful statements in SQLite, at one revision
//! (L2), and any other ending changes nothing (L3).

use std::collections::BTreeSet;

use futures::future::try_join_all;
use rand::RngExt as _;

use super::generator::Generator;
use super::history::Command;
use super::hrana::{Ending, Stream, UNKNOWN};
use super::table::{EXPIRED, TableState};
use super::{Checked, Transport, Workload, oracle};

pub(super) const OPEN_TRANSACTION: &str = "open transaction";
pub(super) const QUEUED_TRANSACTIONS: &str = "queued transactions";

/// The new rows with which a transaction ends. Their ids are generated, so no statement after them may name one.
struct ExecuteMany {
    table: String,
    /// The values of `k` and `g`.
    rows: Vec<[u64; 2]>,
}

impl ExecuteMany {
    /// Enough rows to be written as a batch. Every third time, one of them has the unique value of an earlier one.
    fn new(table: &str, serial: u64) -> ExecuteMany {
        let mut rows: Vec<[u64; 2]> = (0..10).map(|n| [100 * serial + n, n % 3]).collect();
        if serial.is_multiple_of(3) {
            rows[7] = rows[4];
        }
        ExecuteMany { table: table.into(), rows }
    }

    fn insert(&self, values: &str) -> String {
        format!("INSERT INTO {} (k, g) VALUES ({values})", self.table)
    }

    /// Keeps the table small.
    fn delete_most(&self) -> String {
        format!("DELETE FROM {} WHERE k >= {} AND g > 0", self.table, self.rows[0][0])
    }
}

impl Generator<'_> {
    /// The statements of a transaction, from its `BEGIN` on.
    fn open_transaction(&mut self) -> Vec<String> {
        let (table, begin) = (&self.table.name, self.one_of(["BEGIN", "BEGIN IMMEDIATE"]));
        let mut statements = vec![begin.into(), self.by_id()];
        for _ in 0..1 + self.below(3) {
            let statement = match self.below(6) {
                0 => format!("ALTER TABLE {table} ADD COLUMN x{} INT DEFAULT 9", self.serial),
                // It fails after it has changed some rows.
                1 => format!("UPDATE {table} SET n = iif(g = 2, NULL, n + 1)"),
                2 | 3 => self.by_index(),
                _ => self.by_scan(),
            };
            match self.one_of([None, None, Some("ROLLBACK TO s"), Some("ROLLBACK TO s"), Some("RELEASE s")]) {
                Some(end) => statements.extend(["SAVEPOINT s".into(), statement, end.into()]),
                None => statements.push(statement),
            }
        }
        if self.below(4) == 0 {
            statements.extend(self.update_from_copy(true));
        }
        statements
    }
}

/// Returns the ending, and the statements after `BEGIN` that have succeeded.
async fn run(
    stream: &mut Stream<'_, impl Transport>,
    statements: &[String],
    many: Option<ExecuteMany>,
    commits: bool,
) -> Checked<(Ending, String)> {
    let mut sql = String::new();
    if stream.execute(&statements[0]).await.is_err() {
        return Ok((Ending::RolledBack, sql));
    }
    if !run_each(stream, &statements[1..], &mut sql).await? {
        return Ok((stream.roll_back().await, sql));
    }
    if let Some(many) = many {
        let (succeeded, error) = stream.execute_many(&many.insert("?, ?"), &many.rows).await;
        sql.extend(many.rows[..succeeded].iter().map(|[k, g]| many.insert(&format!("{k}, {g}")) + "; "));
        if error.is_some_and(|error| error.code == UNKNOWN)
            || !run_each(stream, &[many.delete_most()], &mut sql).await?
        {
            return Ok((stream.roll_back().await, sql));
        }
    }
    Ok((if commits { stream.commit().await? } else { stream.roll_back().await }, sql))
}

/// Adds the statements that succeed to `sql`. Returns false once that is unknown for one.
async fn run_each(stream: &mut Stream<'_, impl Transport>, statements: &[String], sql: &mut String) -> Checked<bool> {
    for statement in statements {
        match stream.execute_checked(statement).await? {
            Ok(_) => *sql += &format!("{statement}; "),
            Err(error) if error.code == UNKNOWN => return Ok(false),
            Err(_) => {}
        }
    }
    Ok(true)
}

/// As `run`, in one request.
async fn run_batch(stream: &mut Stream<'_, impl Transport>, statements: &[String]) -> (Ending, String) {
    let ending = match stream.batch(&[statements, &["COMMIT".into()]].concat()).await {
        Ok(_) => Ending::Committed,
        Err(error) if error.code == UNKNOWN => Ending::Unknown,
        Err(_) => Ending::RolledBack,
    };
    (ending, statements[1..].join("; "))
}

impl<T: Transport> Workload<T> {
    /// Runs short transactions at once at the node where they queue, so that each can hand the lock on to the next. They
    /// must have the effect that they have one after the other, in any order.
    pub(super) async fn run_queued_transactions(&mut self, before: TableState) -> Checked {
        let many = ExecuteMany::new(&before.name, self.generator(&before).serial);
        let transport = &self.transport;
        let run_client = async |[k, g]: [u64; 2]| {
            let mut stream = Stream::new(transport, k);
            stream.node = Some(1);
            let mut sql = String::new();
            let mut ending = Ending::RolledBack;
            if stream.execute("BEGIN IMMEDIATE").await.is_ok() {
                let is_known = run_each(&mut stream, &[many.insert(&format!("{k}, {g}"))], &mut sql).await?;
                ending = if is_known { stream.commit().await? } else { stream.roll_back().await };
            }
            Checked::Ok((ending, sql, stream.trace))
        };
        let ended = try_join_all(many.rows[..4].iter().copied().map(run_client)).await?;
        self.slots[self.current].trace.extend(ended.iter().map(|(.., trace)| trace.join("\n      ")));
        if ended.iter().any(|(ending, ..)| *ending == Ending::Unknown) {
            self.abandon_table();
            return Ok(());
        }
        let committed = ended.into_iter().filter(|(ending, ..)| *ending == Ending::Committed);
        let sql: String = committed.map(|(_, sql, _)| sql).collect();
        let after = self.observe(0).await?.ok_or("L2: the table is gone")?;
        if before.has_expired_rows() || sql.is_empty() {
            return Ok(());
        }
        self.count(QUEUED_TRANSACTIONS);
        oracle::check(&before, &sql, &after)
    }

    pub(super) async fn run_open_transaction(&mut self, before: TableState) -> Checked {
        let has_many = !self.options.is_hashed;
        let mut generator = self.generator(&before);
        let statements = generator.open_transaction();
        let many =
            (has_many && generator.serial.is_multiple_of(2)).then(|| ExecuteMany::new(&before.name, generator.serial));
        let mut stream = Stream::new(&self.transport, self.rng.random());
        let (ending, sql) = match self.rng.random_range(0..8) {
            0 | 1 => run_batch(&mut stream, &statements).await,
            choice => run(&mut stream, &statements, many, choice > 2).await?,
        };
        self.slots[self.current].trace.push(stream.trace.join("\n      "));
        if ending == Ending::Unknown {
            self.abandon_table();
            return Ok(());
        }
        let after = self.observe(0).await?.ok_or("L2: the table is gone")?;
        if ending == Ending::RolledBack {
            return TableState::require_same("L3, after a rollback", Some(&before), Some(&after));
        } else if before.has_expired_rows() {
            return Ok(());
        }
        oracle::check(&before, &sql, &after)?;
        let written = after.row_revisions.iter().filter(|(id, own)| before.row_revisions.get(*id) != Some(own));
        let revisions: BTreeSet<u64> = written.map(|(_, revision)| *revision).collect();
        if revisions.len() > 1 {
            return Err(format!("L2: a transaction has written at the revisions {revisions:?}"));
        }
        let Some(&revision) = revisions.first() else { return Ok(()) };
        self.count(OPEN_TRANSACTION);
        if before.columns().len() == after.columns().len() && !sql.contains(EXPIRED) {
            self.slot().commands.extend(Command::new(revision, before, &after));
        }
        Ok(())
    }
}
