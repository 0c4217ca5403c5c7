//! The tables with which a workload begins.

use serde_json::json;

use super::constraints::hashed_table;
use super::driver::Options;
use super::generator::{Operation, operation, sql};
use super::sqlite_types::{exact_table, sqlite_table};
use super::transport::Request;

/// Creates an exact table, and hashes it over three shards.
fn hashed_exact_table(name: &str) -> Operation {
    let columns = "id INTEGER PRIMARY KEY, k INT, g INT, n INT NOT NULL DEFAULT 0, s TEXT, until TEXT, x0 INT";
    let mut operation = sql(format!("PRAGMA sqlite_types = EXACT; CREATE TABLE {name} ({columns})"));
    let body = json!({"tables": [name], "shards": [0, 1, 2]});
    operation.requests.push(Request::new("POST", "/v1/move?yes=true").json(body));
    operation
}

/// Creates and fills a table: with integer ids, with text ids and expiry, or with a primary key that is not the id.
pub(super) fn create_table(name: &str, shape: usize, options: Options) -> Operation {
    let columns = |id: &str| {
        json!([id, "k:int:unique", "g:int", "n:int:not-null:default=0", "s:text", "until:timestamp", "x0:int"])
    };
    let create = |body| operation(Request::new("POST", "/v1/tables").json(body), String::new());
    let (mut operation, id) = match shape {
        0 if options.is_hashed && options.seed % 4 == 3 => (hashed_exact_table(name), "id"),
        _ if options.is_hashed => (create(hashed_table(name, shape)), ["id", "id", "row_id"][shape]),
        0 | 1 if options.seed % 4 == 3 => (exact_table(name, ["INTEGER", "TEXT NOT NULL"][shape]), "id"),
        0 => (create(json!({"name": name, "columns": columns("id:int")})), "id"),
        1 => (create(json!({"name": name, "columns": columns("id:text"), "ttl": "until"})), "id"),
        _ if options.seed % 3 != 2 => (sqlite_table(name), "row_id"),
        _ => {
            let columns = "k INT PRIMARY KEY, g INT, n INT NOT NULL DEFAULT 0, s TEXT, until DATETIME, x0 INT";
            (
                sql(format!(
                    "PRAGMA sqlite_types = OFF; CREATE TABLE {name} ({columns}); CREATE INDEX by_g ON {name} (g)"
                )),
                "row_id",
            )
        }
    };
    let rows: String = (1..=8).map(|row| format!("{row},{row},{},a,{row}\n", row % 3)).collect();
    let import = Request::new("POST", format!("/v1/tables/{name}/import"));
    operation.requests.push(import.body("text/csv", format!("{id},k,g,s,x0\n{rows}")));
    operation
}
