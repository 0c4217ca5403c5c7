//! Tells the parameters and columns of a driver's statement, without running it.

use std::sync::Arc;

use tokio::time::Instant;

use super::connection::Connection;
use crate::request::{Destination, RequestOptions};
use crate::routing::{Dispatch, Target};
use crate::session::Session;
use crate::sql::sql_failure;
use crate::transactions::{Request, run_blocking};
use ddb_model::{Failure, SqlColumn, SqlContext, SqlQuery, StatementDescription, TransactionMode, Value, WriteOutcome};
use ddb_sql::{Control, DriverStatement, Setting, in_sqlite_words};
use ddb_store::View;

impl Connection {
    /// Describes any statement.
    #[crate::boxed]
    pub async fn describe(&mut self, text: Arc<str>) -> Result<StatementDescription, Failure> {
        let result = self.try_describe(text).await;
        result.map_err(|failure| in_sqlite_words(Failure { fate: WriteOutcome::NotApplied, ..failure }, None))
    }

    async fn try_describe(&mut self, text: Arc<str>) -> Result<StatementDescription, Failure> {
        if let Some(control) = Control::parse(&text)? {
            let columns = match control {
                Control::Pragma(setting, None) | Control::Pragma(setting @ Setting::BusyTimeout, _) => {
                    self.pragma(setting, None).columns
                }
                _ => Vec::new(),
            };
            let is_read_only = control != Control::Begin(TransactionMode::Immediate);
            return Ok(StatementDescription { columns, is_read_only, ..StatementDescription::default() });
        }
        let (session, deadline, is_explain) = (self.session.clone(), self.deadline(), Control::is_explain(&text));
        let bind = session.analyze(text.len(), deadline, move || {
            let statement = DriverStatement::parse(&text)?;
            Ok((Arc::new(statement.bind(&text, vec![Value::Null; statement.names.len()], &[], 0)?), statement))
        });
        let (query, statement) = bind.await?;
        let is_read_only = session.parse(&query, deadline).await?.writes_nothing();
        let mut columns = match self.is_autocommit() {
            true => session.describe_columns(&query, None, self.baton.context, deadline).await?,
            false => {
                self.send(&session, Request::Describe(query))
                    .await?
                    .into_executed()
                    .results
                    .0
                    .pop()
                    .unwrap_or_default()
                    .columns
            }
        };
        statement.restore_names(&mut columns);
        Ok(StatementDescription { parameters: statement.names.clone(), columns, is_explain, is_read_only })
    }
}

impl Session {
    /// The result columns of a statement, by the schemas of a transaction's `draft`, or else the current ones.
    pub(crate) async fn describe_columns(
        &self,
        query: &Arc<SqlQuery>,
        draft: Option<View>,
        context: SqlContext,
        deadline: Instant,
    ) -> Result<Vec<SqlColumn>, Failure> {
        let (statements, busy_deadline) =
            (self.parse_in(query, context, deadline).await?, Instant::now() + context.busy_timeout());
        if statements.declare() || self.is_sharded() && !statements.returns_rows() {
            return Ok(Vec::new());
        }
        let view = match draft {
            Some(draft) => draft.read_like(&self.group().local().seen_by(&self.requester)?),
            None => self.with_leader(busy_deadline, || self.schemas_for(query, deadline)).await?,
        };
        let work = run_blocking(self, query.text.len(), deadline, move |cancellation| {
            ddb_sql::describe(view, &statements, cancellation)
        });
        work.await?.map_err(|error| sql_failure(error, self.group()))
    }

    async fn schemas_for(&self, query: &SqlQuery, deadline: Instant) -> Result<View, Failure> {
        if !self.needs_route() {
            return self.read_latest(deadline).await;
        }
        let attempt = |mut session: Session| async move {
            if session.destination() == Destination::Local {
                return session.read_latest(deadline).await;
            }
            session.route.destination = Destination::Scattered;
            let options = RequestOptions::new(deadline.saturating_duration_since(Instant::now()));
            session.remote_tables(&options).await.map(|(view, ..)| view)
        };
        Box::pin(self.dispatch(Dispatch::new(&Target::sql(&query.text, None)?, None, deadline), attempt)).await
    }
}
