//! Runs statements in an open transaction, and gives it up if one gets no answer.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use super::in_flight::InFlightMarker;
use crate::context::Context;
use crate::error::CliError;
use ddb_client::{Client, ClientError};
use ddb_model::{Code, Failure, SqlQuery, WriteOutcome};
use ddb_protocol::{SqlResults, SqlSettings};

pub(crate) const ID_VARIABLE: &str = "DDB_TRANSACTION";

/// The default timeout of a request to a transaction. Any of them may wait for the write lock.
pub(super) const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(30);

const ROLLBACK_TIMEOUT: Duration = Duration::from_secs(5);

/// The error of a transaction that will never be committed.
pub(crate) fn lost(reason: &str) -> CliError {
    let message = format!("the transaction is lost: {reason}; nothing was written");
    ClientError::Failed { failure: Failure::new(Code::TransactionLost, message), write: true, tried: Vec::new() }.into()
}

/// An open transaction.
pub(crate) struct Transaction {
    pub(crate) id: String,
    /// Whether another process has begun it.
    pub(crate) is_inherited: bool,
    /// Whether it must not go on. This is also set while a statement runs, so that it stays set if that is cancelled.
    pub(super) is_lost: Cell<bool>,
}

impl Transaction {
    /// The transaction of the `ddb txn` that runs this process, if any.
    pub(crate) fn inherited() -> Option<Rc<Transaction>> {
        let id = std::env::var_os(ID_VARIABLE).filter(|id| !id.is_empty())?.to_string_lossy().into_owned();
        Some(Rc::new(Transaction { id, is_inherited: true, is_lost: Cell::new(false) }))
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.is_lost.get()
    }

    /// Runs statements, all or none. The second result is the unparsed JSON answer.
    pub(crate) async fn execute(
        &self,
        query: &SqlQuery,
        settings: SqlSettings,
        write: bool,
        context: &Context,
    ) -> Result<(SqlResults, String), CliError> {
        self.run(async |client| client.sql_in_transaction(&self.id, query, settings, write).await, context).await
    }

    /// Makes one request to the transaction.
    pub(crate) async fn run<T>(
        &self,
        request: impl AsyncFnOnce(&Client) -> Result<T, ClientError>,
        context: &Context,
    ) -> Result<T, CliError> {
        let hint = if self.is_inherited { "run ddb txn again" } else { "end it with ROLLBACK; and run it again" };
        self.send(request, context).await.map_err(|error| {
            error.map_failure(|failure| {
                if failure.code == Code::TransactionLost && self.is_lost() {
                    failure.hint = Some(hint.into());
                }
            })
        })
    }

    async fn send<T>(
        &self,
        request: impl AsyncFnOnce(&Client) -> Result<T, ClientError>,
        context: &Context,
    ) -> Result<T, CliError> {
        self.check_not_lost()?;
        let client = context.client_for(TRANSACTION_TIMEOUT)?;
        let marker = if self.is_inherited { InFlightMarker::create()? } else { None };
        self.is_lost.set(true);
        let result = request(&client.joining(&self.id)).await;
        match result.as_ref().err().and_then(ClientError::failure) {
            Some(failure) if failure.fate == WriteOutcome::Unknown => {
                let owner_knows = marker.is_some() || !self.is_inherited;
                if self.roll_back(&client).await || owner_knows {
                    return Err(lost(failure.cause()));
                }
            }
            Some(failure) if failure.code == Code::TransactionLost => {}
            _ => {
                self.is_lost.set(false);
                marker.into_iter().for_each(InFlightMarker::remove);
            }
        }
        Ok(result?)
    }

    pub(super) fn check_not_lost(&self) -> Result<(), CliError> {
        if self.is_lost() { Err(lost("it ended during an earlier statement")) } else { Ok(()) }
    }

    /// Returns whether the cluster has confirmed the rollback.
    pub(super) async fn roll_back(&self, client: &Client) -> bool {
        client.until(client.timeout().min(ROLLBACK_TIMEOUT)).roll_back_transaction(&self.id).await.is_ok()
    }
}
