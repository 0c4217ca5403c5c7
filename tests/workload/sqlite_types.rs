//! Tables and columns as drivers declare them. Computed defaults have fixed results, so that SQLite gets the same.

use serde_json::json;

use super::generator::{Generator, Operation, sql};
use super::table::text;
use super::transport::Request;

/// Creates a table of release 0.4's kind, as only a dump can. It has an ordinary `id`, an indexed variant and a computed default.
pub(super) fn sqlite_table(name: &str) -> Operation {
    let columns = "k INT PRIMARY KEY, id INT, g INT, n INT NOT NULL DEFAULT 0, s TEXT DEFAULT (lower('A')), x0 NUMERIC";
    let mut operation = sql(format!(
        "-- ddb dump of release 0.4\nPRAGMA sqlite_types = ON; CREATE TABLE {name} ({columns}); \
         CREATE INDEX by_g_{name} ON {name} (g); CREATE INDEX by_x0_{name} ON {name} (x0)"
    ));
    // In that SQL this column would be a variant, by which no row expires.
    let changes = json!({"changes": [{"add": "until:timestamp"}]});
    operation.requests.push(Request::new("PATCH", format!("/v1/tables/{name}")).json(changes));
    operation
}

/// Creates an exact table whose key is its rowid, or a text by which its rows are named.
pub(super) fn exact_table(name: &str, id: &str) -> Operation {
    let columns = "k INT UNIQUE, g INT, n INT NOT NULL DEFAULT 0, s TEXT, until TEXT, x0 INT";
    sql(format!(
        "PRAGMA sqlite_types = EXACT; CREATE TABLE {name} (id {id} PRIMARY KEY, {columns}); CREATE INDEX by_g_{name} ON {name} (g)"
    ))
}

impl Generator<'_> {
    /// Names rows by their primary key, which may be the row id. An update may change the key that a later operation names.
    pub(super) fn transaction_by_key(&mut self) -> Operation {
        let (table, mut operations, mut statements) = (&self.table.name, Vec::new(), Vec::new());
        let has_key = self.table.schema["primary_key"] == json!(["k"]);
        let column = if has_key { "k" } else { self.table.id_column() };
        let mut keys: Vec<String> =
            self.table.rows.iter().map(|(id, cells)| if has_key { text(&cells["k"]) } else { id.clone() }).collect();
        for _ in 0..1 + self.below(3) {
            let (k, g) = (self.below(80), self.below(3));
            keys.push(k.to_string());
            let key = self.one_of(&keys);
            let row = |key: &str| json!({"table": table, "row_id": key, "data": {"k": k, "g": g}});
            let (operation, statement) = match self.below(3) {
                0 => (json!({"insert": row("")}), format!("INSERT INTO {table} (k, g) VALUES ({k}, {g})")),
                1 => (
                    json!({"update": row(key)}),
                    format!("UPDATE {table} SET k = {k}, g = {g} WHERE {column} = '{key}'"),
                ),
                _ => (
                    json!({"delete": {"table": table, "row_id": key}}),
                    format!("DELETE FROM {table} WHERE {column} = '{key}'"),
                ),
            };
            operations.push(operation);
            statements.push(statement);
        }
        let request = Request::new("POST", "/v1/transactions?key=true").json(json!({"operations": operations}));
        Operation { requests: vec![request], ..sql(statements.join("; ")) }
    }

    /// Finds rows by a boolean letter, writes one, and adds to a decimal. SQLite's results differ, so these rows have a
    /// table of their own, on which only the replicas must agree.
    pub(super) fn change_by_declared_types(&mut self) -> Operation {
        let table = format!("{}_typed", self.table.name);
        let id = self.below(4);
        let mut fill = sql(format!(
            "PRAGMA sqlite_types = EXACT; CREATE TABLE IF NOT EXISTS {table} (id INTEGER PRIMARY KEY, paid BOOLEAN, total DECIMAL); \
             REPLACE INTO {table} VALUES ({id}, 'f', 0.1)"
        ));
        let change = json!({"data": {"paid": "t"}, "increment": {"total": 0.2}});
        fill.requests.push(Request::new("PATCH", format!("/v1/tables/{table}/rows?filter=paid=false")).json(change));
        Operation { sql: String::new(), ..fill }
    }

    /// Changes rows by each filter type of edition 7, likewise in a table of their own.
    pub(super) fn change_by_filters_as_typed(&mut self) -> Operation {
        let table = format!("{}_untidy", self.table.name);
        let id = self.below(4);
        let mut fill = sql(format!(
            "PRAGMA sqlite_types = EXACT; \
             CREATE TABLE IF NOT EXISTS {table} (id INTEGER PRIMARY KEY, keep BOOLEAN, dep TIME, until DATETIME, n INT, hits INT); \
             REPLACE INTO {table} VALUES ({id}, 'true', '24:30:00', '9999-12-31', 'true', 0), \
             (4, 0, '10:00:00', '2017-07-14 02:40:00', 0, 0)"
        ));
        let filter = self.one_of(["keep=true", "keep!=true", "dep.ge=24:00", "until.gt=now", "n=true"]);
        let change = Request::new("PATCH", format!("/v1/tables/{table}/rows?filter={filter}"));
        fill.requests.push(change.json(json!({"increment": {"hits": 1}})));
        Operation { sql: String::new(), ..fill }
    }

    /// Turns a key off, and stores an orphan in a column `row_id`. That too needs a table of its own.
    pub(super) fn insert_orphan(&mut self) -> Operation {
        let table = format!("{}_orphans", self.table.name);
        let mut steps = sql(format!(
            "PRAGMA sqlite_types = EXACT; CREATE TABLE IF NOT EXISTS {table} (id INTEGER PRIMARY KEY, row_id INT REFERENCES {table})"
        ));
        steps
            .requests
            .push(Request::new("PATCH", format!("/v1/tables/{table}")).json(json!({"changes": [{"enforce": false}]})));
        steps.requests.extend(sql(format!("REPLACE INTO {table} VALUES ({}, 99)", self.below(4))).requests);
        Operation { sql: String::new(), ..steps }
    }

    pub(super) fn add_variant_column(&self) -> Operation {
        let name = format!("x{}", self.serial);
        self.alter(json!({"add": format!("{name}:variant")}), &format!("ADD COLUMN {name} NUMERIC"))
    }

    pub(super) fn change_computed_default(&mut self) -> Operation {
        let change = self.one_of(["SET DEFAULT (lower('A'))", "SET DEFAULT (abs(-2))", "DROP DEFAULT"]);
        Operation { sql: String::new(), ..sql(format!("ALTER TABLE {} ALTER COLUMN s {change}", self.table.name)) }
    }
}
