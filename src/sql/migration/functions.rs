//! The SQL functions that a script has after `PRAGMA undo_migration`.

use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use rusqlite::Connection;
use rusqlite::functions::{Context, FunctionFlags};
use rusqlite::types::{Value as SqliteValue, ValueRef};

use super::migration::Migration;
use super::preconditions::refusal;
use crate::catalog::Kind;
use crate::errors::{SqlError, bad};
use crate::query::{PastTables, Request, Shared};
use crate::values::value;
use ddb_model::{Code, ColumnType, ExactType, Failure, ScriptStep, Value, excerpt, sql_literal};
use ddb_store::{Replacement, RowTrace};

/// Why a row prevents an undo.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    Overwritten,
    Deleted,
    Reused,
    Replaced,
    NewTable,
    DeletedFromNew,
    NewColumn,
    Unmatched,
    Converted,
    Null,
    Rekeyed,
}

const CAUSES: [(Cause, &str); 11] = [
    (Cause::Overwritten, "overwritten"),
    (Cause::Deleted, "deleted"),
    (Cause::Reused, "reused key"),
    (Cause::Replaced, "replaced"),
    (Cause::NewTable, "new table"),
    (Cause::DeletedFromNew, "deleted from new table"),
    (Cause::NewColumn, "new column"),
    (Cause::Unmatched, "no key"),
    (Cause::Converted, "converted"),
    (Cause::Null, "null"),
    (Cause::Rekeyed, "other key"),
];

pub(crate) const CORRECT_OR_EDIT: &str = "correct the row, or edit the script that --sql prints";

impl Cause {
    pub(crate) fn name(self) -> &'static str {
        CAUSES[self as usize].1
    }

    /// For `Replaced`, `column` is what `ddb_replacement` returns.
    fn refusal(self, table: &str, column: &str, row: &str) -> Failure {
        const SKIP: &str = "--on-conflict skip keeps the later change, and reverts the rest";
        const DISCARD: &str =
            "--discard-new gives up such data; to keep it elsewhere, edit the script that --sql prints";
        let row = format!("row {row} of table \"{table}\"");
        let (why, hint) = match self {
            Cause::Overwritten => (format!("column \"{column}\" in {row} has changed again since the migration"), SKIP),
            Cause::Deleted => (format!("{row}, which the migration inserted, has been deleted since"), SKIP),
            Cause::Reused => (format!("the migration deleted {row}, and a later row has its key"), SKIP),
            Cause::NewTable => (format!("{row} was written since the migration created that table"), DISCARD),
            Cause::DeletedFromNew => (format!("{row} was deleted since the migration created that table"), DISCARD),
            Cause::Replaced => (
                format!("{row} is gone, and {column}, which may be the same row"),
                "--on-conflict skip takes it as a new row, which gets none of the earlier values",
            ),
            Cause::NewColumn => (format!("the new column \"{column}\" has a later value in {row}"), DISCARD),
            Cause::Unmatched => (
                format!("{row} has changed since the migration, and no primary key tells which row it was before"),
                "edit the script that --sql prints",
            ),
            Cause::Converted => {
                (format!("the old type of column \"{column}\" would change its later value in {row}"), CORRECT_OR_EDIT)
            }
            Cause::Null => (format!("{row} has no value for column \"{column}\", which was NOT NULL"), CORRECT_OR_EDIT),
            Cause::Rekeyed => (
                format!("the migration may have given {row} another key, and a later write has used one of the two"),
                "undo that write first, or edit the script that --sql prints",
            ),
        };
        refusal(Code::ConditionFailed, &why, hint)
    }
}

const AFFINITIES: [(ExactType, &str); 5] = [
    (ExactType::Integer, "INTEGER"),
    (ExactType::Real, "REAL"),
    (ExactType::Text, "TEXT"),
    (ExactType::Numeric, "NUMERIC"),
    (ExactType::Blob, "BLOB"),
];

/// The affinity of a column, as `ddb_stored` takes it.
pub(crate) fn affinity_name(kind: ColumnType) -> &'static str {
    match kind {
        // A column that is the rowid.
        ColumnType::Int => "INTEGER",
        ColumnType::Exact(ExactType::Boolean) => "NUMERIC",
        kind => AFFINITIES.iter().find(|(own, _)| ColumnType::Exact(*own) == kind).map_or("BLOB", |(_, name)| name),
    }
}

/// What a function has asked for. It cannot write, so this happens when its statement ends.
pub(crate) enum DeferredWrite {
    /// The number of the key begins at 1.
    TurnOffKey {
        table: String,
        number: usize,
    },
    Step(ScriptStep),
}

/// Those of the running statement.
#[derive(Default)]
pub(crate) struct DeferredWrites(Mutex<Vec<DeferredWrite>>);

impl DeferredWrites {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Vec<DeferredWrite>> {
        self.0.lock()
    }
}

fn is_same(one: ValueRef<'_>, other: ValueRef<'_>) -> bool {
    match (one, other) {
        (ValueRef::Real(one), ValueRef::Real(other)) => one.to_bits() == other.to_bits(),
        _ => one == other,
    }
}

fn text<'c>(call: &'c Context<'_>, at: usize) -> &'c str {
    if at < call.len() { call.get_raw(at).as_str().unwrap_or_default() } else { "" }
}

fn integer(call: &Context<'_>, at: usize) -> u64 {
    call.get_raw(at).as_i64().ok().and_then(|number| number.try_into().ok()).unwrap_or(0)
}

fn past_of(request: &Request) -> Result<&PastTables, Failure> {
    request.env.past.as_deref().ok_or_else(|| bad("only ddb sql can run the script of an undo"))
}

/// `ddb_stored(value, affinity)`: the value as a column with that affinity stores it.
fn stored(_: &Request, call: &Context<'_>) -> Result<SqliteValue, SqlError> {
    let affinity = AFFINITIES.iter().find(|(_, name)| *name == text(call, 1));
    let (kind, _) = affinity.ok_or_else(|| bad("an affinity is INTEGER, REAL, TEXT, NUMERIC or BLOB"))?;
    let converted = kind.store(value::verbatim(call.get_raw(0))).unwrap_or(Value::Null);
    Ok(SqliteValue::try_from(value::bound((&converted).into())).unwrap_or(SqliteValue::Null))
}

/// `ddb_refuse(cause, table, column, key…)`: fails.
fn refuse(_: &Request, call: &Context<'_>) -> Result<SqliteValue, SqlError> {
    let cause = CAUSES.iter().find(|(_, name)| *name == text(call, 0));
    let (cause, _) = cause.ok_or_else(|| bad("ddb_refuse() does not know this cause"))?;
    let part = |at: usize| match value::verbatim(call.get_raw(at)) {
        Value::Text(text) => excerpt(&text, 100),
        other => excerpt(&sql_literal(&other), 100),
    };
    let key: Vec<String> = (3..call.len()).map(part).collect();
    let column = if *cause == Cause::Replaced { text(call, 2).into() } else { excerpt(text(call, 2), 255) };
    Err(cause.refusal(text(call, 1), &column, &format!("\"{}\"", key.join(","))).into())
}

/// `ddb_check_migration(first, last, fingerprint)`: 1 if the schemas and the sender's rights allow the undo; otherwise it fails.
/// The history then notes what the script reverts, and its rows are traced.
fn check_migration(request: &Request, call: &Context<'_>) -> Result<SqliteValue, SqlError> {
    let view = &past_of(request)?.snapshot;
    request.env.reads.iter().for_each(|reads| reads.note_catalog(Kind::Master));
    match Migration::read(view, integer(call, 0), integer(call, 1))? {
        Some(migration) if migration.fingerprint(view) == text(call, 2) => {
            migration.check(view)?;
            let traces = migration.trace_rows(view, &request.env.budget)?;
            *past_of(request)?.traces.lock() = traces;
            let note = ScriptStep::NoteUndo { start: migration.start, end: migration.end };
            request.env.report.deferred_writes.lock().push(DeferredWrite::Step(note));
            Ok(1.into())
        }
        _ => {
            let why = "the history does not have the migration that this script reverts";
            let hint = "the script only runs on its own cluster and database, and while the history has the migration";
            Err(refusal(Code::Compacted, why, hint).into())
        }
    }
}

/// Asks the trace that begins in the state of the first argument about the rowid in the second. Null gives null.
fn ask_trace<T: Into<SqliteValue>>(
    request: &Request,
    call: &Context<'_>,
    ask: impl Fn(&RowTrace, i64) -> Option<T>,
) -> Result<SqliteValue, SqlError> {
    let (traces, state) = (past_of(request)?.traces.lock(), text(call, 0));
    let untraced = || bad(&format!("no ddb_check_migration() has traced the rows of \"{}\"", excerpt(state, 255)));
    let trace = traces.get(state).ok_or_else(untraced)?;
    Ok(call.get_raw(1).as_i64().ok().and_then(|rowid| ask(trace, rowid)).into())
}

/// `ddb_earlier(state, rowid)`: the rowid in that state of a row of the next one.
fn earlier(request: &Request, call: &Context<'_>) -> Result<SqliteValue, SqlError> {
    ask_trace(request, call, RowTrace::earlier)
}

/// `ddb_later(state, rowid)`: the rowid in the next state of a row of that one.
fn later(request: &Request, call: &Context<'_>) -> Result<SqliteValue, SqlError> {
    ask_trace(request, call, RowTrace::later)
}

/// `ddb_replacement(state, rowid)`: for a row that the next state lacks, the words for one that may be the same.
fn replacement(request: &Request, call: &Context<'_>) -> Result<SqliteValue, SqlError> {
    let describe =
        |own: &Replacement| format!("revision {} put row \"{}\" in its place", own.revision, excerpt(&own.row, 100));
    ask_trace(request, call, |trace, rowid| trace.replacement(rowid).map(describe))
}

/// `ddb_changed_keys(state)`: whether the migration's rebuild of that table may have given rows other keys.
fn changed_keys(request: &Request, call: &Context<'_>) -> Result<SqliteValue, SqlError> {
    let traces = past_of(request)?.traces.lock();
    Ok(traces.has_changed_keys(text(call, 0)).into())
}

/// `ddb_last_id(table…)`: the highest rowid that any of these tables of the past has used.
fn last_id(request: &Request, call: &Context<'_>) -> Result<SqliteValue, SqlError> {
    let mut highest = 0;
    for name in (0..call.len()).map(|at| text(call, at)) {
        let source = past_of(request)?.get(name, &request.env, &request.gate)?;
        let source = source.ok_or_else(|| bad(&format!("no such table: {name}")))?;
        let last_row = source.view.range_back(&source.stored, &Default::default()).next().transpose()?;
        let last_row = last_row.and_then(|(_, row)| if let Value::Int(id) = row.id { Some(id) } else { None });
        highest = highest.max(source.view.last_deleted_id(&source.stored)?).max(last_row.unwrap_or(0));
    }
    Ok(highest.into())
}

/// `ddb_no_enforce(table, number)`: turns off a foreign key when the statement ends.
fn no_enforce(request: &Request, call: &Context<'_>) -> Result<SqliteValue, SqlError> {
    let write = DeferredWrite::TurnOffKey { table: text(call, 0).into(), number: integer(call, 1) as usize };
    request.env.report.deferred_writes.lock().push(write);
    Ok(SqliteValue::Null)
}

type Function = fn(&Request, &Context<'_>) -> Result<SqliteValue, SqlError>;

/// Each with the number of its arguments, or -1 for any.
const FUNCTIONS: [(&str, i32, Function); 9] = [
    ("ddb_stored", 2, stored),
    ("ddb_refuse", -1, refuse),
    ("ddb_check_migration", 3, check_migration),
    ("ddb_earlier", 2, earlier),
    ("ddb_later", 2, later),
    ("ddb_replacement", 2, replacement),
    ("ddb_changed_keys", 1, changed_keys),
    ("ddb_last_id", -1, last_id),
    ("ddb_no_enforce", 2, no_enforce),
];

pub(crate) fn register(connection: &Connection, shared: &Arc<Shared>) -> rusqlite::Result<()> {
    let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DIRECTONLY;
    connection.create_scalar_function("ddb_same", 2, flags | FunctionFlags::SQLITE_DETERMINISTIC, |call| {
        Ok(is_same(call.get_raw(0), call.get_raw(1)))
    })?;
    for (name, arguments, function) in FUNCTIONS {
        let shared = shared.clone();
        connection.create_scalar_function(name, arguments, flags, move |call| {
            let request = shared.request()?;
            function(&request, call).map_err(|error| request.env.report.keep_error(error))
        })?;
    }
    Ok(())
}
