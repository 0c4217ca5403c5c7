//! Foreign keys under faults: a parent is deleted while a child is added, and no child is ever without its parent.

use rand::RngExt as _;
use serde_json::json;

use crate::asker::{Asker, Sent, Told};
use crate::client::Record;

const MAY: &[&str] = &["foreign_key_violation", "table_not_found", "row_not_found"];

fn sql(query: &str, write: bool) -> Sent {
    Sent::new("POST", "/v1/sql", MAY).json(&json!({"query": query, "write": write}))
}

/// Adds a parent, then its child while a rival deletes the parent, each by SQL or by its route; then looks for orphans.
pub(crate) async fn race(asker: &mut Asker, record: &Record) {
    let id: u32 = asker.dice.random();
    let add_parent = format!(
        "PRAGMA sqlite_types = OFF; CREATE TABLE IF NOT EXISTS parents (id INT); CREATE TABLE IF NOT EXISTS children (id INT, parent INT REFERENCES parents); \
         INSERT INTO parents VALUES ({id})"
    );
    let Told::Done(_) = asker.settle(&sql(&add_parent, true)).await else { return };
    let add_child = if asker.dice.random() {
        sql(&format!("INSERT INTO children VALUES ({id}, {id})"), true)
    } else {
        Sent::new("PUT", format!("/v1/tables/children/rows/{id}"), MAY).json(&json!({"data": {"parent": id}}))
    };
    let delete = if asker.dice.random() {
        sql(&format!("DELETE FROM parents WHERE id = {id}"), true)
    } else {
        Sent::new("DELETE", format!("/v1/tables/parents/rows/{id}"), MAY)
    };
    let (nodes, mut rival) =
        ([(); 3].map(|()| asker.someone()), Asker::new("rival", asker.dice.random(), asker.shared.clone()));
    tokio::join!(biased; asker.ask(nodes[0], &add_child), rival.ask(nodes[1], &delete));
    let orphans = sql("SELECT id FROM children WHERE parent NOT IN (SELECT id FROM parents)", false);
    let Told::Done(found) = asker.ask(nodes[2], &orphans).await else { return };
    record.note("searches for orphans");
    if found["rows"] != json!([]) {
        asker.shared.problem(format!("children have no parent: {}", found["rows"]));
    }
}
