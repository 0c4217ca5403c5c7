//! A session reaches the tables of all shards without a front end. Only the calls between the shards use HTTP.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use super::*;
use ddb_model::{Code, Failure, Reason, Refusal, SqlColumn, SqlParams, SqlQuery, Value as Cell};
use ddb_service::{
    Access, Committed, Dispatch, MAX_HOPS, Operation, Payload, RequestOptions, RowEncoder, Service, Session, Target,
};

const TIMEOUT: Duration = Duration::from_secs(60);

/// The only node of a shard.
async fn start(shard: u8) -> (Server, Arc<Service>) {
    let (listener, dir) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), tempfile::tempdir().unwrap());
    let (address, id, limits) = (listener.local_addr().unwrap(), 100 * u64::from(shard) + 1, Limits::default());
    let nodes = vec![NodeConfig { id, address: format!("http://{address}"), role: Configured::Master }];
    let group = Group::start(Config { shard, ..ddb_config::test_config(dir.path(), nodes) }, id).await.unwrap();
    let service = Service::start(group.clone(), limits.answers);
    let live = crate::node::LiveSettings::new(&group, service.clone(), true, limits.connections, None);
    let (stop, stopped) = oneshot::channel::<()>();
    let serve = crate::node::run_by(live, crate::node::Listeners::plain(listener), group.clone(), limits, stopped);
    (Server { address, group, stop, serving: tokio::spawn(serve), _dir: dir }, service)
}

fn request(service: &Arc<Service>, text: &str) -> (Session, Arc<SqlQuery>) {
    let operation = Operation {
        verb: "TEST",
        object: "sql",
        access: Access::Named,
        is_write: true,
        manages_logins: false,
        audit: None,
    };
    let session = Session::new(service.clone(), ddb_world::Origin::Unknown, operation, Instant::now().into());
    (session, Arc::new(SqlQuery { text: text.into(), params: SqlParams::Listed(Vec::new()) }))
}

async fn execute(service: &Arc<Service>, text: &str, key: &str) -> Result<Committed, Failure> {
    let ((session, query), options) =
        (request(service, text), RequestOptions { key: Some(key), ..RequestOptions::new(TIMEOUT) });
    session.execute(&query, &session.parse(&query, options.deadline).await?, &options).await
}

#[derive(Clone, Copy)]
struct DebugRows;

impl RowEncoder for DebugRows {
    fn begin(&self, _: &mut Vec<u8>, _: &[SqlColumn], _: u64) {}

    fn row(&self, out: &mut Vec<u8>, row: &[Cell], _: bool) {
        out.extend(format!("{row:?}").bytes());
    }

    fn end(&self, _: &mut Vec<u8>, _: u64, _: u64, _: &[String]) {}

    fn error(&self, _: &Failure) -> Option<Vec<u8>> {
        None
    }
}

#[tokio::test]
async fn a_session_writes_and_queries_tables_of_another_shard() {
    let ((main, service), (other, _)) = (start(0).await, start(1).await);
    let (shard, began) = (json!({"id": 1, "address": format!("http://{}", other.address)}).to_string(), Instant::now());
    // It is refused until both have formed.
    while let answer = main.send("POST", "/v1/shards?timeout=60s", &[], &shard).await
        && answer.status != 201
    {
        assert!(began.elapsed() < TIMEOUT, "{}", answer.body);
    }
    for (name, shards) in [("t", json!([1])), ("h", json!([0, 1]))] {
        let table = json!({"name": name, "columns": ["id:int", "n:int"], "shards": shards}).to_string();
        assert_eq!(main.send("POST", "/v1/tables?timeout=60s", &[], &table).await.status, 201);
        for id in (1..=6).chain(1..=6) {
            let text = format!("INSERT INTO {name} VALUES ({id}, 10) RETURNING id");
            let committed = execute(&service, &text, &format!("{name}{id}")).await.unwrap();
            assert_eq!(committed.results[0].rows, [[Cell::Int(id)]]);
        }
        let (session, query) = request(&service, &format!("SELECT sum(n) FROM {name}"));
        let answer = session.query(query, DebugRows, &RequestOptions::new(TIMEOUT)).await.unwrap();
        assert!(matches!(answer.value, Payload::Complete(rows) if rows == "[Int(60)]"), "{name}");
    }
    assert_eq!(execute(&service, "SELECT count(*) FROM t", "count").await.unwrap().results[0].rows, [[Cell::Int(6)]]);
    let refusal = execute(&service, "INSERT INTO t VALUES (1, 0)", "again").await.unwrap_err();
    assert_eq!((refusal.code, refusal.settled), (Code::RowExists, true));
    assert_eq!(other.get("/v1/tables/t/rows/6").await.json()["data"]["n"], 10);
}

#[tokio::test]
async fn redirects_between_shards_are_limited_and_end_at_an_unknown_outcome() {
    let (_server, service) = start(0).await;
    let redirect = Failure::from(Refusal::from(Reason::OtherShard { shard: 1 }));
    for (failure, expected) in [(redirect.clone(), MAX_HOPS + 1), (redirect.unknown(), 1)] {
        let ((session, _), attempts) = (request(&service, ""), AtomicU32::new(0));
        let attempt = |_| {
            attempts.fetch_add(1, Ordering::Relaxed);
            std::future::ready(Err::<(), _>(failure.clone()))
        };
        let dispatch = Dispatch::new(&Target::Node, None, RequestOptions::new(TIMEOUT).deadline);
        assert_eq!(session.dispatch(dispatch, attempt).await, Err(failure.clone()));
        assert_eq!(attempts.into_inner(), expected);
    }
}
