//! Writes that every replica refuses. Under an idempotency key the refusal is replicated state, so nodes of all
//! releases must store and repeat the same one.

use futures::future::join_all;
use serde_json::{Value, json};

use crate::harness::{Answer, Cluster, eventually};

/// A write, and the expected error code.
type Refused = (&'static str, &'static str, Value, &'static str);

/// Writes with keys, and their first answers.
pub(crate) struct Refusals {
    writes: Vec<Refused>,
    /// The key, the index of the write, the first answer.
    told: Vec<(String, usize, Value)>,
    sets: u64,
}

impl Refusals {
    /// Creates the tables for these writes.
    pub(crate) async fn prepare(cluster: &Cluster) -> Refusals {
        let columns =
            json!(["id:int", "name:text:not-null", "email:text:unique", "points:int:default=7", "born:timestamp"]);
        cluster.post(1, "/v1/tables", json!({"name": "people", "columns": columns})).await.expect(201);
        let row = json!({"data": {"name": "Ahmed", "email": "a@example.org"}});
        cluster.request(1, "PUT", "/v1/tables/people/rows/1", Some(row)).await.expect(201);
        Refusals { writes: writes(), told: Vec::new(), sets: 0 }
    }

    /// Sends all writes through one node, each with a new key.
    pub(crate) async fn ask(&mut self, cluster: &Cluster, node: u64) {
        self.sets += 1;
        let keys = (0..self.writes.len()).map(|at| (format!("refused-{}-{at}", self.sets), at));
        let asked = join_all(keys.map(async |(key, at)| {
            let (answer, code) = (self.send(cluster, node, &key, at).await, self.writes[at].3);
            assert_eq!(answer.code(), code, "{:?}: {}", self.writes[at], answer.text);
            assert_eq!(answer.json["error"]["outcome"], "not_applied", "{}", answer.text);
            (key, at, without_new_fields(answer.json))
        }));
        let told = asked.await;
        // The first and the latest ones are sufficient.
        self.told.truncate(self.writes.len());
        self.told.extend(told);
    }

    /// Sends them again through every node, and requires the first answer.
    pub(crate) async fn repeat(&self, cluster: &Cluster) {
        for node in cluster.ids() {
            let again = self.told.iter().map(async |(key, at, first)| {
                let answer = self.send(cluster, node, key, *at).await;
                assert_eq!(without_new_fields(answer.json), *first, "node {node} repeats {:?}", self.writes[*at]);
            });
            join_all(again).await;
        }
    }

    /// The answer to one write, repeated while the cluster itself is the reason of an error.
    async fn send(&self, cluster: &Cluster, node: u64, key: &str, at: usize) -> Answer {
        let (method, path, body, _) = &self.writes[at];
        eventually(&format!("node {node} answers {method} {path}"), async || {
            let headers = [("idempotency-key", key)];
            let answer = cluster.send(node, method, path, &headers, Some(body.clone())).await.ok()?;
            (!matches!(answer.status, 429 | 500..)).then_some(answer)
        })
        .await
    }
}

fn writes() -> Vec<Refused> {
    let people = |id: i64| json!({"table": "people", "row_id": id});
    let data = |data: Value| json!({"data": data});
    let transaction = |condition: Value, operation: Value| {
        json!({"conditions": [{"table": "people", "row_id": 1, "exists": true}, condition],
            "operations": [{"update": {"table": "people", "row_id": 1, "data": {"points": 0}}}, operation]})
    };
    let holds = json!({"table": "people", "row_id": 1, "filter": ["points.gt=0"]});
    let fails = |filter: &str| {
        transaction(json!({"table": "people", "row_id": 1, "filter": [filter]}), json!({"get": people(1)}))
    };
    let change = |change: Value| json!({"changes": [change]});
    let (row, new, table) = ("/v1/tables/people/rows/1", "/v1/tables/people/rows/2", "/v1/tables/people");
    vec![
        ("POST", "/insert", json!({"table_name": "peple", "row_id": "1", "data": {"name": "x"}}), "table_not_found"),
        ("POST", "/insert", json!({"table_name": "people", "row_id": "1", "data": {"name": "x"}}), "row_exists"),
        ("POST", "/update", json!({"table_name": "people", "row_id": "2", "data": {"name": "x"}}), "row_not_found"),
        ("POST", "/delete", json!({"table_name": "people", "row_id": "2"}), "row_not_found"),
        ("POST", "/create_table", json!({"table_name": "people", "columns": ["id"]}), "table_exists"),
        ("PUT", new, data(json!({"name": "x", "emial": "x"})), "unknown_column"),
        ("PUT", new, data(json!({"name": "x", "points": "many"})), "type_mismatch"),
        ("PUT", new, data(json!({"name": "x", "born": "yesterday"})), "type_mismatch"),
        ("PUT", new, data(json!({"points": 1})), "not_null_violation"),
        ("PATCH", row, data(json!({"name": null})), "not_null_violation"),
        ("PUT", new, data(json!({"name": "x", "email": "a@example.org"})), "unique_violation"),
        ("PUT", "/v1/tables/people/rows/x", data(json!({"name": "x"})), "type_mismatch"),
        ("PATCH", table, change(json!({"add": "name:text"})), "column_exists"),
        ("PATCH", table, change(json!({"drop": "nmae"})), "unknown_column"),
        ("PATCH", table, change(json!({"drop": "id"})), "bad_request"),
        ("POST", "/v1/tables/people/indexes", json!({"columns": ["nmae"]}), "unknown_column"),
        ("POST", "/v1/transactions", fails("points.lt=7"), "condition_failed"),
        ("POST", "/v1/transactions", fails("pionts=7"), "unknown_column"),
        (
            "POST",
            "/v1/transactions",
            transaction(json!({"table": "people", "row_id": 1, "revision": 1}), json!({"get": people(1)})),
            "revision_mismatch",
        ),
        (
            "POST",
            "/v1/transactions",
            transaction(holds.clone(), json!({"insert": {"table": "people", "row_id": 1, "data": {"name": "x"}}})),
            "row_exists",
        ),
        ("POST", "/v1/transactions", transaction(holds, json!({"delete": people(9)})), "row_not_found"),
    ]
}

/// Nodes of release 0.7 do not send these.
fn without_new_fields(mut answer: Value) -> Value {
    if let Some(error) = answer["error"].as_object_mut() {
        error.retain(|field, _| !["detail", "position"].contains(&field.as_str()));
    }
    answer
}
