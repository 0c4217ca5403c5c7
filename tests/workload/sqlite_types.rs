//! Tables and columns as drivers declare them. Computed defaults have fixed results, so that SQLite gets the same.

use serde_json::json;

use super::generator::{Generator, Operation, sql};
use super::transport::Request;

/// Creates a table with `sqlite_types`, an ordinary `id`, an indexed variant and a computed default.
pub(super) fn sqlite_table(name: &str) -> Operation {
    let columns = "k INT PRIMARY KEY, id INT, g INT, n INT NOT NULL DEFAULT 0, s TEXT DEFAULT (lower('A')), x0 NUMERIC";
    let mut operation = sql(format!(
        "PRAGMA sqlite_types = ON; CREATE TABLE {name} ({columns}); \
         CREATE INDEX by_g_{name} ON {name} (g); CREATE INDEX by_x0_{name} ON {name} (x0)"
    ));
    // In SQL this column would be a variant, by which no row expires.
    let changes = json!({"changes": [{"add": "until:timestamp"}]});
    operation.requests.push(Request::new("PATCH", format!("/v1/tables/{name}")).json(changes));
    operation
}

impl Generator<'_> {
    pub(super) fn add_variant_column(&self) -> Operation {
        let name = format!("x{}", self.serial);
        self.alter(json!({"add": format!("{name}:variant")}), &format!("ADD COLUMN {name} NUMERIC"))
    }

    pub(super) fn change_computed_default(&mut self) -> Operation {
        let change = self.one_of(["SET DEFAULT (lower('A'))", "SET DEFAULT (abs(-2))", "DROP DEFAULT"]);
        Operation { sql: String::new(), ..sql(format!("ALTER TABLE {} ALTER COLUMN s {change}", self.table.name)) }
    }
}
