//! Takes a session from `default` into the database that its request names.
//!
//! Someone without a right in that database gets the same refusal whether or not it exists. So the sender is identified
//! and checked first, and only then learns that the name is unknown.

use tokio::time::Instant;

use crate::access::{Credentials, LOGIN_TIMEOUT};
use crate::observe::{Access, Operation};
use crate::session::Session;
use ddb_model::{AuthMode, DEFAULT_DATABASE, Failure, Need, Requester, check_database_name};
use ddb_replication::ReadWant;

impl Session {
    /// As `authenticate`, for an operation in this database. `table` finds the one in its arguments.
    ///
    /// # Errors
    /// As for `authenticate`; `database_not_found`, `bad_name`.
    pub async fn authenticate_in(
        &mut self,
        database: &str,
        table: Option<&str>,
        credentials: Credentials,
    ) -> Result<(), Failure> {
        if database == DEFAULT_DATABASE {
            return self.authenticate(credentials).await;
        }
        check_database_name(database)?;
        self.trace.record_database(database);
        self.service = match self.service.database(database) {
            Ok(service) => service,
            Err(_) => {
                Box::pin(self.catch_up_for(database, table, credentials.clone())).await?;
                self.service.database(database)?
            }
        };
        self.authenticate(credentials).await?;
        self.check_any_right_in(database, table).await
    }

    /// Admits the sender to a database that this node does not know, and waits until it would know a new one.
    async fn catch_up_for(
        &mut self,
        database: &str,
        table: Option<&str>,
        credentials: Credentials,
    ) -> Result<(), Failure> {
        let operation = self.trace.operation;
        let access = if operation.access == Access::Anybody { Access::Anybody } else { Access::Login };
        self.authenticate_for(Operation { access, ..operation }, credentials).await?;
        self.check_any_right_in(database, table).await?;
        let deadline = Instant::now() + LOGIN_TIMEOUT;
        self.service.read(&Requester::trusted(), ReadWant::default(), deadline).await.map(drop)
    }

    async fn check_any_right_in(&self, database: &str, table: Option<&str>) -> Result<(), Failure> {
        let operation = &self.trace.operation;
        if operation.access == Access::Anybody || self.group().auth_mode() == AuthMode::Off {
            return Ok(());
        }
        let wanted = match (operation.access, table) {
            (Access::Table(right), Some(table)) => Some(Need::Table(right, table)),
            _ => operation.need(),
        };
        let actor = &self.requester.actor;
        self.service.auth.decide(&self.requester, |access| access.check_any_right_in(database, actor, wanted)).await
    }
}
