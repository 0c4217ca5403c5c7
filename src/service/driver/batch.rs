//! Runs a driver's whole transaction as one script, without the write lock. Its client has seen nothing yet, so a conflict
//! only means another run.

use std::sync::Arc;

use tokio::time::Instant;

use super::connection::Connection;
use super::execute::DriverQuery;
use crate::request::Destination;
use crate::routing::Target;
use crate::session::Session;
use crate::sql::TextHash;
use crate::transactions::{COMMIT_MARGIN, Committed};
use ddb_model::{Code, Failure, SqlQuery, SqlResult, Value, WriteOutcome};
use ddb_sql::{DriverStatement, Reservation, Statements, TableReferences, in_sqlite_words};

/// Other requests get a turn after this many statements are parsed.
const STATEMENTS_PER_TURN: usize = 32;

/// The result of a statement in a committed batch.
#[derive(Default)]
pub struct BatchResult {
    /// Its rows and its count of changes.
    pub result: SqlResult,
    /// How many rows it has read.
    pub rows_read: u64,
    /// `last_insert_rowid()` after it.
    pub last_insert_rowid: Option<i64>,
    /// Counts the rows of all results until the last is dropped.
    pub memory: Option<Reservation>,
}

impl Session {
    /// The session for a batch whose tables are wholly in this node's shard.
    #[crate::boxed]
    async fn routed_here(&self, queries: &[SqlQuery], deadline: Instant) -> Option<Session> {
        let mut all = TableReferences::default();
        (all.writes, all.statements) = (true, queries.len() + 1);
        for query in queries {
            let references = TableReferences::of_query(&query.text, Some(&query.params))
                .ok()
                .filter(|references| !references.reads_catalog)?;
            all.searched_indexes.extend(references.searched_indexes.iter().cloned());
            all.tables.extend(references.tables.iter().cloned());
        }
        let session = self.routed(&Target::Sql(Arc::new(all), Vec::new(), None), None, deadline).await.ok()?;
        (matches!(session.route.destination, Destination::Local) && session.route.hashed_over.is_none())
            .then_some(session)
    }
}

impl Connection {
    /// Commits statements of moderate size together. `None` if nothing was written, and they have to run one by one,
    /// which also finds the statement of an error.
    #[crate::boxed]
    pub async fn execute_batch(
        &mut self,
        queries: Vec<DriverQuery>,
        status: fn(Code) -> u16,
    ) -> Option<Result<Vec<BatchResult>, Failure>> {
        let (session, mut parsed, mut bound, mut parts) =
            (self.session.for_statement(), Vec::new(), Vec::new(), Vec::new());
        if session.is_on_trial() {
            return None;
        }
        for DriverQuery { text, listed, named } in queries {
            // `total_changes()` is only known once the statements before it have run.
            let statement = DriverStatement::parse(&text).ok().filter(|statement| !statement.counts_changes)?;
            let query = statement.bind(&text, listed, &named, self.baton.total_changes).ok()?;
            parts.push(Statements::parse(&query).ok()?);
            parsed.push(statement);
            bound.push(query);
            if parts.len().is_multiple_of(STATEMENTS_PER_TURN) {
                tokio::task::yield_now().await;
            }
        }
        let batch = Arc::new(
            Statements::batch(parts, self.baton.context).filter(|batch| !session.is_contended_follower(batch))?,
        );
        let session = if session.needs_route() { session.routed_here(&bound, self.deadline()).await? } else { session };
        self.confirmed = None;
        let busy_deadline = Instant::now() + self.baton.context.busy_timeout();
        let has_waited = |code| {
            code == Code::Timeout
                || matches!(code, Code::NoLeader | Code::Conflict) && Instant::now() + COMMIT_MARGIN >= busy_deadline
        };
        let result =
            match session.commit_batch(&batch, TextHash::of_batch(&bound), busy_deadline, self.deadline()).await {
                Err(failure) if failure.fate == WriteOutcome::NotApplied && !has_waited(failure.code) => {
                    return None;
                }
                result => result,
            };
        session.audit_statements(&batch, result.is_ok());
        session.finish_statement(result.as_ref().map(|committed| Some(committed.revision)), status);
        self.end_transaction();
        Some(match result {
            Ok(committed) => Ok(self.batch_results(&batch, &parsed, committed)),
            Err(failure) => Err(in_sqlite_words(failure, None)),
        })
    }

    fn batch_results(
        &mut self,
        batch: &Statements,
        parsed: &[Arc<DriverStatement>],
        committed: Committed,
    ) -> Vec<BatchResult> {
        let mut results = committed.results.into_iter();
        let next = |statement: &Arc<DriverStatement>| {
            let pair: Vec<SqlResult> = results.by_ref().take(2).collect();
            let counts = pair.last().and_then(|counts| counts.rows.first()?.last());
            let rows_read = if let Some(Value::Int(rows)) = counts { rows.unsigned_abs() } else { 0 };
            let mut result = self.record_write(batch, pair);
            statement.restore_names(&mut result.columns);
            BatchResult { result, rows_read, last_insert_rowid: self.last_insert_rowid(), memory: None }
        };
        let mut all: Vec<BatchResult> = parsed.iter().map(next).collect();
        if let Some(last) = all.last_mut() {
            last.memory = committed.memory;
        }
        all
    }
}
