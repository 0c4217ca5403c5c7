//! The undo of a migration, while rows are written to its table (L6). It has a table of its own.

use serde_json::{Value, json};

use super::Checked;
use super::driver::Workload;
use super::generator::sql;
use super::transport::{Request, Transport};

pub(super) const UNDO_OF_MIGRATION: &str = "undo of a migration";

fn statement(text: String) -> Request {
    sql(text).requests.remove(0)
}

impl<T: Transport> Workload<T> {
    /// Reverts a dropped column and a change of values. That has to happen exactly once, and to lose no write.
    pub(super) async fn undo_migration(&mut self) -> Checked {
        let table = format!("{}_migrated{}", self.options.prefix, self.steps);
        let create = format!(
            "PRAGMA sqlite_types = EXACT; CREATE TABLE {table} (name TEXT PRIMARY KEY, price INT, note TEXT DEFAULT 'none'); \
             INSERT INTO {table} VALUES ('a', 1, 'first'), ('b', 2, 'second')"
        );
        let migrate =
            format!("ALTER TABLE {table} DROP COLUMN note; UPDATE {table} SET price = price * 100 WHERE name = 'a'");
        let mut revision = 0;
        for text in [create, migrate] {
            let Some(response) = self.send(statement(text)).await?.filter(|response| response.is_ok()) else {
                return Ok(());
            };
            revision = response.revision();
        }
        let undo = || Request::new("POST", "/v1/undo").json(json!({"revision": revision, "schema": true}));
        let writes = [
            format!("INSERT INTO {table} (name, price) VALUES ('c', 3)"),
            format!("UPDATE {table} SET price = price + 1 WHERE name = 'b'"),
        ];
        let requests = [undo(), undo()].into_iter().chain(writes.map(statement)).collect();
        let Some(responses) = self.send_all(requests).await? else { return Ok(()) };
        let (undos, writes) = responses.split_at(2);
        let done = undos.iter().filter(|response| response.is_ok()).count();
        // Full disks shorten the history, and a move ends it.
        let is_excused = undos.iter().any(|response| response.code() == "compacted") && !self.options.is_exclusive;
        if done > 1 || done == 0 && !is_excused || !writes.iter().all(|response| response.is_ok()) {
            let answers: Vec<String> = responses.iter().map(ToString::to_string).collect();
            return Err(format!("L6, {UNDO_OF_MIGRATION}: {answers:?}"));
        }
        let expected: Value = match done {
            0 => json!([["a", 100], ["b", 3], ["c", 3]]),
            _ => json!([["a", 1, "first"], ["b", 3, "second"], ["c", 3, "none"]]),
        };
        let node = self.node();
        let found =
            self.transport.get(node, format!("/v1/sql?query=SELECT%20*%20FROM%20{table}%20ORDER%20BY%201")).await?;
        if found.json["rows"] != expected {
            return Err(format!("L6, {UNDO_OF_MIGRATION}: {found} instead of {expected}"));
        }
        self.count(UNDO_OF_MIGRATION);
        self.send(statement(format!("DROP TABLE {table}"))).await.map(drop)
    }
}
