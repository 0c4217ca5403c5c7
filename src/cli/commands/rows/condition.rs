//! `--if` and `--if-revision` of update and delete: conditions on the row.

use super::primary_key::{PrimaryKey, renamed_to, suggest_key};
use super::show::{check_returning, show_rows};
use super::written;
use crate::arguments::filters;
use crate::context::Context;
use crate::error::{CliError, exit};
use ddb_client::{Client, ClientError};
use ddb_model::{Check, Code, Failure, Operation, Precondition, PutMode};
use ddb_protocol::{Transacted, Written};

/// Conditions on the row.
#[derive(Debug, Default, clap::Args)]
pub(crate) struct If {
    /// Only if the row passes this filter: COLUMN=VALUE, COLUMN.ge=VALUE and so on. Otherwise the exit code is 5,
    /// without a message if -q is given
    #[arg(long = "if", value_name = "FILTER")]
    conditions: Vec<String>,
    /// Only if the row's last change has this revision
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    if_revision: Option<u64>,
    /// Whether an update does not even require that its row exists, and inserts it otherwise.
    #[arg(skip)]
    pub(crate) upserts: bool,
}

impl If {
    /// Whether there is any condition.
    pub(crate) fn is_given(&self) -> bool {
        self.if_revision.is_some() || !self.conditions.is_empty()
    }

    /// Whether there are conditions besides the revision.
    pub(crate) fn has_filters(&self) -> bool {
        !self.conditions.is_empty()
    }

    /// The condition on the revision.
    pub(crate) fn when(&self) -> Precondition {
        self.if_revision.map_or(Precondition::Always, Precondition::Revision)
    }

    /// Runs the operation if all conditions hold, and reports it. With `returning` it shows these columns instead: of
    /// the new row, or of the one that was deleted. With `key`, the operation has a key in place of its row id.
    pub(crate) async fn transact(
        &self,
        client: &Client,
        operation: Operation,
        key: Option<&PrimaryKey>,
        returning: &[String],
        context: &Context,
    ) -> Result<(), CliError> {
        let filters = filters(&self.conditions, context)?;
        let (table, name) = (operation.place().0.to_string(), operation.place().1);
        match check_returning(client, &table, returning).await {
            // The transaction may have created the table.
            Err(error) if error.has_code(Code::TableNotFound) && context.transaction.is_some() => {}
            checked => checked?,
        }
        let is_delete = matches!(operation, Operation::Delete { .. });
        let row_id = if key.is_some() { name.into() } else { client.canonical_id(&table, name).await.into_owned() };
        let mut operations = vec![operation.clone()];
        if let Operation::Put { row_id: own, .. } | Operation::Delete { row_id: own, .. } = &mut operations[0] {
            own.clone_from(&row_id);
        }
        if !returning.is_empty() {
            operations.insert(usize::from(!is_delete), Operation::Get { table: table.clone(), row_id: row_id.clone() });
        }
        let check = self.is_given().then(|| Check {
            table: table.clone(),
            row_id,
            exists: None,
            revision: self.if_revision,
            filters,
        });
        let done = match self.send(client, key, check.as_slice(), &operations, context).await {
            Err(CliError::Client(error)) if key.is_none() => suggest_key(client, &table, name, Err(error)).await,
            Err(CliError::Client(error)) => Err(error),
            done => Ok(done?),
        };
        let done = done.map_err(|error| unmet(error, context))?;
        if !returning.is_empty() {
            let mut rows: Vec<_> = done.results.into_iter().filter_map(|outcome| outcome.row).collect();
            if rows.is_empty()
                && let Some(row_id) = renamed_to(client, &operation).await
            {
                let read = send(client, None, &[], &[Operation::Get { table: table.clone(), row_id }], context).await;
                let found = read.into_iter().flat_map(|read| read.results).filter_map(|outcome| outcome.row);
                rows.extend(found.filter(|row| row.revision == done.revision || context.transaction.is_some()));
            }
            if rows.is_empty() && !is_delete {
                context
                    .warn("the row was updated, but cannot be returned: a trigger has removed it, or it has expired or changed again");
            }
            return show_rows(&context.client()?, &table, rows, returning, true, context).await;
        }
        let (row_id, did) = done.results.into_iter().next().map(|outcome| (outcome.row_id, outcome.effect)).unzip();
        let (did, within) = match did.as_deref().unwrap_or_default() {
            "absent" => return Ok(()),
            did @ "deleted" => (did, "from"),
            did @ "inserted" => (did, "into"),
            did => (did, "in"),
        };
        let name = key.map(|key| key.describe(name));
        context.done(&written::named_row(
            did,
            within,
            &Written { table, row_id, revision: done.revision },
            name,
            context,
        ))
    }

    async fn send(
        &self,
        client: &Client,
        key: Option<&PrimaryKey>,
        checks: &[Check],
        operations: &[Operation],
        context: &Context,
    ) -> Result<Transacted, CliError> {
        let Some(transaction) = &context.transaction else {
            let client = client.by_key(key.is_some()).upserting(self.upserts);
            return Ok(client.transact(checks, operations, false).await.map_err(bare)?);
        };
        if !matches!(operations, [Operation::Get { .. }]) {
            context.check_writable()?;
        }
        // Only such a request can insert a row without an id.
        let by_key = key.is_some()
            || matches!(operations, [Operation::Put { row_id, mode: PutMode::Insert, .. }, ..] if row_id.is_empty());
        let transact = async |client: &Client| {
            let client = client.by_key(by_key).upserting(self.upserts).refusing_generated();
            client.transact(checks, operations, false).await.map_err(bare)
        };
        transaction.run(transact, context).await
    }
}

/// Runs operations on one row, within the open transaction if there is one. With `key`, they name it by that.
pub(crate) async fn send(
    client: &Client,
    key: Option<&PrimaryKey>,
    checks: &[Check],
    operations: &[Operation],
    context: &Context,
) -> Result<Transacted, CliError> {
    If::default().send(client, key, checks, operations, context).await
}

/// The error of a conditional write. With --quiet, only the exit code says that the condition did not hold.
pub(crate) fn unmet(error: ClientError, context: &Context) -> CliError {
    let lost = |failure: &Failure| matches!(failure.code, Code::ConditionFailed | Code::RevisionMismatch);
    if context.quiet && !context.format.is_json() && error.failure().is_some_and(lost) {
        return CliError::Said(exit::CONFLICT);
    }
    error.into()
}

/// The error without its position in a transaction, which the user did not write.
pub(crate) fn bare(mut error: ClientError) -> ClientError {
    if let ClientError::Failed { failure, .. } = &mut error {
        *failure = failure.clone().without_part();
    }
    error
}
