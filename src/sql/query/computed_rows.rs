//! Keeps the rows of common tables until their statement ends, and lets SQL read them through functions.

use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use rusqlite::functions::{Context, FunctionFlags};
use rusqlite::types::Value;
use rusqlite::{Connection, Error};

use super::connection::Shared;
use crate::limits::Reservation;

/// The SQL functions `ROW_COUNT(table)` and `CELL(table, row, column)`. Their arguments count from 0.
pub(crate) const ROW_COUNT: &str = "_ddb_row_count";

pub(crate) const CELL: &str = "_ddb_cell";

/// The result of one run of a common table.
pub(crate) struct Run {
    pub(crate) rows: Vec<Vec<Value>>,
    pub(crate) memory: Reservation,
}

/// The computed tables of the running statement. One with types that SQLite lacks has a run for each `Marking`.
#[derive(Clone, Default)]
pub(crate) struct ComputedRows(Arc<Mutex<Vec<Vec<Run>>>>);

impl ComputedRows {
    fn tables(&self) -> MutexGuard<'_, Vec<Vec<Run>>> {
        self.0.lock()
    }

    /// Keeps a table, and returns its number.
    pub(crate) fn add(&self, runs: Vec<Run>) -> usize {
        let mut tables = self.tables();
        tables.push(runs);
        tables.len() - 1
    }

    pub(crate) fn clear(&self) {
        self.tables().clear();
    }

    /// Registers `ROW_COUNT` and `CELL`.
    pub(crate) fn register(connection: &Connection, shared: &Arc<Shared>) -> rusqlite::Result<()> {
        let for_count = shared.clone();
        let for_cell = shared.clone();
        connection.create_scalar_function(ROW_COUNT, 1, FunctionFlags::SQLITE_UTF8, move |call| {
            read(&for_count, call, |run| i64::try_from(run.rows.len()).ok())
        })?;
        connection.create_scalar_function(CELL, 3, FunctionFlags::SQLITE_UTF8, move |call| {
            let row = call.get::<u32>(1)? as usize;
            let column = call.get::<u32>(2)? as usize;
            read(&for_cell, call, |run| run.rows.get(row)?.get(column).cloned())
        })
    }
}

/// Reads the table that the first argument names, under the current marking.
fn read<T>(shared: &Shared, call: &Context<'_>, get: impl FnOnce(&Run) -> Option<T>) -> rusqlite::Result<T> {
    let missing = || Error::UserFunctionError("no such computed row".into());
    let env = shared.request()?.env;
    let tables = env.computed.tables();
    let runs = tables.get(call.get::<u32>(0)? as usize).ok_or_else(missing)?;
    env.report.probe.choose(runs).and_then(get).ok_or_else(missing)
}
