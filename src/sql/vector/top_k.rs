//! The table function `vector_top_k(index, vector, k)`. Its traits are unsafe to implement for the same reason as those of
//! tables.
//!
//! Programs join it to its table without `ORDER BY`, and expect the nearest row first. That holds if it is the outer loop
//! of the join, so it tells the planner that it returns one row at no cost. `vtab/search_order` does the rest.

use std::borrow::Cow;
use std::ffi::{CStr, c_int};
use std::sync::Arc;

use rusqlite::types::{Null, ValueRef};
use rusqlite::vtab::{
    Context, Filters, IndexConstraintOp, IndexInfo, Module, VTab, VTabConnection, VTabCursor, sqlite3_vtab,
    sqlite3_vtab_cursor,
};
use rusqlite::{Connection, Error, Result};

use super::calls::{ARGUMENTS, TOP_K};
use super::functions::blob_of;
use super::nearest::{Neighbor, Search};
use crate::errors::{SqlError, bad};
use crate::limits::Reservation;
use crate::query::{Request, Shared};
use crate::vtab::catch_panic;
use ddb_model::Failure;

/// The names of the arguments are ddb's own, so that they hide no column of a joined table.
const DECLARATION: &CStr = c"CREATE TABLE x(id int, _ddb_index hidden, _ddb_vector hidden, _ddb_k hidden)";

/// Registers the function. Without `shared`, statements that call it can be prepared, but not run.
pub(crate) fn add(connection: &Connection, shared: Option<Arc<Shared>>) -> Result<()> {
    const MODULE: &Module<'_, TopK> = &Module::eponymous_only_module();
    connection.create_module(TOP_K, MODULE, shared)
}

#[repr(C)]
struct TopK {
    base: sqlite3_vtab,
    shared: Option<Arc<Shared>>,
}

#[repr(C)]
struct TopKCursor {
    base: sqlite3_vtab_cursor,
    request: Request,
    /// The search that has found `rows`. An inner loop may ask for it again and again.
    search: Option<Search>,
    rows: Vec<Neighbor>,
    position: usize,
    memory: Reservation,
}

/// Takes the arguments; false if one of them needs a table that comes later in this order of a join.
fn plan(info: &mut IndexInfo) -> bool {
    for argument in 1..=ARGUMENTS as c_int {
        let given = info.constraints().position(|constraint| {
            constraint.column() == argument
                && constraint.operator() == IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_EQ
                && constraint.is_usable()
        });
        let Some(at) = given else { return false };
        let mut usage = info.constraint_usage(at);
        usage.set_argv_index(argument);
        usage.set_omit(true);
    }
    info.set_estimated_rows(1);
    info.set_estimated_cost(0.0);
    true
}

fn parse_arguments(arguments: &Filters<'_>) -> Result<Search, Failure> {
    let mut arguments = arguments.iter();
    let mut next = || arguments.next().unwrap_or(ValueRef::Null);
    let index = next().as_str().map_err(|_| bad("vector index(search): first parameter (index) must be a string"))?;
    let vector = blob_of(next()).map_err(|error| bad(&error.to_string()))?;
    let k =
        parse_k(next()).map_err(|rule| bad(&format!("vector index(search): third parameter (k) must be {rule}")))?;
    Ok(Search { index: index.into(), vector: vector.into_owned(), k })
}

/// The error is the end of libSQL's message.
fn parse_k(value: ValueRef<'_>) -> Result<usize, &'static str> {
    let whole = match value {
        ValueRef::Integer(number) => number,
        // JavaScript sends every number as a float.
        ValueRef::Real(number) if number.fract() == 0.0 => number as i64,
        ValueRef::Real(_) => return Err("an integer, but float value were provided"),
        _ => return Err("an integer, but unexpected type of value were provided"),
    };
    usize::try_from(whole).map_err(|_| "a non-negative integer, but negative value were provided")
}

#[expect(unsafe_code, reason = "SQLite accesses the struct through a pointer to its first field")]
unsafe impl VTab<'_> for TopK {
    type Aux = Arc<Shared>;
    type Cursor = TopKCursor;

    fn connect(
        _: &mut VTabConnection,
        shared: Option<&Arc<Shared>>,
        _: &[u8],
        _: &[u8],
        _: &[u8],
        _: &[&[u8]],
    ) -> Result<(Cow<'static, CStr>, TopK)> {
        Ok((DECLARATION.into(), TopK { base: sqlite3_vtab::default(), shared: shared.cloned() }))
    }

    fn best_index(&self, info: &mut IndexInfo) -> Result<bool> {
        catch_panic(|| Ok(plan(info)))
    }

    fn open(&mut self) -> Result<TopKCursor> {
        let request = catch_panic(|| self.shared.as_ref().ok_or(Error::InvalidQuery)?.request())?;
        let memory = request.env.budget.empty();
        let base = sqlite3_vtab_cursor::default();
        Ok(TopKCursor { base, request, search: None, rows: Vec::new(), position: 0, memory })
    }
}

impl TopKCursor {
    fn search(&mut self, arguments: &Filters<'_>) -> Result<(), SqlError> {
        let search = parse_arguments(arguments)?;
        if self.search.as_ref() != Some(&search) {
            self.search = None;
            self.rows = Vec::new();
            self.rows = search.run(&self.request, &mut self.memory)?;
            self.search = Some(search);
        }
        self.position = 0;
        Ok(())
    }
}

#[expect(unsafe_code, reason = "SQLite accesses the struct through a pointer to its first field")]
unsafe impl VTabCursor for TopKCursor {
    fn filter(&mut self, _: c_int, _: Option<&str>, arguments: &Filters<'_>) -> Result<()> {
        catch_panic(|| self.search(arguments).map_err(|error| self.request.env.report.keep_error(error)))
    }

    fn next(&mut self) -> Result<()> {
        self.position += 1;
        Ok(())
    }

    fn eof(&self) -> bool {
        self.position >= self.rows.len()
    }

    fn column(&self, context: &mut Context, at: c_int) -> Result<()> {
        if at == 0 { context.set_result(self.rowid()?) } else { context.set_result(Null) }
    }

    fn rowid(&self) -> Result<i64> {
        Ok(self.rows.get(self.position).map_or(0, |row| row.rowid))
    }
}
