//! Calls of the crate as programs for earlier releases make them.

#![expect(deprecated, reason = "deprecated items must keep working")]

use std::time::Duration;

use ddb::client::{Client, Endpoint};
use ddb::model::{Cell, ColumnSpec, Level, Proposal, PutMode, Value, When, Write};
use ddb::store::{Marks, Store};

use crate::harness::Cluster;

#[tokio::test]
async fn the_client_works_with_the_names_of_release_0_1() {
    let cluster = Cluster::start(1).await;
    let endpoints = [Endpoint::parse(&cluster.endpoints()).unwrap()];
    let client = Client::new(&endpoints, Duration::from_secs(30), Level::Linearizable).unwrap();
    client.create_table("t", &[ColumnSpec::parse("n:int").unwrap()]).await.unwrap();
    client.put("t", "a", &[("n".into(), Cell::Text("7".into()))], PutMode::Insert, When::Always).await.unwrap();
    assert_eq!(client.row("t", "a").await.unwrap().data, [("n".into(), Value::Int(7))]);
}

#[test]
fn deprecated_methods_of_the_store_follow_its_state() {
    let store = Store::in_memory().unwrap();
    let (empty, create) =
        (store.pending_rows(), Write::CreateTable { name: "t".into(), columns: vec![ColumnSpec::parse("n").unwrap()] });
    assert!(store.view().rehearse(&create).unwrap().is_ok());
    store.apply(&[Proposal { write: create.clone(), key: None, at_ms: 0 }], Marks::default()).unwrap();
    assert!(store.view().rehearse(&create).unwrap().is_err());
    assert!(store.pending_rows() > empty);
    assert!(!store.is_behind(), "no checkpoint is running");
    store.checkpoint().unwrap();
    assert_eq!(store.pending_rows(), empty);
}
