//! Begins a transaction, keeps it alive, and ends it.

use std::convert::Infallible;
use std::rc::Rc;
use std::time::Duration;

use super::participant::{TRANSACTION_TIMEOUT, Transaction, lost};
use crate::context::Context;
use crate::error::{CliError, exit};
use ddb_client::{Client, ClientError};
use ddb_model::{Code, Failure, TransactionMode, WriteOutcome};

/// Together they stay below the default `idle_lock_ms`, after which an idle transaction gives up its lock.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_millis(500);
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(2);

/// A transaction that this process has begun. Nobody else commits it.
pub(crate) struct OwnedTransaction {
    pub(crate) transaction: Rc<Transaction>,
    pub(crate) client: Client,
}

impl OwnedTransaction {
    pub(crate) async fn begin(mode: TransactionMode, context: &Context) -> Result<OwnedTransaction, CliError> {
        let client = context.lasting_client()?.until(context.timeout.unwrap_or(TRANSACTION_TIMEOUT));
        let id = client.begin_transaction(mode).await?;
        let transaction = Rc::new(Transaction { id, is_inherited: false, is_lost: false.into() });
        Ok(OwnedTransaction { transaction, client })
    }

    /// Keeps the transaction from counting as idle, until the future is dropped.
    pub(crate) async fn keep_alive(&self) -> Infallible {
        loop {
            tokio::time::sleep(KEEP_ALIVE_INTERVAL).await;
            let result = self.client.until(KEEP_ALIVE_TIMEOUT).keep_transaction_alive(&self.transaction.id).await;
            if result.is_err_and(|error| error.has_code(Code::TransactionLost)) {
                std::future::pending::<()>().await;
            }
        }
    }

    /// Checks that the transaction is still open; the caller must not commit it otherwise. A commit that is sent to a
    /// dead node has an unknown outcome, whereas one that is never sent has none.
    pub(crate) async fn check_open(&self) -> Result<(), CliError> {
        self.transaction.check_not_lost()?;
        let result = self.client.until(self.client.timeout()).keep_transaction_alive(&self.transaction.id).await;
        result.map_err(ending_error).map_err(|error| match error.exit() {
            exit::NO_QUORUM | exit::UNKNOWN if !error.has_code(Code::TransactionLost) => {
                lost("its node does not answer")
            }
            _ => error,
        })
    }

    /// Commits the transaction and returns its revision.
    pub(crate) async fn commit(&self) -> Result<u64, CliError> {
        self.client.until(self.client.timeout()).commit_transaction(&self.transaction.id).await.map_err(ending_error)
    }

    /// Rolls the transaction back. If the cluster cannot be told, it expires there, and its lock within seconds.
    pub(crate) async fn roll_back(&self) {
        self.transaction.roll_back(&self.client).await;
    }
}

/// The error at the end of a transaction, with the exit code for its outcome.
fn ending_error(error: ClientError) -> CliError {
    match error {
        ClientError::Unreachable(_) => lost("no node can be reached"),
        error => CliError::from(error).map_failure(|failure| {
            if failure.fate == WriteOutcome::Unknown {
                let message = format!("{}; the transaction may have been committed", failure.cause());
                *failure = Failure::new(Code::Timeout, message).unknown().hint("check before you run it again");
            } else if failure.code == Code::TransactionLost {
                failure.hint = Some("run it again".into());
            }
        }),
    }
}
