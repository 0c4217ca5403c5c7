//! Tests of calls to endpoints that answer, refuse, close the connection or stay silent.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use super::*;
use ddb_model::{Cell, Code, Configured, Level, Member, NodeStatus, Precondition, PutMode, WriteOutcome};

const WRITTEN: &str = r#"{"table":"t","row_id":"1","revision":7}"#;
const NO_LEADER: &str =
    r#"{"error":{"code":"no_leader","message":"no leader","outcome":"not_applied","retryable":true}}"#;
const EXISTS: &str =
    r#"{"error":{"code":"row_exists","message":"there already","outcome":"not_applied","retryable":false}}"#;

/// What a scripted node does with a request.
#[derive(Clone, Copy)]
enum Step {
    /// A body `id X` also shows X as the cluster id.
    Answer(u16, &'static str),
    HangUp,
    Silence,
}

/// A node that performs these steps in order and repeats the last. Also returns the heads of its requests.
async fn node(steps: &'static [Step]) -> (Endpoint, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = Endpoint::parse(&listener.local_addr().unwrap().to_string()).unwrap();
    let heads = Arc::new(Mutex::new(Vec::new()));
    let seen = heads.clone();
    tokio::spawn(async move {
        let mut silent = Vec::new();
        for count in 0..=usize::MAX {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut head = vec![0; 4096];
            let length = stream.read(&mut head).await.unwrap();
            seen.lock().push(String::from_utf8_lossy(&head[..length]).into_owned());
            match steps[count.min(steps.len() - 1)] {
                Step::Silence => silent.push(stream),
                Step::HangUp => {}
                Step::Answer(status, body) => {
                    let id = body.strip_prefix("id ").map_or(String::new(), |id| format!("ddb-cluster-id: {id}\r\n"));
                    let answer = format!(
                        "HTTP/1.1 {status} X\r\n{id}connection: close\r\ncontent-length: {}\r\n\r\n{body}",
                        body.len()
                    );
                    stream.write_all(answer.as_bytes()).await.unwrap();
                }
            }
        }
    });
    (endpoint, heads)
}

/// An endpoint without a listener.
async fn nobody() -> Endpoint {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    Endpoint::parse(&listener.local_addr().unwrap().to_string()).unwrap()
}

fn client(endpoints: &[Endpoint], ms: u64) -> Client {
    Client::new(endpoints, Duration::from_millis(ms), Level::Linearizable).unwrap()
}

async fn insert(client: &Client) -> Result<u64, ClientError> {
    let cells = [("n".to_string(), Cell::Text("1".into()))];
    Ok(client.put("t", "1", &cells, PutMode::Insert, Precondition::Always).await?.written.revision)
}

fn failure(result: Result<u64, ClientError>) -> (Code, WriteOutcome) {
    let error = result.unwrap_err();
    let failure = error.failure().unwrap_or_else(|| panic!("{error:?}"));
    (failure.code, failure.fate)
}

fn key(head: &str) -> &str {
    head.lines().find(|line| line.starts_with("idempotency-key: ")).unwrap()
}

#[tokio::test]
async fn a_dead_endpoint_costs_nothing_and_the_one_that_answered_is_asked_first() {
    let (alive, heads) = node(&[Step::Answer(201, WRITTEN)]).await;
    let client = client(&[nobody().await, alive], 20_000);
    assert_eq!(insert(&client).await, Ok(7));
    assert_eq!(insert(&client).await, Ok(7));
    assert_eq!(client.first.load(std::sync::atomic::Ordering::Relaxed), 1);
    assert_eq!(heads.lock().len(), 2);
}

#[tokio::test]
async fn a_client_learns_the_members_and_outlives_the_node_that_it_was_given() {
    let (member, _) = node(&[Step::Answer(200, "id a"), Step::Answer(200, "id a"), Step::Answer(201, WRITTEN)]).await;
    let waiting = nobody().await;
    let status = |id, endpoint: &Endpoint, member| NodeStatus {
        member: Some(member),
        ..NodeStatus::silent(id, endpoint.as_str().into(), Configured::Slave, None)
    };
    let nodes = [status(2, &member, Member::Voter), status(3, &waiting, Member::Waiting)];
    let nodes: &'static str = serde_json::to_string(&nodes).unwrap().leak();
    let steps: &'static [Step] =
        vec![Step::Answer(200, "id a"), Step::Answer(200, nodes), Step::Answer(503, NO_LEADER)].leak();
    let (given, _) = node(steps).await;
    let lasting = client(std::slice::from_ref(&given), 20_000);
    lasting.follow_members(client(std::slice::from_ref(&given), 20_000));
    let mut look = tokio::time::interval(Duration::from_millis(5));
    while lasting.endpoints().len() < 2 {
        look.tick().await;
    }
    assert_eq!(*lasting.endpoints(), [given, member]);
    assert_eq!(insert(&lasting).await, Ok(7));
}

#[tokio::test]
async fn learned_address_is_checked_without_the_login_before_each_request() {
    use Step::Answer;
    const SAME: Step = Answer(200, "id a");
    let (member, heads) =
        node(&[SAME, Answer(201, WRITTEN), SAME, Answer(403, "id b"), Answer(200, "id b"), Answer(200, "ok")]).await;
    let learned = [member];
    let client = client(&learned, 20_000).with_login(Credential::new("secret", None)).pinned("a", &learned);
    assert_eq!(insert(&client).await, Ok(7));
    for reason in ["another cluster", "another cluster", "no cluster id"] {
        let error = insert(&client).await.unwrap_err();
        assert!(matches!(&error, ClientError::Unreachable(tried) if tried[0].reason.contains(reason)), "{error:?}");
    }
    for (at, head) in heads.lock().iter().enumerate() {
        let found = [!head.starts_with("GET /livez"), head.contains("secret"), head.contains("ddb-cluster-id: a")];
        assert_eq!(found, [at == 1 || at == 3; 3], "{head}");
    }
}

#[tokio::test]
async fn learned_address_is_not_used_without_a_cluster_id() {
    let (given, _) = node(&[Step::Answer(200, "ok")]).await;
    let (member, heads) = node(&[Step::Answer(201, WRITTEN)]).await;
    let learned = client(&[member], 20_000).learned_from(&client(&[given], 20_000)).await;
    assert!(matches!(insert(&learned).await, Err(ClientError::Unreachable(_))));
    assert!(heads.lock().is_empty());
}

#[tokio::test]
async fn learned_address_is_asked_again_until_it_knows_the_cluster_id() {
    let learned =
        [node(&[Step::Answer(200, "id none"), Step::Answer(200, "id a"), Step::Answer(201, WRITTEN)]).await.0];
    assert_eq!(insert(&client(&learned, 20_000).pinned("a", &learned)).await, Ok(7));
}

/// The answer of a node to a request that it does not know.
const UNKNOWN: &str =
    r#"{"error":{"code":"not_found","message":"there is nothing at /v1/upgrade","detail":{"kind":"unknown_path"}}}"#;

#[tokio::test]
async fn a_node_of_an_older_release_leaves_new_requests_to_others() {
    let (older, newer) = (node(&[Step::Answer(404, UNKNOWN)]).await.0, node(&[Step::Answer(201, WRITTEN)]).await.0);
    assert_eq!(insert(&client(&[older.clone(), newer], 20_000)).await, Ok(7));
    let error = insert(&client(&[older, nobody().await], 20_000)).await.unwrap_err();
    let failure = error.failure().unwrap_or_else(|| panic!("{error:?}"));
    assert_eq!((failure.code, failure.message.as_str()), (Code::NotFound, "there is nothing at /v1/upgrade"));
    assert!(failure.hint.as_ref().is_some_and(|hint| hint.contains("older release")), "{failure:?}");
}

#[tokio::test]
async fn nothing_is_sent_where_nobody_listens() {
    let endpoints = [nobody().await, nobody().await];
    let error = insert(&client(&endpoints, 20_000)).await.unwrap_err();
    let ClientError::Unreachable(tried) = &error else { panic!("{error:?}") };
    assert_eq!(tried.iter().map(|t| &t.endpoint).collect::<Vec<_>>(), endpoints.iter().collect::<Vec<_>>());
    assert_eq!(tried[0].reason, "connection refused");
}

#[tokio::test]
async fn a_lost_write_is_sent_again_under_its_key() {
    let (first, lost) = node(&[Step::HangUp]).await;
    let (second, heads) = node(&[Step::Answer(503, NO_LEADER), Step::Answer(201, WRITTEN)]).await;
    assert_eq!(insert(&client(&[first, second], 20_000)).await, Ok(7));
    let (lost, heads) = (lost.lock(), heads.lock());
    assert_eq!(key(&lost[0]), key(&heads[0]));
    assert_eq!(key(&heads[0]), key(&heads[1]));
    assert!(heads[0].starts_with("POST /insert?convert=true&timeout="), "{}", heads[0]);
}

#[tokio::test]
async fn a_silent_node_costs_its_turn_and_not_the_deadline() {
    let (silent, heads) = node(&[Step::Silence]).await;
    let (alive, _) = node(&[Step::Answer(201, WRITTEN)]).await;
    assert_eq!(insert(&client(&[silent, alive], 1_000)).await, Ok(7));
    assert_eq!(heads.lock().len(), 1);
}

#[tokio::test]
async fn an_outcome_is_unknown_once_a_write_went_out_and_nobody_answered_it() {
    for steps in [&[Step::Silence][..], &[Step::HangUp], &[Step::HangUp, Step::Answer(503, NO_LEADER)]] {
        let (endpoint, _) = node(steps).await;
        assert_eq!(failure(insert(&client(&[endpoint], 300)).await), (Code::Timeout, WriteOutcome::Unknown));
    }
}

#[tokio::test]
async fn what_every_node_refuses_in_time_is_not_applied() {
    let (endpoint, heads) = node(&[Step::Answer(503, NO_LEADER)]).await;
    assert_eq!(failure(insert(&client(&[endpoint], 300)).await), (Code::NoLeader, WriteOutcome::NotApplied));
    assert!(heads.lock().len() > 1);
}

#[tokio::test]
async fn a_refusal_for_good_ends_the_call_at_once() {
    let (endpoint, heads) = node(&[Step::Answer(409, EXISTS)]).await;
    assert_eq!(failure(insert(&client(&[endpoint], 20_000)).await), (Code::RowExists, WriteOutcome::NotApplied));
    assert_eq!(heads.lock().len(), 1);
}

#[tokio::test]
async fn a_read_that_nobody_answers_times_out_and_applies_nothing() {
    let (endpoint, _) = node(&[Step::Silence]).await;
    let error = client(&[endpoint], 300).row("t", "1").await.unwrap_err();
    assert_eq!(error.failure().map(|f| (f.code, f.fate)), Some((Code::Timeout, WriteOutcome::NotApplied)));
}

#[tokio::test]
async fn a_stranger_is_no_node() {
    let (stranger, _) = node(&[Step::Answer(404, "<html>")]).await;
    let error = insert(&client(std::slice::from_ref(&stranger), 20_000)).await.unwrap_err();
    assert!(matches!(&error, ClientError::Unreachable(tried) if tried.len() == 1), "{error:?}");
    let (endpoint, _) = node(&[Step::Answer(200, r#"{"tables":[],"count":0,"revision":1}"#)]).await;
    assert!(client(&[stranger, endpoint], 20_000).tables().await.is_ok());
}

#[tokio::test]
async fn a_search_asks_page_after_page_up_to_its_limit() {
    const PAGE: &str = r#"{"rows":[{"row_id":"1","data":{"a":1},"revision":1},{"row_id":"2","data":{"a":2},"revision":2}],"count":2,"cursor":"c/1","revision":2}"#;
    let (endpoint, heads) = node(&[Step::Answer(200, PAGE)]).await;
    let client = client(&[endpoint], 20_000);
    let search = Search { table: "t".into(), limit: Some(5), columns: vec!["a".into()], ..Search::default() };
    let mut pages = client.search(&search);
    let mut rows = 0;
    while let Some(page) = pages.next().await.unwrap() {
        rows += page.rows.len();
    }
    // The script returns a page of two whatever the limit is; what counts is the requested limit.
    assert_eq!(rows, 6);
    let heads = heads.lock();
    assert!(heads[0].starts_with("GET /v1/tables/t/rows?columns=a&limit=5&timeout="), "{}", heads[0]);
    assert!(heads[2].starts_with("GET /v1/tables/t/rows?columns=a&limit=1&cursor=c%2F1&timeout="), "{}", heads[2]);
}

#[tokio::test]
async fn an_undo_that_has_reverted_rows_never_ends_as_not_applied() {
    const PARTIAL: &str = concat!(
        "{\"reverted\":5,\"total\":9}\n",
        r#"{"error":{"code":"no_leader","message":"no leader","outcome":"unknown","retryable":true}}"#
    );
    const REFUSED: &[Step] = &[Step::Answer(200, PARTIAL), Step::Answer(503, NO_LEADER)];
    const REFUSED_IN_STREAM: &[Step] = &[Step::Answer(200, PARTIAL), Step::Answer(200, EXISTS)];
    for steps in [REFUSED, REFUSED_IN_STREAM] {
        let undo = ddb_protocol::Undo { revision: Some(1), ..Default::default() };
        let error = client(&[node(steps).await.0], 500).undo_reporting(&undo, drop).await.unwrap_err();
        let failure = error.failure().unwrap();
        assert_eq!(failure.fate, WriteOutcome::Unknown);
        assert!(failure.message.ends_with("at least 5 rows were reverted before"), "{failure}");
    }
}

#[tokio::test]
async fn a_right_that_is_lost_before_a_retry_leaves_the_outcome_unknown() {
    const FORBIDDEN: &str =
        r#"{"error":{"code":"forbidden","message":"no","outcome":"not_applied","retryable":false}}"#;
    const LOST: &[Step] = &[Step::HangUp, Step::Answer(403, FORBIDDEN)];
    const NOT_TAKEN: &[Step] = &[Step::Answer(503, NO_LEADER), Step::Answer(403, FORBIDDEN)];
    const SETTLED: &[Step] = &[Step::HangUp, Step::Answer(409, EXISTS)];
    for (steps, outcome) in
        [(LOST, WriteOutcome::Unknown), (NOT_TAKEN, WriteOutcome::NotApplied), (SETTLED, WriteOutcome::NotApplied)]
    {
        let error = client(&[node(steps).await.0], 5_000).drop_table("t").await.unwrap_err();
        assert_eq!(error.failure().unwrap().fate, outcome, "{error}");
    }
}

const UNSETTLED: &str =
    r#"{"error":{"code":"table_not_found","message":"no","outcome":"not_applied","retryable":false,"settled":false}}"#;

#[tokio::test]
async fn only_a_settled_error_ends_an_unknown_outcome() {
    const SETTLED: &str =
        r#"{"error":{"code":"shard_lost","message":"no","outcome":"not_applied","retryable":false,"settled":true}}"#;
    let cases: [(&[Step], _); 4] = [
        (&[Step::HangUp, Step::Answer(404, UNSETTLED)], WriteOutcome::Unknown),
        (&[Step::HangUp, Step::Answer(410, SETTLED)], WriteOutcome::NotApplied),
        (&[Step::Answer(503, NO_LEADER), Step::Answer(404, UNSETTLED)], WriteOutcome::NotApplied),
        (&[Step::Answer(404, UNSETTLED)], WriteOutcome::NotApplied),
    ];
    for (steps, outcome) in cases {
        assert_eq!(failure(insert(&client(&[node(steps).await.0], 30_000)).await).1, outcome);
    }
}

#[tokio::test]
async fn an_unsettled_error_beside_a_silent_node_is_unknown() {
    let mut client = client(&[node(&[Step::Silence]).await.0, node(&[Step::Answer(404, UNSETTLED)]).await.0], 30_000);
    client.patience = Duration::from_millis(20);
    assert_eq!(failure(insert(&client).await), (Code::TableNotFound, WriteOutcome::Unknown));
}

#[tokio::test]
async fn statement_in_a_transaction_is_sent_once() {
    let (first, heads) = node(&[Step::Answer(200, "ok"), Step::HangUp]).await;
    let query = ddb_model::SqlQuery { text: "DELETE FROM t".into(), params: ddb_model::SqlParams::Listed(Vec::new()) };
    let result =
        client(&[first, nobody().await], 20_000).sql_in_transaction("id", &query, Default::default(), true).await;
    assert_eq!(failure(result.map(|_| 0)), (Code::Timeout, WriteOutcome::Unknown));
    assert_eq!(heads.lock().len(), 2);
}

#[tokio::test]
async fn commit_is_repeated_until_its_outcome_is_known() {
    const LOST: &str = r#"{"error":{"code":"transaction_lost","message":"lost","retryable":false,"settled":false}}"#;
    let commit = async |steps, ms| client(&[node(steps).await.0], ms).commit_transaction("id").await;
    assert_eq!(commit(&[Step::HangUp, Step::Answer(200, WRITTEN)], 20_000).await, Ok(7));
    let lost = commit(&[Step::HangUp, Step::Answer(409, LOST)], 20_000).await;
    assert_eq!(failure(lost), (Code::TransactionLost, WriteOutcome::NotApplied));
    assert_eq!(failure(commit(&[Step::Silence], 1_000).await), (Code::Timeout, WriteOutcome::Unknown));
}

#[tokio::test]
#[ignore = "slow"]
async fn transaction_reports_a_full_disk_long_before_its_timeout() {
    const FULL: &str = r#"{"error":{"code":"disk_full","message":"full","outcome":"not_applied","retryable":true}}"#;
    let (endpoint, heads) = node(&[Step::Answer(507, FULL)]).await;
    let result =
        client(&[endpoint], 60_000).call_transaction(&transport::Request::read(reqwest::Method::POST, "/v1/sql")).await;
    assert_eq!(failure(result.map(|_| 0)).0, Code::DiskFull);
    assert!(heads.lock().len() < 20);
}

#[tokio::test]
async fn import_names_no_line_after_a_lost_retry() {
    const STOPPED: &str = r#"{"error":{"code":"disk_full","message":"full; lines from 9 on were not imported","outcome":"unknown","retryable":true}}"#;
    let (endpoint, _) = node(&[Step::HangUp, Step::Answer(507, STOPPED)]).await;
    let error = insert(&client(&[endpoint], 1_500)).await.unwrap_err();
    assert_eq!(error.failure().unwrap().message, "full; an earlier attempt may have been applied");
}

#[tokio::test]
async fn later_part_of_a_command_never_reports_that_nothing_was_sent() {
    let client = client(&[nobody().await], 5_000).continuing(Some(7));
    assert_eq!(failure(insert(&client).await), (Code::Timeout, WriteOutcome::Unknown));
}
