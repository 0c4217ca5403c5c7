//! Computes the rows of common tables once, and rewrites the WITH of their statement to read those.

use std::collections::HashSet;

use rusqlite::types::Value;
use sqlite3_parser::dialect::TokenType::{TK_AS, TK_NOT, TK_RECURSIVE};

use super::new_values::Layout;
use crate::errors::{SqlError, bad};
use crate::query::{CELL, Query, ROW_COUNT, Run};
use crate::text::{Tokens, quoted};
use crate::transaction::Executor;
use crate::values::Marking;

/// The name of computed rows in a plan.
pub(super) const COMPUTED: &str = "_ddb_computed";
impl Executor<'_> {
    /// The WITH with the current rows of these tables, except for those that are `NOT MATERIALIZED`.
    pub(super) fn with_rows(&self, with: &str, names: &[String], is_written: bool) -> Result<String, SqlError> {
        let names: HashSet<&str> = names.iter().map(String::as_str).collect();
        let tokens = Tokens::new(with, &self.env.budget)?;
        let start = if tokens.kind(1) == TK_RECURSIVE { 2 } else { 1 };
        let mut memory = self.env.budget.empty();
        let mut result = with.to_string();
        for item in tokens.items(start..tokens.len()).filter(|item| names.contains(&*tokens.name(item.start))) {
            let Some(keyword) = tokens.top_level(item.clone()).find(|at| tokens.kind(*at) == TK_AS) else { continue };
            let Some(open) = tokens.enclosing(item.end - 1) else { continue };
            if tokens.kind(keyword + 1) == TK_NOT {
                continue;
            }
            let name = quoted(&tokens.name(item.start));
            let Some(rows) = self.current_rows(&result, &name, is_written)? else { continue };
            memory.grow(2 * rows.len())?;
            let head = tokens.span(item.start..keyword);
            let body = tokens.span(open..item.end);
            let definition = format!("{name} AS NOT MATERIALIZED (WITH {head} AS NOT MATERIALIZED {body}, {rows})");
            // Only the text before it has changed.
            let position = result.len() - (with.len() - tokens.bytes(item.start).start);
            result.replace_range(position..position + tokens.span(item).len(), &definition);
        }
        Ok(result)
    }

    /// The result of `typed_rows` for a common table; `None` if it is correlated, and so not valid alone.
    fn current_rows(&self, with: &str, name: &str, is_written: bool) -> Result<Option<String>, SqlError> {
        let query = self.prepare(&self.session, &format!("{with} SELECT * FROM {name}"));
        let Some(mut query) = self.unless_refused(query)? else { return Ok(None) };
        let probe = &self.env.report.probe;
        probe.next_query();
        let mut runs = vec![self.run_common_table(&mut query)?];
        if is_written {
            self.check_comparisons(&mut query, Layout::Plain, &[])?;
        }
        if is_written && probe.has_lost_a_type() {
            for marking in [Marking::Equivalent, Marking::Word] {
                probe.run_again(marking);
                // If the marks make the query fail, they tell nothing.
                let run = self.unless_refused(self.run_common_table(&mut query))?;
                runs.push(run.unwrap_or_else(|| Run { rows: Vec::new(), memory: self.env.budget.empty() }));
            }
            probe.next_query();
        }
        let width = query.columns.len();
        Ok(Some(typed_rows(name, width, &untyped_rows(self.env.computed.add(runs), width))))
    }

    fn run_common_table(&self, query: &mut Query<'_>) -> Result<Run, SqlError> {
        let mut run = Run { rows: Vec::new(), memory: self.env.budget.empty() };
        self.bind(query, &[])?;
        query.for_each(|row, columns| {
            run.memory.grow(2 * size_of::<Vec<Value>>() + columns.len() * size_of::<Value>())?;
            let mut values = Vec::with_capacity(columns.len());
            for at in 0..columns.len() {
                let value = row.get_ref(at).map_err(|error| self.session.map_error(&error))?;
                run.memory.grow(value.as_bytes().map_or(0, <[u8]>::len))?;
                values.push(Value::try_from(value).map_err(|_| bad("a text is not valid UTF-8"))?);
            }
            run.rows.push(values);
            Ok(())
        })?;
        Ok(run)
    }
}

/// The query for the computed table with this number.
fn untyped_rows(table: usize, width: usize) -> String {
    let cells: Vec<String> = (0..width).map(|column| format!("{CELL}({table}, _ddb_number, {column})")).collect();
    format!(
        "WITH RECURSIVE _ddb_numbers(_ddb_number) AS \
         (SELECT 0 UNION ALL SELECT _ddb_number + 1 FROM _ddb_numbers LIMIT {ROW_COUNT}({table})) \
         SELECT {} FROM _ddb_numbers",
        cells.join(", ")
    )
}

/// The rest of a WITH, and its SELECT, which gives these rows the columns of the common table `name`.
///
/// A compound takes its names and collations from its first SELECT. As a value, it has the affinity and type of its last.
fn typed_rows(name: &str, width: usize, rows: &str) -> String {
    let columns: Vec<String> = (0..width).map(|at| format!("_ddb_{at}")).collect();
    let typed = |column: &String| format!("(SELECT {column} UNION ALL SELECT {column} FROM _ddb_types)");
    let values = columns.iter().map(typed).collect::<Vec<_>>().join(", ");
    let columns = columns.join(", ");
    format!(
        "_ddb_types({columns}) AS NOT MATERIALIZED (SELECT * FROM {name} WHERE 0), _ddb_rows({columns}) AS ({rows}), \
         {COMPUTED} AS MATERIALIZED (SELECT * FROM {name} WHERE 0 UNION ALL SELECT {values} FROM _ddb_rows) \
         SELECT * FROM {COMPUTED}"
    )
}

#[cfg(test)]
mod tests {
    use crate::transaction::Tables;
    use ddb_model::Value;

    #[test]
    fn computed_rows_keep_their_booleans() {
        let tables =
            Tables::with("CREATE TABLE t (id INTEGER PRIMARY KEY, v JSON); INSERT INTO t VALUES (1, 'true'), (2, '1')");
        let swap = "WITH o AS MATERIALIZED (SELECT id, v FROM t) INSERT INTO t (id) SELECT id FROM o WHERE 1
                    ON CONFLICT DO UPDATE SET v = (SELECT v FROM o WHERE o.id <> t.id)";
        tables.write(swap).unwrap();
        let view = tables.store.view();
        let stored: Vec<Value> =
            view.scan(&view.table("t").unwrap(), None).map(|row| row.unwrap().1.values.remove(1)).collect();
        assert_eq!(stored, [Value::Int(1), Value::Bool(true)]);
    }
}
