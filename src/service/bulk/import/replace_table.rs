//! Replaces all rows of a table: they are imported into a hidden table, which takes the place of the old one at one
//! revision.

use std::sync::Arc;

use crate::request::{RequestOptions, read_error};
use crate::session::Session;
use ddb_model::{
    Code, Failure, Naming, Need, Reason, Refusal, RestoreStep, Table, TableRight, Write, hidden_name, replacement,
};
use ddb_protocol::Replaced;
use ddb_store::View;

impl Session {
    /// Creates an empty replacement with the table's current schema. Its rows fire no triggers, which has to be
    /// allowed by `no_triggers`.
    #[crate::boxed]
    pub async fn begin_replacement(
        &self,
        table: &str,
        name: &str,
        no_triggers: bool,
        options: &RequestOptions<'_>,
    ) -> Result<Replaced, Failure> {
        let (restore, view) = (restore_name(table, name)?, self.read_latest(options.deadline).await?);
        if no_triggers {
            view.check(Need::ALL_SCHEMAS)?;
        } else if view.table(table).is_ok_and(|table| table.has_triggers()) {
            return Err(has_triggers(table));
        }
        let step = RestoreStep::CopyWhole { restore: restore.clone(), table: table.into() };
        self.write(Write::Restore(step), options).await?;
        // A trigger may have been created just before the copy. One after it makes apply refuse the last step.
        let view = self.read_latest(options.deadline).await?;
        let copy = view.filled(&restore, table).map_err(read_error(self.group()))?;
        if !no_triggers && copy.is_some_and(|(copy, _)| copy.has_triggers()) {
            self.propose(Write::Restore(RestoreStep::Abandon { restore }), None, options.deadline).await?;
            return Err(has_triggers(table));
        }
        Ok(Replaced { table: table.into(), rows: 0, revision: view.revision() })
    }

    /// Replaces the table's rows; if it has any, this must be confirmed.
    #[crate::boxed]
    pub async fn commit_replacement(
        &self,
        table: &str,
        name: &str,
        is_confirmed: bool,
        options: &RequestOptions<'_>,
    ) -> Result<Replaced, Failure> {
        let restore = restore_name(table, name)?;
        let view = self.read_latest(options.deadline).await?;
        let is_retry = options.is_retry(&view)?;
        let old = match view.table(table) {
            Err(_) if is_retry => 0,
            table => view.rows(&*table?).map_err(read_error(self.group()))?,
        };
        let write = Write::Restore(RestoreStep::Replace { restore: restore.clone(), table: table.into() });
        if !is_confirmed && old > 0 {
            view.check(Need::Table(TableRight::Write, table))?;
            // It is not proposed again, because its key might expire on the way.
            if let Some(key) = options.key_for(&write)?.filter(|_| is_retry)
                && let Some((digest, answer)) = view.stored_answers([key.key]).map_err(read_error(self.group()))?.pop()
                && digest == key.digest
            {
                return Ok(Replaced { table: table.into(), rows: old, revision: answer?.revision });
            }
            let message = format!("table \"{table}\" has {old} rows, which would be replaced; nothing was changed");
            return Err(Failure::new(Code::ConfirmationNeeded, message).hint("confirm it with yes=true"));
        }
        // If it is sent again with its idempotency key, it gets the old answer, although the rows were already moved.
        let rows = view
            .filled(&restore, table)
            .map_err(read_error(self.group()))?
            .filter(|_| !is_retry)
            .map_or(old, |(_, rows)| rows);
        let applied = self.write(write, options).await?;
        Ok(Replaced { table: table.into(), rows, revision: applied.revision })
    }

    /// Removes a replacement; the table keeps its rows.
    #[crate::boxed]
    pub async fn drop_replacement(
        &self,
        table: &str,
        name: &str,
        options: &RequestOptions<'_>,
    ) -> Result<Replaced, Failure> {
        let step = RestoreStep::Abandon { restore: restore_name(table, name)? };
        Ok(Replaced {
            table: table.into(),
            rows: 0,
            revision: self.write(Write::Restore(step), options).await?.revision,
        })
    }
}

fn has_triggers(table: &str) -> Failure {
    let message = format!("table \"{table}\" has triggers, which a replacement does not fire; nothing was changed");
    Failure::new(Code::BadRequest, message)
        .hint("--no-triggers (no_triggers=true) replaces its rows without firing them")
}

/// The name of a replacement among the restores.
fn restore_name(table: &str, name: &str) -> Result<String, Failure> {
    Naming::Ascii.check("replacement", name)?;
    Ok(replacement(table, name))
}

/// The hidden table that an import fills: with the table's own name, and its name in writes.
pub(super) fn hidden_copy(
    session: &Session,
    view: &View,
    table: &str,
    name: &str,
) -> Result<(Arc<Table>, String), Failure> {
    let restore = restore_name(table, name)?;
    view.check(Need::Table(TableRight::Write, table))?;
    let copy = view.filled(&restore, table).map_err(read_error(session.group()))?;
    let (copy, _) = copy.ok_or_else(|| Refusal::from(Reason::RestoreEnded {}))?;
    let mut renamed = Table::clone(&copy);
    renamed.name = table.into();
    Ok((Arc::new(renamed), hidden_name(&restore, table)))
}
