//! Reads and writes of rows by their ids: get, put, delete, and lists of these with conditions.

use std::sync::Arc;

use tokio::time::Instant;

use super::blocking::{blocking, read_error};
use super::output::Revisioned;
use super::request_options::RequestOptions;
use super::session::Session;
use super::time_travel::Scope;
use super::warnings::history_lost;
use crate::model::{
    Answer, Applied, Cell, Code, Effect, Failure, Operation, Principal, Row, RowKey, SECOND_EDITION, Table, Value,
    Write,
};
use crate::protocol::Transacted;
use crate::store::{View, try_nonblocking};

impl Session {
    /// A row and its table.
    pub(crate) async fn get_row(
        &self,
        table: &str,
        row_id: &str,
        options: &RequestOptions<'_>,
    ) -> Result<Revisioned<(Arc<Table>, Row)>, Failure> {
        let view = self.snapshot(Scope::Row(table, row_id), options).await?;
        let table = view.table(table)?;
        let key = RowKey::new(&table, row_id)?;
        let Some(row) = self.read_row(&view, &table, key).await? else {
            let message = format!("table \"{}\" has no row \"{}\"", table.name, row_id.escape_debug());
            return Err(Failure::new(Code::RowNotFound, message));
        };
        Ok(Revisioned { value: (table, row), revision: view.revision() })
    }

    /// The current revision of a row, if it exists.
    pub(crate) async fn row_revision(
        &self,
        table: &str,
        row_id: &str,
        deadline: Instant,
    ) -> Result<Option<u64>, Failure> {
        let view = self.read_latest(deadline).await?;
        let table = view.table(table)?;
        let row = self.read_row(&view, &table, RowKey::new(&table, row_id)?).await?;
        Ok(row.map(|row| row.revision))
    }

    /// Reads a row on this thread, unless that has to wait for the disk.
    async fn read_row(&self, view: &View, table: &Arc<Table>, key: RowKey) -> Result<Option<Row>, Failure> {
        if let Some(row) = try_nonblocking(|| view.row(table, &key)) {
            return row.map_err(read_error(self.group()));
        }
        let (view, table, group) = (view.clone(), table.clone(), self.group().clone());
        Box::pin(blocking(move || view.row(&table, &key).map_err(read_error(&group)))).await
    }

    /// Replicates a single write.
    pub(crate) async fn write(&self, write: Write, options: &RequestOptions<'_>) -> Answer {
        let key = options.key_for(&write)?;
        let changes_rows = matches!(write, Write::Put { .. } | Write::Delete { .. } | Write::Transaction { .. });
        let write = match self.continued_command(options)?.filter(|_| changes_rows) {
            Some(command) => Write::Continue { command, write: Box::new(write) },
            None => write,
        };
        self.propose(write, key, options.deadline).await
    }

    /// The command that a request continues. One of another user is ignored, so that the history names the right
    /// revision.
    pub(super) fn continued_command(&self, options: &RequestOptions<'_>) -> Result<Option<u64>, Failure> {
        let Some(command) = options.command else { return Ok(None) };
        let view = self.group().local();
        let principal = view.access().principal(&self.requester.actor);
        let is_foreign = view.access().is_on()
            && view
                .author_of(command)
                .map_err(read_error(self.group()))?
                .is_some_and(|author| author != principal.as_ref().and_then(Principal::user).unwrap_or_default());
        Ok(Some(command).filter(|_| view.edition() >= SECOND_EDITION && !is_foreign))
    }

    /// Inserts a row with a generated id, and returns that.
    pub(crate) async fn insert_with_new_id(
        &self,
        table: &str,
        cells: Vec<(String, Cell)>,
        options: &RequestOptions<'_>,
    ) -> Result<Revisioned<Value>, Failure> {
        // The digest of the key covers the request without the row id, which is new in each attempt.
        let key =
            options.key_for(&Write::InsertNew { table: table.into(), row_id: String::new(), cells: cells.clone() })?;
        let (view, now_ms) = (self.group().local(), self.group().now_ms());
        let row_id = view.distribution(table).text_id_in(view.shard_id(), || crate::world::time_uuid(now_ms));
        drop(view);
        let write = Write::InsertNew { table: table.into(), row_id, cells };
        match self.propose(write, key, options.deadline).await? {
            Applied { revision, effect: Effect::InsertedNew(value) } => Ok(Revisioned { value, revision }),
            other => Err(Failure::internal(format!("a new row was answered with {other:?}"))),
        }
    }

    /// Applies the operations of a `Write::Transaction` if its conditions hold. Returns their results, and a warning.
    pub(crate) async fn transact(
        &self,
        write: Write,
        options: &RequestOptions<'_>,
    ) -> Result<(Transacted, Option<String>), Failure> {
        let target = |operation: &Operation| {
            let (table, row_id) = operation.place();
            (table.to_string(), row_id.to_string())
        };
        let targets: Vec<_> = match &write {
            Write::Transaction { operations, .. } => operations.iter().map(target).collect(),
            other => return Err(Failure::internal(format!("a transaction was read as {other:?}"))),
        };
        let Applied { revision, effect } = if options.dry_run {
            let view = self.read_latest(options.deadline).await?;
            Applied { revision: view.revision(), ..self.service.dry_run(view, write).await? }
        } else {
            self.write(write, options).await?
        };
        let Effect::Transacted(results) = effect else {
            return Err(Failure::internal(format!("a transaction was answered with {effect:?}")));
        };
        let changed = if options.dry_run { 0 } else { results.len() as u64 };
        let warning = history_lost(self, revision, changed, options.deadline).await;
        Ok((Transacted::new(targets, results, revision), warning))
    }
}
