//! Runs a driver's statement outside of a transaction. Drivers do not retry, so the node waits out elections for them.

use std::sync::Arc;

use futures::{StreamExt as _, stream};
use tokio::time::Instant;

use crate::request::{Payload, RequestOptions, Revisioned};
use crate::session::Session;
use crate::sql::RowEncoder;
use crate::transactions::{Committed, STATEMENT_TIMEOUT};
use ddb_model::{Code, Failure, Level, SqlColumn, SqlContext, SqlQuery, Value, WriteOutcome};
use ddb_sql::{DriverStatement, Statements};

/// Gives an encoder SQLite's own values and column names.
impl<E: RowEncoder> RowEncoder for (Arc<DriverStatement>, SqlContext, E) {
    const IS_FOR_DRIVER: bool = true;

    fn driver_context(&self) -> Option<SqlContext> {
        Some(self.1)
    }

    fn begin(&self, out: &mut Vec<u8>, columns: &[SqlColumn], revision: u64) {
        if self.0.names.iter().all(Option::is_none) && !self.0.counts_changes {
            return self.2.begin(out, columns, revision);
        }
        let mut columns = columns.to_vec();
        self.0.restore_names(&mut columns);
        self.2.begin(out, &columns, revision);
    }

    fn row(&self, out: &mut Vec<u8>, row: &[Value], is_first: bool) {
        self.2.row(out, row, is_first);
    }

    fn end(&self, out: &mut Vec<u8>, rows: u64, revision: u64, warnings: &[String]) {
        self.2.end(out, rows, revision, warnings);
    }

    fn error(&self, failure: &Failure) -> Option<Vec<u8>> {
        self.2.error(failure)
    }
}

impl Session {
    /// With `is_confirmed`, the node is known to have all writes from before the request.
    pub(super) async fn query_for_driver(
        &self,
        query: Arc<SqlQuery>,
        (statement, encoder): (Arc<DriverStatement>, impl RowEncoder),
        context: SqlContext,
        is_confirmed: bool,
    ) -> Result<Revisioned<Payload>, Failure> {
        let encoder = (statement, context, encoder);
        let mut local = is_confirmed.then(|| Box::new(self.clone()));
        local.iter_mut().for_each(|session| session.consistency.level = Level::Stale);
        let session = local.as_deref().unwrap_or(self);
        let busy_deadline = Instant::now() + context.busy_timeout();
        let Revisioned { value, revision } = loop {
            match session.query(query.clone(), encoder.clone(), &RequestOptions::new(STATEMENT_TIMEOUT)).await {
                Err(failure) if self.wait_for_leader(&failure, busy_deadline).await => {}
                result => break result.map_err(as_read_error)?,
            }
        };
        let Payload::Stream(chunks) = value else { return Ok(Revisioned { value, revision }) };
        let checked =
            stream::try_unfold((chunks, self.stream_check(Vec::new)), |(mut chunks, mut revocation)| async move {
                let Some(chunk) = chunks.next().await else { return Ok(None) };
                if let Some(revocation) = &mut revocation {
                    revocation.check().await?;
                }
                Ok(Some((chunk.map_err(as_read_error)?, (chunks, revocation))))
            });
        Ok(Revisioned { value: Payload::Stream(checked.boxed()), revision })
    }

    #[crate::boxed]
    pub(super) async fn execute_for_driver(
        &self,
        query: &SqlQuery,
        statements: &Arc<Statements>,
        deadline: Instant,
    ) -> Result<Committed, Failure> {
        // Another node may run it and fail before it answers. Then only a stored answer tells the result, which must be small.
        let may_run_elsewhere = self.is_sharded() || self.is_contended_follower(&statements.changed_tables());
        let key = (may_run_elsewhere && !statements.returns_rows()).then(ddb_world::random_uuid);
        let options = RequestOptions { key: key.as_deref(), deadline, ..RequestOptions::new(STATEMENT_TIMEOUT) };
        let (busy_deadline, mut is_in_doubt) = (Instant::now() + statements.context.busy_timeout(), false);
        loop {
            let failure = match self.execute(query, statements, &options).await {
                Err(failure) if failure.code == Code::UniqueViolation && statements.created_index().is_some() => {
                    statements.driver_error(failure, &self.group().local())
                }
                Err(failure) => failure,
                committed => return committed,
            };
            is_in_doubt |= failure.fate == WriteOutcome::Unknown;
            let may_repeat = key.is_some() || !(is_in_doubt || self.trace.has_written());
            if !(may_repeat && self.wait_for_leader(&failure, busy_deadline).await) {
                return Err(if is_in_doubt { failure.after_unknown_outcome() } else { failure });
            }
        }
    }
}

fn as_read_error(failure: Failure) -> Failure {
    ddb_sql::in_sqlite_words(Failure { fate: WriteOutcome::NotApplied, ..failure }, None)
}
