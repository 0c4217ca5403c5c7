//! Undo: restores earlier rows in ordinary transactions.

use std::collections::BTreeMap;

use warp::reply::Response;

use super::history::{check_readable, needs_history};
use super::read::dry_run_write;
use crate::model::{
    Applied, Cell, Changed, Check, Code, Failure, IdempotencyKey, MAX_OPERATIONS, MAX_TRANSACTION_BYTES, Operation,
    PutMode, Row, RowKey, Table, Thresholds, Value, Write, WriteOutcome,
};
use crate::protocol::{Undo, Undone, idempotency_key};
use crate::replication::ReadWant;
use crate::server::app::App;
use crate::server::query::time_slice::{blocking, broken};
use crate::server::reply::{at_revision, encoded, failure_with_rows};
use crate::server::request::{RequestContext, bad};
use crate::store::View;

/// A changed row: its state before, and the revision that wrote it last.
struct Touched {
    before: Option<(Row, std::sync::Arc<Table>)>,
    is_there: bool,
    last: u64,
}

/// `POST /v1/undo`.
pub(in crate::server) async fn undo(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let undo = Undo::parse(&ask.body)?;
    needs_history(app, &ask).await?;
    let view = app.group.read(&ask.by, ReadWant::default(), ask.deadline).await?;
    let mut told = Undone { rows: 0, transactions: 0, revision: view.revision() };
    let key = ask.key_text()?.unwrap_or_else(crate::world::random_uuid);
    let (wanted, of, first) = (undo.clone(), view.clone(), format!("{key}#0"));
    let pieces = blocking(move || plan(&of, &wanted, &first)).await?;
    let mut command = None;
    for (number, write) in pieces.into_iter().enumerate() {
        let rows = if let Write::Transaction { operations, .. } = &write { operations.len() as u64 } else { 0 };
        let done = if undo.dry_run {
            dry_run_write(app, view.clone(), write).await
        } else {
            let IdempotencyKey { key, digest } = idempotency_key(key.as_bytes(), &write)?;
            let key = Some(IdempotencyKey { key: format!("{key}#{number}"), digest });
            let write = match command {
                Some(command) => Write::Continue { command, write: Box::new(write) },
                None => write,
            };
            app.propose(&ask, write, key, ask.batch_deadline()).await
        };
        match done {
            Ok(Applied { revision, .. }) => {
                command.get_or_insert(revision);
                told.rows += rows;
                told.transactions += 1;
                if !undo.dry_run {
                    told.revision = revision;
                }
            }
            Err(mut failure) => {
                if told.rows > 0 {
                    failure.fate = WriteOutcome::Unknown;
                    failure.message.push_str(&format!("; {} rows were reverted before", told.rows));
                }
                return Ok(failure_with_rows(&failure, told.rows));
            }
        }
    }
    Ok(at_revision(encoded(200, &told)?, told.revision))
}

/// The transactions that revert the requested changes, newest first. A repeated request with the same key has the same
/// ones: rows that it has already reverted are treated as if it had not.
fn plan(view: &View, undo: &Undo, first_key: &str) -> Result<Vec<Write>, Failure> {
    if let Some(table) = &undo.table {
        view.table(table)?;
    }
    let oldest = view.history().map_or(view.revision(), |history| history.oldest);
    let first = undo.revision.or(undo.from).unwrap_or(0);
    if first > view.revision() {
        let message = format!("revision {first} does not exist yet: the last one is {}", view.revision());
        return Err(Failure::new(Code::BadRequest, message));
    }
    if first <= oldest {
        let message = format!("revision {first} is not in the history, which begins at revision {}", oldest + 1);
        return Err(Failure::new(Code::Compacted, message));
    }
    let command = undo.revision.map(|revision| command_of(view, revision)).transpose()?;
    let after = command.unwrap_or(first) - 1;
    if after < oldest {
        return Err(Failure::new(Code::Compacted, "the history no longer has all changes of that command"));
    }
    let own = match view.revision_under(first_key).map_err(broken)? {
        Some(begun) => touched(view, &Undo::default(), Some(begun), begun - 1)?,
        None => Rows::new(),
    };
    let touched = touched(view, undo, command, after)?;
    let mut rows: Vec<_> = touched.into_iter().collect();
    rows.sort_by_key(|(_, row)| std::cmp::Reverse(row.last));
    let (mut writes, mut checks, mut operations, mut bytes) = (Vec::new(), Vec::new(), Vec::new(), 0);
    for ((name, row_id), row) in rows {
        let table = view.table(&name)?;
        let now = view.row(&table, &RowKey::new(&table, &row_id)?).map_err(broken)?;
        let is_same = now.map_or(!row.is_there, |now| row.is_there && now.revision == row.last);
        if !is_same && !own.contains_key(&(name.clone(), row_id.clone())) {
            if undo.on_conflict.as_deref() == Some("skip") {
                continue;
            }
            let message = format!("row \"{row_id}\" of table \"{name}\" has changed since; nothing was written");
            return Err(
                Failure::new(Code::ConditionFailed, message).hint("--on-conflict skip leaves such rows as they are")
            );
        }
        if row.before.is_none() && !row.is_there {
            continue;
        }
        let size = row.before.as_ref().map_or(0, |(row, _)| row.values.iter().map(size).sum());
        if operations.len() == MAX_OPERATIONS.min(Thresholds::current().batch_rows)
            || bytes + size > MAX_TRANSACTION_BYTES / 2
        {
            let (checks, operations) = (std::mem::take(&mut checks), std::mem::take(&mut operations));
            writes.push(Write::Transaction { checks, operations });
            bytes = 0;
        }
        bytes += size;
        checks.push(Check {
            table: name.clone(),
            row_id: row_id.clone(),
            exists: Some(row.is_there),
            revision: row.is_there.then_some(row.last),
            filters: Vec::new(),
        });
        operations.push(match row.before {
            None => Operation::Delete { table: name, row_id, if_exists: false },
            Some((row, then)) => {
                let cells = cells(&table, &then, row);
                Operation::Put { table: name, row_id, cells, mode: PutMode::Replace }
            }
        });
    }
    if !operations.is_empty() {
        writes.push(Write::Transaction { checks, operations });
    }
    Ok(writes)
}

/// The approximate size of a value in bytes.
fn size(value: &Value) -> usize {
    match value {
        Value::Text(text) | Value::Json(text) => 8 + text.len(),
        _ => 8,
    }
}

/// The earlier values, for the columns that exist now.
fn cells(now: &Table, then: &Table, row: Row) -> Vec<(String, Cell)> {
    let columns = then.columns.iter().zip(row.values);
    let kept = columns.filter_map(|(column, value)| {
        let own = now.columns.iter().find(|own| own.id == column.id && own.name != "id")?;
        Some((own.name.clone(), Cell::Exact(value)))
    });
    kept.collect()
}

/// The first revision of the command that wrote `revision`.
fn command_of(view: &View, revision: u64) -> Result<u64, Failure> {
    let found = view.changes(revision - 1, |_| false).map_err(broken)?.next().transpose().map_err(broken)?;
    match found.filter(|found| found.revision == revision) {
        Some(found) => Ok(found.command),
        None => Err(bad(format!("revision {revision} changed no rows, so there is nothing to revert"))),
    }
}

type Rows = BTreeMap<(String, String), Touched>;

/// The rows that the changes to revert have affected.
fn touched(view: &View, undo: &Undo, command: Option<u64>, after: u64) -> Result<Rows, Failure> {
    let table = undo.table.clone();
    let wanted = move |name: &str| table.as_ref().is_none_or(|table| table == name);
    let mut rows = Rows::new();
    for revision in view.changes(after, wanted).map_err(broken)? {
        let revision = revision.map_err(broken)?;
        if undo.to.is_some_and(|to| revision.revision > to) {
            break;
        }
        let is_own = command.is_none_or(|command| revision.command == command);
        if !is_own || undo.by.as_ref().is_some_and(|by| *by != revision.by) {
            continue;
        }
        for change in revision.changes {
            let Changed::Row(row) = change else {
                let message =
                    format!("revision {} changed a table itself, which cannot be reverted", revision.revision);
                return Err(bad(message).hint("a backup may have it: ddb restore --table"));
            };
            check_readable(view, &row.table.name).map_err(|_| {
                let message = format!("revision {} changed a table that this login may not read", revision.revision);
                Failure::new(Code::Forbidden, message)
            })?;
            let row_id = match &row.id {
                Value::Int(id) => id.to_string(),
                Value::Text(id) => id.clone(),
                _ => continue,
            };
            let (before, is_there, last) = (row.before, row.after.is_some(), revision.revision);
            let touched = rows.entry((row.table.name.clone(), row_id));
            let touched =
                touched.or_insert_with(|| Touched { before: before.map(|row_| (row_, row.table)), is_there, last });
            (touched.is_there, touched.last) = (is_there, last);
        }
    }
    Ok(rows)
}
