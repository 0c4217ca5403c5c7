//! The crate as other programs use it: through `ddb::` alone.

use std::time::Duration;

use ddb::client::{Client, Endpoint, Search};
use ddb::model::{Cell, Code, ColumnSpec, Filter, Level, Precondition, PutMode, Value};
use ddb::protocol::RowObject;

use crate::harness::Cluster;

#[tokio::test]
async fn the_client_needs_no_other_crate() {
    let cluster = Cluster::start(1).await;
    let endpoints = [Endpoint::parse(&cluster.endpoints()).unwrap()];
    let client = Client::new(&endpoints, Duration::from_secs(30), Level::Linearizable).unwrap();
    client.create_table("t", &[ColumnSpec::parse("n:int").unwrap()]).await.unwrap();
    let cells = [("n".into(), Cell::Text("7".into()))];
    client.put("t", "a", &cells, PutMode::Insert, Precondition::Always).await.unwrap();

    let search = Search { table: "t".into(), filters: vec![Filter::parse("n=7").unwrap()], ..Search::default() };
    let rows: Vec<RowObject> = client.search(&search).next().await.unwrap().unwrap().rows;
    assert_eq!(rows[0].data, [("n".into(), Value::Int(7))]);
    assert!(client.row("t", "b").await.unwrap_err().has_code(Code::RowNotFound));
}
