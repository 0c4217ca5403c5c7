//! Vector indexes. SQLite has none, so they get a table of their own, on which only the replicas must agree.

use serde_json::json;

use super::Request;
use super::generator::{Generator, Operation, sql};

impl Generator<'_> {
    /// Writes vectors, some of the wrong length, while their index comes and goes. Then a search chooses a row to delete.
    pub(super) fn change_vectors(&mut self) -> Operation {
        let table = format!("{}_vectors", self.table.name);
        let metric = self.one_of(["cos", "l2"]);
        let mut steps = sql(format!(
            "PRAGMA sqlite_types = EXACT; CREATE TABLE IF NOT EXISTS {table} (id INTEGER PRIMARY KEY, v F32_BLOB(2)); \
             REPLACE INTO {table} VALUES ({}, '[{},1]')",
            self.below(6),
            self.below(5)
        ));
        let create =
            format!("CREATE INDEX IF NOT EXISTS {table}_idx ON {table} (libsql_vector_idx(v, 'metric={metric}'))");
        let search = format!("DELETE FROM {table} WHERE id IN vector_top_k('{table}_idx', '[1,2]', {})", self.below(2));
        steps.requests.extend([create, search].into_iter().flat_map(|query| sql(query).requests));
        if self.below(3) == 0 {
            steps.requests.extend(sql(format!("DROP INDEX {table}_idx")).requests);
        }
        let vector = if self.below(4) == 0 { json!([1, 2, 3]) } else { json!([self.below(5), 0.5]) };
        let put = Request::new("PUT", format!("/v1/tables/{table}/rows/{}", self.below(6)));
        steps.requests.push(put.json(json!({"data": {"v": vector}})));
        Operation { sql: String::new(), ..steps }
    }
}
