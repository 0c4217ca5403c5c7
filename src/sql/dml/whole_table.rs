//! Finds the rows of a plain `DELETE FROM t`, with which test suites empty each of their tables.
//!
//! It has no expression for SQLite to judge or to run. Preparing a query for a new text would cost more than all the rest.

use std::sync::Arc;

use crate::errors::SqlError;
use crate::parse::Delete;
use crate::plan::{ReadPlan, RowsToRead};
use crate::transaction::Executor;
use ddb_model::{KeyRange, RowIdPlan, Table, Value, Walk};

/// Limits are checked after this many rows.
const ROWS_PER_CHECK: usize = 256;

/// The memory for a row that waits to be deleted, besides its id.
const ROW_BYTES: usize = size_of::<(String, Vec<Value>)>();

impl Executor<'_> {
    /// The ids of the rows of a DELETE, in the order of their keys; `None` if it needs a query.
    pub(super) fn all_rows(&mut self, table: &Arc<Table>, own: &Delete) -> Result<Option<Vec<String>>, SqlError> {
        let Delete { dml, selection } = own;
        let view = self.draft.view();
        let has_clause = dml.returning.is_some()
            || [&dml.with, &dml.index_hint, &selection.text].iter().any(|text| !text.trim().is_empty());
        if has_clause || table.view().is_some() || table.full_text().is_some() || !view.may_see(&table.name) {
            return Ok(None);
        }
        if let Some(reads) = &self.env.reads {
            let all = RowsToRead::Rows(RowIdPlan::Scan);
            reads.begin(table, &all);
            reads.note(table, (all, Walk::Forward), std::iter::empty(), None);
        }
        let mut rows = view.cursor(table);
        rows.scan(&KeyRange::default())?;
        let mut ids = Vec::new();
        while rows.advance()? {
            let id = rows.key().text(table);
            self.answers.grow(2 * ROW_BYTES + id.len())?;
            ids.push(id);
            self.steps.check_count(ids.len())?;
            if ids.len().is_multiple_of(ROWS_PER_CHECK) {
                self.session.check_cancelled()?;
            }
        }
        self.cancellation.scans.note(table, &Arc::new(ReadPlan::default()), ids.len() as u64);
        Ok(Some(ids))
    }
}

#[cfg(test)]
mod tests {
    use crate::transaction::Tables;

    const SCHEMA: &str = "CREATE TABLE numbered (id INTEGER PRIMARY KEY, up INT REFERENCES numbered ON DELETE CASCADE);
        CREATE TABLE named (id TEXT PRIMARY KEY); CREATE TABLE keyless (a); CREATE TABLE log (a);
        CREATE TABLE pair (a TEXT, b INT, PRIMARY KEY (a, b DESC)) WITHOUT ROWID;
        CREATE TRIGGER logged AFTER DELETE ON pair BEGIN INSERT INTO log VALUES (OLD.a || OLD.b); END;
        INSERT INTO numbered VALUES (-1, NULL), (2, -1), (10, NULL); INSERT INTO named VALUES ('b'), ('007'), ('7');
        INSERT INTO keyless VALUES (1), (1); INSERT INTO pair VALUES ('b', 1), ('a', 1), ('a', 2)";

    #[test]
    fn it_deletes_what_a_query_would_find() {
        for kind in ["OFF", "EXACT"] {
            for table in ["numbered", "named", "keyless", "pair"] {
                let [plain, queried] = ["", " WHERE true"].map(|condition| {
                    let tables = Tables::with(&format!("-- ddb dump \nPRAGMA sqlite_types = {kind}; {SCHEMA}"));
                    let changed = tables.write(&format!("DELETE FROM {table}{condition}")).unwrap()[0].changed;
                    (changed, tables.line(&format!("SELECT count(*) FROM {table}")), tables.line("SELECT a FROM log"))
                });
                assert_eq!(plain, queried, "{kind}: {table}");
                assert_eq!(plain.1, "0");
            }
        }
    }

    #[test]
    fn a_new_row_is_a_conflict() {
        let tables = Tables::with(SCHEMA);
        let late = tables.run("DELETE FROM named").unwrap();
        tables.write("INSERT INTO named VALUES ('z')").unwrap();
        assert!(tables.apply(late.script.into_checked_write(late.filters, late.reads, late.guards), None).is_err());
    }
}
