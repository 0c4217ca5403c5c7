//! `vector_top_k` names only an index, but a transaction has to lock its table, and to depend on all rows of that.

use futures::future::join;
use serde_json::json;

use super::scenario::{pass, scenario};
use crate::workload::hrana::BUSY;

const SCHEMA: &str = "
    CREATE TABLE docs (id INTEGER PRIMARY KEY, v F32_BLOB(1)); CREATE INDEX near ON docs (libsql_vector_idx(v, 'metric=l2'));
    INSERT INTO docs VALUES (1, vector32('[5]')), (2, vector32('[3]'))";

const SEARCH: &str = "SELECT id FROM vector_top_k('near', '[0]', 1)";
const ADD_NEARER_ROW: &str = "INSERT INTO docs VALUES (3, vector32('[1]'))";

#[test]
pub(crate) fn a_search_depends_on_the_whole_table() {
    scenario(async |cluster| {
        cluster.write(SCHEMA).await;
        let mut client = cluster.open(2, "BEGIN").await;
        assert_eq!(client.run(SEARCH).await, json!([[2]]));
        cluster.write(ADD_NEARER_ROW).await;
        assert_eq!(client.run(SEARCH).await, json!([[2]]), "it keeps its snapshot");
        client.assert_fails("UPDATE a SET n = 2", BUSY).await;
    });
}

#[test]
pub(crate) fn a_writer_that_has_searched_keeps_others_from_the_table() {
    scenario(async |cluster| {
        cluster.write(SCHEMA).await;
        let mut holder = cluster.open(2, &format!("BEGIN IMMEDIATE; UPDATE a SET n = ({SEARCH})")).await;
        join(cluster.write(ADD_NEARER_ROW), async {
            pass(500).await;
            assert_eq!(cluster.read(SEARCH).await, json!([[2]]), "a write has passed the lock");
            holder.run("COMMIT").await;
        })
        .await;
        assert_eq!(cluster.read(&format!("SELECT max(n), ({SEARCH}) FROM a")).await, json!([[2, 3]]));
    });
}
