//! Enforces suspended foreign keys again, whoever has brought back their parent or removed their last orphan.
//!
//! SQL does that within the statement, but only for the table that it names, and with the rights of its sender. An undo,
//! a restore, a command or a trigger does not. So the leader sends such a statement itself, after each change of the data.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::job::Job;
use crate::observe::Operation;
use crate::request::RequestOptions;
use crate::session::Session;
use crate::state::Service;
use ddb_model::{Actor, Failure, SqlParams, SqlQuery};
use ddb_world::Origin;

/// The timeout of an attempt, unless it becomes a large transaction.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);
/// A pause is so many times as long as the attempt before it, which may have read all children.
const PAUSE_FACTOR: u32 = 10;

#[derive(Default)]
pub(super) struct KeyResumer {
    checked_revision: Option<u64>,
    paused_until: Option<Instant>,
}

impl Job for KeyResumer {
    async fn take_turn(&mut self, service: &Arc<Service>) {
        let began = Instant::now();
        let revision = service.group.local().revision();
        if !service.group.is_leader() || self.checked_revision == Some(revision) || self.paused_until > Some(began) {
            return;
        }
        match service.try_resuming_keys().await {
            Ok(()) => self.checked_revision = Some(revision),
            Err(failure) => tracing::debug!("suspended foreign keys were not resumed: {failure}"),
        }
        self.paused_until = Some(Instant::now() + PAUSE_FACTOR * began.elapsed().min(ATTEMPT_TIMEOUT));
    }
}

impl Service {
    async fn try_resuming_keys(self: &Arc<Self>) -> Result<(), Failure> {
        let mut result = Ok(());
        let statements = ddb_sql::resuming_statements(&self.group.local());
        for text in statements {
            result = self.execute_trusted(text).await.and(result);
        }
        result
    }

    async fn execute_trusted(self: &Arc<Self>, text: String) -> Result<(), Failure> {
        let mut session = Session::new(self.clone(), Origin::Unknown, Operation::SQL, Instant::now());
        session.requester.actor = Actor::Trusted;
        let query = Arc::new(SqlQuery { text, params: SqlParams::Listed(Vec::new()) });
        let options = RequestOptions::new(ATTEMPT_TIMEOUT);
        let statements = session.parse(&query, options.deadline).await?;
        session.execute(&query, &statements, &options).await.map(drop)
    }
}
