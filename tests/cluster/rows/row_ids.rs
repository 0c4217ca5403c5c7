//! Row ids as people write them: with leading zeros, or with spaces around them.

use serde_json::Value;

use crate::harness::Cluster;

#[tokio::test]
async fn leading_zeros_name_an_integer_id_and_stay_in_a_text_id() {
    let cluster = Cluster::start(1).await;
    for (table, kind, stored) in [("ints", "int", "42"), ("texts", "text", "0042")] {
        cluster.type_in(&format!("table create {table} id:{kind} n:int"), 0);
        cluster.type_in(&format!("insert {table} 0042 n=1"), 0);
        cluster.type_in(&format!("update {table} 0042 n=2"), 0);
        assert_eq!(cluster.type_in(&format!("get {table} 0042 -o csv"), 0), format!("id,n\n{stored},2\n"));
        cluster.type_in(&format!("delete {table} 0042"), 0);
    }
}

#[tokio::test]
async fn imports_remark_on_padded_ids_and_give_hints_that_work_over_http() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("table create t id name", 0);
    std::fs::write(cluster.path().join("t.csv"), "id,name\n2,Bob\n1 ,Ann\n").unwrap();
    assert!(cluster.type_in("import t t.csv", 0).contains("spaces around row ids are kept, as in \"1 \""));
    let import = async |query: &str| {
        let request = cluster.http.post(cluster.url(1, &format!("/v1/tables/t/import?format=auto{query}")));
        let answer = request.body("id,nam\n3,Cy\n").send().await.unwrap().text().await.unwrap();
        serde_json::from_str::<Value>(&answer).unwrap()
    };
    let hint = import("").await["error"]["hint"].to_string();
    assert!(hint.contains("map='nam=name'") && !hint.contains("--"), "{hint}");
    assert_eq!(import("&map=nam=name").await["inserted"], 1);
}
