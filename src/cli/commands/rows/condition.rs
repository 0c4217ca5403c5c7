//! `--if` and `--if-revision` of update and delete: conditions on the row.

use super::primary_key::{PrimaryKey, suggest_key};
use super::show::{check_returning, show_rows};
use super::written;
use crate::context::Context;
use crate::error::{CliError, exit};
use crate::filter_hints::filters;
use ddb_client::{Client, ClientError};
use ddb_model::{Check, Code, Failure, Operation, Precondition};
use ddb_protocol::Written;

/// Conditions on the row.
#[derive(Debug, clap::Args)]
pub(crate) struct If {
    /// Only if the row passes this filter: COLUMN=VALUE, COLUMN.ge=VALUE and so on. Otherwise the exit code is 5,
    /// without a message if -q is given
    #[arg(long = "if", value_name = "FILTER")]
    conditions: Vec<String>,
    /// Only if the row's last change has this revision
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    if_revision: Option<u64>,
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
        check_returning(client, &table, returning).await?;
        let is_delete = matches!(operation, Operation::Delete { .. });
        let write = async |row_id: String, mut checks: Vec<Check>| {
            let mut operations = vec![operation.clone()];
            if let Operation::Put { row_id: own, .. } | Operation::Delete { row_id: own, .. } = &mut operations[0] {
                own.clone_from(&row_id);
            }
            if !returning.is_empty() {
                operations
                    .insert(usize::from(!is_delete), Operation::Get { table: table.clone(), row_id: row_id.clone() });
            }
            if self.is_given() {
                let (table, filters) = (table.clone(), filters.clone());
                checks.push(Check { table, row_id, exists: None, revision: self.if_revision, filters });
            }
            client.transact(&checks, &operations, false).await
        };
        let done = if let Some(key) = key {
            let write = async |checks: Vec<Check>| write(checks[0].row_id.clone(), checks).await;
            key.transact(client, &[name], write).await.and_then(|done| done.ok_or_else(|| key.not_found(name)))
        } else {
            let done = write(client.canonical_id(&table, name).await.into_owned(), Vec::new()).await;
            suggest_key(client, &table, name, done).await
        };
        let done = done.map_err(|error| unmet(bare(error), context))?;
        if !returning.is_empty() {
            let rows: Vec<_> = done.results.into_iter().filter_map(|outcome| outcome.row).collect();
            if rows.is_empty() && !is_delete {
                context
                    .warn("the row was updated, but cannot be returned: a trigger has removed it, or it has expired");
            }
            return show_rows(&context.client()?, &table, rows, returning, true, context).await;
        }
        let row_id = done.results.into_iter().next().map(|outcome| outcome.row_id);
        let (did, within) = if is_delete { ("deleted", "from") } else { ("updated", "in") };
        let name = key.map(|key| key.describe(name));
        context.done(&written::named_row(did, within, &Written { table, row_id, revision: done.revision }, name))
    }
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
