//! `last_insert_rowid()` and `changes()`, by which a statement learns about the ones before it.

use std::sync::Arc;

use parking_lot::Mutex;
use rusqlite::functions::FunctionFlags;
use rusqlite::{Connection, Error, Result};

use super::connection::Shared;
use ddb_model::{SqlContext, Value};

/// What the previous statements have written.
#[derive(Clone, Debug, Default)]
pub(crate) struct LastWrite(Arc<Mutex<(Option<i64>, Option<i64>)>>);

impl LastWrite {
    /// Continues where a driver's connection has left off.
    pub(crate) fn resume(&self, context: &SqlContext) {
        *self.0.lock() = (context.last_insert_rowid, Some(context.changes.into()));
    }

    pub(crate) fn rowid(&self) -> Option<i64> {
        self.0.lock().0
    }

    /// Records that a row was inserted. In SQLite, the id of a row is always an integer.
    pub(crate) fn inserted(&self, row_id: &Value) {
        let row_id = if let Value::Int(number) = row_id { Some(*number) } else { None };
        self.0.lock().0 = row_id;
    }

    /// Returns a function that forgets what is recorded until then.
    pub(crate) fn checkpoint(&self) -> impl FnOnce() + '_ {
        let saved = *self.0.lock();
        move || *self.0.lock() = saved
    }

    /// Records how many rows a statement has changed.
    pub(crate) fn changed(&self, rows: u64) {
        self.0.lock().1 = i64::try_from(rows).ok();
    }

    /// Replaces SQLite's functions, which know only its own tables.
    pub(crate) fn add(connection: &Connection, shared: &Arc<Shared>) -> Result<()> {
        let refused = |why: &str| Error::UserFunctionError(why.into());
        let get = |shared: &Shared| shared.request().map(|request| *request.env.last.0.lock());
        let (last, changed) = (shared.clone(), shared.clone());
        connection.create_scalar_function("last_insert_rowid", 0, FunctionFlags::SQLITE_UTF8, move |_| {
            get(&last)?.0.ok_or_else(|| refused(NO_ID))
        })?;
        connection.create_scalar_function("changes", 0, FunctionFlags::SQLITE_UTF8, move |_| {
            get(&changed)?.1.ok_or_else(|| refused(NO_CHANGES))
        })
    }
}

/// Their errors, which are followed by the place of the statement.
const NO_CHANGES: &str = "changes() knows of no statement before it in the same request; leave it out";
const NO_ID: &str = "last_insert_rowid() knows of no row with an integer id that the same request has inserted before; \
                     write INSERT … RETURNING id instead of it";

#[cfg(test)]
mod tests {
    use crate::transaction::{Tables, shown};

    #[test]
    fn a_query_cannot_ask_through_a_view() {
        let tables = Tables::with("CREATE VIEW latest AS SELECT last_insert_rowid() AS id");
        let failure = crate::query::ask(&tables.store.view(), "SELECT id FROM latest").err().unwrap();
        assert!(failure.message.contains("RETURNING id"), "{}", failure.message);
    }

    #[test]
    fn a_row_refers_to_the_one_inserted_before_it() {
        let tables = Tables::new();
        tables.write("CREATE TABLE orders (id INTEGER PRIMARY KEY, of TEXT UNIQUE)").unwrap();
        tables.write("CREATE TABLE items (id INTEGER PRIMARY KEY, order_id INT, sku TEXT)").unwrap();
        tables.write("CREATE TABLE notes (id TEXT PRIMARY KEY)").unwrap();
        tables.write("INSERT INTO orders VALUES (7, 'Sara')").unwrap();
        let results = tables.write(
            "INSERT INTO orders (of) VALUES ('Ahmed');
             INSERT INTO items (order_id, sku) VALUES (last_insert_rowid(), 'a'), (last_insert_rowid(), 'b');
             SELECT changes(), last_insert_rowid();
             INSERT OR IGNORE INTO orders (of) VALUES ('Sara');
             SELECT changes(), last_insert_rowid();
             INSERT INTO orders (id, of) VALUES (20, 'Omar') ON CONFLICT DO NOTHING;
             UPDATE items SET sku = 'c' WHERE order_id = last_insert_rowid() - 12;
             SELECT changes()",
        );
        let results = results.unwrap();
        assert_eq!([2, 4, 7].map(|at: usize| shown(&results[at].rows)), ["2,2", "0,2", "2"]);
        assert_eq!(tables.line("SELECT order_id, sku FROM items"), "8,c 8,c");
        for text in [
            "INSERT INTO items (order_id) VALUES (last_insert_rowid())",
            "INSERT INTO notes VALUES ('7'); INSERT INTO items (order_id) SELECT last_insert_rowid()",
        ] {
            let failure = tables.write(text).unwrap_err();
            assert!(failure.message.contains("RETURNING id"), "{}", failure.message);
        }
        assert!(tables.write("SELECT changes()").unwrap_err().message.contains("in the same request"));
    }
}
