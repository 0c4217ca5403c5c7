//! Writes as people and their tools send them: numbers as texts, times as numbers, files without row ids, and the last
//! ids of a dump. SQLite gets what they mean.

use serde_json::json;

use super::Request;
use super::generator::{Generator, Operation, sql};

/// The only time in the tables that has not expired, and spellings that are stored as that.
const FUTURE: &str = "2100-01-01T00:00:00Z";
const SPELLINGS: [&str; 3] = ["4102444800000", "2100-01-01", "2100-01-01 0:00 UTC"];

impl Generator<'_> {
    /// The time of an exact table is a text, which has one spelling.
    fn time_spelling(&mut self) -> &'static str {
        if self.table.is_exact() { FUTURE } else { self.one_of(SPELLINGS) }
    }

    pub(super) fn sql_with_shell_arguments(&mut self) -> Operation {
        let (least, time) = (self.below(4).to_string(), self.time_spelling());
        // An exact table compares a text with a number as SQLite does.
        let argument = if self.table.is_exact() { least.parse().unwrap() } else { json!(least) };
        let query = format!(
            "UPDATE {} SET s = :least, until = :time WHERE until = :time OR until IS NULL AND g + 1 > :least",
            self.table.name
        );
        let body = json!({"query": query, "params": {"least": argument, "time": time}, "write": true});
        let meant = sql(query.replace(":least", &least).replace(":time", &format!("'{FUTURE}'")));
        Operation { requests: vec![Request::new("POST", "/v1/sql").json(body)], ..meant }
    }

    pub(super) fn change_by_spelled_filter(&mut self) -> Operation {
        let (table, group, time) = (&self.table.name, self.below(3), self.time_spelling().replace(' ', "%20"));
        let request = Request::new("PATCH", format!("/v1/tables/{table}/rows?filter=until={time}"));
        let meant = sql(format!("UPDATE {table} SET g = {group} WHERE until = '{FUTURE}'"));
        Operation { requests: vec![request.json(json!({"data": {"g": group}}))], ..meant }
    }

    /// A file without row ids, which only a table with another primary key takes.
    pub(super) fn import_by_key(&mut self) -> Operation {
        let (table, mut lines, mut statements) = (&self.table.name, "k,g\n".to_string(), String::new());
        for _ in 0..2 + self.below(5) {
            let (key, group) = (self.below(12), self.below(3));
            lines += &format!("{key},{group}\n");
            statements += &format!(
                "UPDATE {table} SET g = {group} WHERE k = {key}; INSERT INTO {table} (k, g) SELECT {key}, {group} WHERE changes() = 0;"
            );
        }
        let request = Request::new("POST", format!("/v1/tables/{table}/import?on_conflict=update"));
        Operation { requests: vec![request.body("text/csv", lines)], ..sql(statements) }
    }

    pub(super) fn raise_last_id(&mut self) -> Operation {
        let raise = sql(format!("INSERT INTO sqlite_sequence VALUES ('{}', {})", self.table.name, 20 + self.serial));
        Operation { sql: String::new(), ..raise }
    }
}
