//! Triggers, generated columns and tables made by queries. A trigger uses only its own table, so that the laws about one
//! table cover its effects; `audit` has triggers across tables.

use serde_json::json;

use super::Checked;
use super::generator::{Generator, Operation, sql};
use super::table::{TableState, list, text};

/// The names, events and bodies of the triggers; `@` is the table. No result depends on the order of rows.
const TRIGGERS: [(&str, &str, &str); 4] = [
    ("inserted", "AFTER INSERT ON @", "UPDATE @ SET n = n + 1 WHERE k = NEW.k"),
    ("regrouped", "AFTER UPDATE OF g ON @", "UPDATE @ SET n = n + 1 WHERE k = NEW.k"),
    ("counted", "AFTER UPDATE OF n ON @ WHEN NEW.n > OLD.n", "UPDATE @ SET s = OLD.n WHERE k = NEW.k"),
    ("protected", "BEFORE DELETE ON @ WHEN OLD.n = 3 AND OLD.until IS NULL", "SELECT RAISE(ABORT, 'protected')"),
];

pub(super) fn is_generated(column: &str) -> bool {
    column.starts_with('y')
}

impl TableState {
    /// The declarations of its triggers, the oldest first.
    pub(super) fn triggers(&self) -> Vec<String> {
        list(&self.schema["triggers"]).iter().map(|trigger| text(&trigger["sql"])).collect()
    }

    pub(super) fn check_generated(&self) -> Checked {
        for (id, cells) in &self.rows {
            let expected = json!(cells["n"].as_i64().zip(cells["g"].as_i64()).map(|(n, g)| 3 * n + g));
            if let Some((name, _)) = cells.iter().find(|(name, value)| is_generated(name) && **value != expected) {
                return Err(format!("L7: column {name} of row {id}, {}, is not {expected}", json!(cells)));
            }
        }
        Ok(())
    }
}

impl Generator<'_> {
    /// Replaces the table's triggers by some or none, between two writes.
    pub(super) fn change_triggers(&mut self) -> Operation {
        let (table, creates) = (&self.table.name, self.table.triggers().is_empty() || self.below(2) == 0);
        let mut statements = vec![self.by_id()];
        for (name, event, body) in TRIGGERS {
            statements.push(format!("DROP TRIGGER IF EXISTS {table}_{name}"));
            if creates && self.below(4) > 0 {
                statements.push(format!("CREATE TRIGGER @_{name} {event} BEGIN {body}; END").replace('@', table));
            }
        }
        statements.push(self.by_index());
        sql(statements.join("; "))
    }

    /// SQLite gets an ordinary column, as `check_generated` checks the values.
    pub(super) fn add_or_drop_generated_column(&mut self) -> Operation {
        let mut names = self.table.columns().iter().map(|column| text(&column["name"]));
        if let Some(name) = names.find(|name| is_generated(name)) {
            return self.alter(json!({"drop": name}), &format!("DROP COLUMN {name}"));
        }
        let (table, column, kind) = (&self.table.name, format!("y{}", self.serial), self.one_of(["STORED", "VIRTUAL"]));
        let add = format!("ALTER TABLE {table} ADD COLUMN {column} INT");
        let operation = sql(format!("{add} AS (3 * n + g) {kind}; CREATE INDEX by_{column} ON {table} ({column})"));
        Operation { sql: add, ..operation }
    }

    /// Changes the first or the last row of each group, which a key's `ON CONFLICT` picks from a temporary view.
    pub(super) fn update_by_declared_conflict(&mut self) -> Operation {
        let (table, resolution) = (&self.table.name, self.one_of(["IGNORE", "REPLACE"]));
        sql(format!(
            "CREATE TEMP VIEW lasting AS SELECT g, k FROM {table} WHERE until IS NULL;
            CREATE TABLE {table}_copy (g INT UNIQUE ON CONFLICT {resolution}, k INT);
            INSERT INTO {table}_copy SELECT g, k FROM lasting ORDER BY k;
            UPDATE {table} SET n = n + 1 WHERE k IN (SELECT k FROM {table}_copy); DROP TABLE {table}_copy"
        ))
    }

    /// The statements that change rows by way of a copy, which is not left behind.
    pub(super) fn update_from_copy(&mut self, is_temporary: bool) -> Vec<String> {
        let (table, kind) = (&self.table.name, if is_temporary { "TEMP TABLE" } else { "TABLE" });
        let mut statements = vec![
            format!("CREATE {kind} {table}_copy AS SELECT k, n + 1 AS next FROM {table} WHERE g <> {}", self.below(3)),
            format!("DELETE FROM {table}_copy WHERE next > 4"),
            format!("UPDATE {table} SET n = next FROM {table}_copy AS copy WHERE copy.k = {table}.k"),
        ];
        statements.extend((!is_temporary).then(|| format!("DROP TABLE {table}_copy")));
        statements
    }
}
