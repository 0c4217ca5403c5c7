//! Runs a query outside a transaction, inside one, after uncommitted writes, or on SQLite.

use std::sync::Arc;

use rusqlite::Connection;

use crate::query::{LONG, NOW_MS};
use crate::transaction::tests::Tables;
use crate::values::value;
use crate::{InteractiveTransaction, QueryCancellation, Sink, SqlError, Statements};
use ddb_model::{SqlColumn, SqlContext, SqlParams, SqlQuery, Value};
use ddb_store::View;

pub(super) type Rows = Vec<Vec<Value>>;

/// The rows of a statement, or the message of its error.
pub(super) type Outcome = Result<Rows, String>;

/// Where a query runs.
#[derive(Clone, Copy, Debug)]
pub(super) enum Mode {
    Autocommit,
    Transaction,
    AfterOwnWrites,
}

pub(super) const MODES: [Mode; 3] = [Mode::Autocommit, Mode::Transaction, Mode::AfterOwnWrites];

/// Tables that have the same rows in each mode.
pub(super) struct Database {
    tables: Tables,
    writer: InteractiveTransaction,
    context: SqlContext,
}

impl Database {
    /// Runs `setup`, and then `writes` both in a transaction that stays open and in one that commits.
    pub(super) fn new(setup: &str, writes: &str, is_driver: bool) -> Database {
        let tables = Tables::with(setup);
        // Reads then merge stored rows with recent ones.
        tables.store.checkpoint().unwrap();
        let mut writer = InteractiveTransaction::begin(tables.store.view()).unwrap();
        run_in_transaction(&mut writer, &without_parameters(writes), SqlContext::default()).unwrap();
        tables.write(writes).unwrap();
        Database {
            tables,
            writer,
            context: SqlContext { is_driver, table_kind: ddb_model::TableKind::Ddb, ..SqlContext::default() },
        }
    }

    pub(super) fn run(&mut self, mode: Mode, query: &SqlQuery) -> Outcome {
        let view = self.tables.store.view();
        let result = match mode {
            Mode::Autocommit => run_on_view(&view, query, self.context.is_driver),
            Mode::Transaction => {
                run_in_transaction(&mut InteractiveTransaction::begin(view).unwrap(), query, self.context)
            }
            Mode::AfterOwnWrites => run_in_transaction(&mut self.writer, query, self.context),
        };
        result.map_err(|error| error.to_string())
    }
}

struct Collector {
    rows: Rows,
    is_driver: bool,
}

impl Sink for Collector {
    fn is_verbatim(&self) -> bool {
        self.is_driver
    }

    fn drops_warnings(&self) -> bool {
        self.is_driver
    }

    fn driver_context(&self) -> Option<SqlContext> {
        self.is_driver.then(super::exact::driver_context)
    }

    fn columns(&mut self, _: &[SqlColumn]) -> bool {
        true
    }

    fn row(&mut self, row: &[Value]) -> bool {
        self.rows.push(row.to_vec());
        true
    }
}

pub(super) fn without_parameters(text: &str) -> SqlQuery {
    SqlQuery { text: text.into(), params: SqlParams::Listed(Vec::new()) }
}

pub(super) fn run_on_view(view: &View, query: &SqlQuery, is_driver: bool) -> Result<Rows, SqlError> {
    let mut collector = Collector { rows: Vec::new(), is_driver };
    crate::run(view, query, &Arc::new(QueryCancellation::new(LONG)), NOW_MS, &mut collector)?;
    Ok(collector.rows)
}

pub(super) fn run_in_transaction(
    transaction: &mut InteractiveTransaction,
    query: &SqlQuery,
    context: SqlContext,
) -> Result<Rows, SqlError> {
    let mut statements = Statements::parse(query)?;
    statements.context = context;
    let cancellation = Arc::new(QueryCancellation::new(LONG));
    let result = transaction.execute(&statements.into(), (NOW_MS, || rand::random::<u64>().to_string()), &cancellation);
    if result.is_ok() {
        transaction.keep_statement();
    } else {
        transaction.undo_statement().unwrap();
    }
    result.map(|(done, _)| done.results.into_iter().next().unwrap_or_default().rows)
}

pub(super) fn sqlite_rows(sqlite: &Connection, text: &str) -> Outcome {
    let run = || -> rusqlite::Result<Rows> {
        let mut statement = sqlite.prepare(text)?;
        let width = statement.column_count();
        statement.query_map([], |row| (0..width).map(|at| row.get_ref(at).map(value::verbatim)).collect())?.collect()
    };
    run().map_err(|error| crate::errors::said(&error).0.to_string())
}

/// Shows both outcomes from the first row in which they differ; `None` if they are equal.
pub(super) fn difference(actual: &Outcome, expected: &Outcome) -> Option<String> {
    if actual == expected {
        return None;
    }
    let pairs = actual.iter().flatten().zip(expected.iter().flatten());
    let first = pairs.take_while(|(left, right)| left == right).count();
    let excerpt = |outcome: &Outcome| match outcome {
        Ok(rows) => format!("{} rows; after {first}: {:.200}", rows.len(), format!("{:?}", &rows[first..])),
        Err(message) => message.clone(),
    };
    Some(format!("  actual:   {}\n  expected: {}", excerpt(actual), excerpt(expected)))
}
