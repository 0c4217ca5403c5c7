//! Tests sessions and transactions without a socket, on a cluster of one node.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::{FutureExt as _, stream};
use parking_lot::Mutex;
use serde_json::json;
use tempfile::TempDir;
use tokio::time::Instant;

use super::*;
use crate::session::Sender;
use ddb_config::{Config, NodeConfig};
use ddb_model::{
    AuthMode, Code, Configured, Detail, Failure, OnConflict, Right, SqlErrorKind, SqlParams, SqlQuery, SqlResult,
    TransactionMode, Value, Write,
};
use ddb_protocol::{LineFormat, Login};
use ddb_replication::Group;
use ddb_world::Origin;

const PASSWORD: &str = "correct horse battery";
const TIMEOUT: Duration = Duration::from_secs(30);

const LOGIN: Operation = Operation { verb: "LOGIN", access: Access::Anybody, audit: None, ..Operation::SQL };
const ADMIN: Operation = Operation { access: Access::Admin, manages_logins: true, ..Operation::SQL };

fn deadline() -> Instant {
    Instant::now() + TIMEOUT
}

struct Node {
    service: Arc<Service>,
    /// A session with all rights.
    root: Session,
    _directory: TempDir,
}

impl Node {
    /// A node with a table `accounts`, in which 1 and 2 have a balance of 100.
    async fn start() -> Node {
        // tracing caches a call site as disabled if a thread without a subscriber reaches it first.
        let _ = tracing::subscriber::set_global_default(tracing_subscriber::fmt().with_writer(io::sink).finish());
        let directory = tempfile::tempdir().unwrap();
        let nodes = vec![NodeConfig { id: 1, address: "http://127.0.0.1:0".into(), role: Configured::Master }];
        let group = Group::start(ddb_config::test_config(directory.path(), nodes), 1).await.unwrap();
        while group.known_leader().is_none() {
            group.another_leader(None).await;
        }
        let service = Service::start(group, 1 << 20);
        let mut root = Session::new(service.clone(), Origin::LocalSocket, ADMIN, Instant::now());
        root.authenticate(Credentials::None).await.unwrap();
        let schema = "CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance INTEGER);
                      INSERT INTO accounts VALUES (1, 100), (2, 100)";
        execute(&root, schema).await.unwrap();
        Node { service, root, _directory: directory }
    }

    /// Creates an admin and a user who may write `accounts`, and requires logins.
    async fn require_logins(&self) {
        let options = RequestOptions::new(TIMEOUT);
        for (name, right) in [("root", "admin"), ("sara", "write:accounts")] {
            let change = UserChange::Put { rights: Right::parse_all(&[right]).unwrap(), must_be_new: true };
            self.root.change_user(name, change, Some(PASSWORD.into()), &options).await.unwrap();
        }
        self.root.set_auth(AuthMode::On, &options).await.unwrap();
    }

    async fn log_in(&self, user: &str) -> Session {
        let origin = Origin::Address([10, 0, 0, 7].into());
        let session = Session::new(self.service.clone(), origin, LOGIN, Instant::now());
        let login = Login { user: user.into(), password: PASSWORD.into(), expires: None };
        let (logged_in, _) = session.login(&login, deadline()).await.unwrap();
        finish(&session, "LOGIN", None);
        let mut session = Session::new(self.service.clone(), origin, Operation::SQL, Instant::now());
        session.authenticate(Credentials::Token(logged_in.token)).await.unwrap();
        session
    }

    async fn balances(&self) -> Vec<i64> {
        integers(&execute(&self.root, "SELECT balance FROM accounts ORDER BY id").await.unwrap().results)
    }
}

fn query(text: &str) -> Arc<SqlQuery> {
    Arc::new(SqlQuery { text: text.into(), params: SqlParams::Listed(Vec::new()) })
}

async fn execute(session: &Session, text: &str) -> Result<Committed, Failure> {
    let query = query(text);
    let options = RequestOptions { key: Some(&ddb_world::random_uuid()), ..RequestOptions::new(TIMEOUT) };
    session.execute(&query, &session.parse(&query, deadline()).await?, &options).await
}

async fn execute_in(session: &Session, transaction: &mut Transaction, text: &str) -> Result<Vec<i64>, Failure> {
    let statements = Arc::new(Statements::parse(&query(text))?);
    Ok(integers(&transaction.execute(session, &statements, deadline()).await?))
}

fn integers(results: &[SqlResult]) -> Vec<i64> {
    let integer = |value: &Value| if let Value::Int(number) = value { *number } else { panic!("{value:?}") };
    results.iter().flat_map(|result| result.rows.iter().flatten().map(integer)).collect()
}

fn finish(session: &Session, verb: &str, error: Option<&Failure>) {
    session.finish(&Outcome { verb, object: "test", status: 0, error, revision: None }, Vec::new);
}

/// The log of this thread.
#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Log {
    fn capture() -> (Log, tracing::subscriber::DefaultGuard) {
        let log = Log::default();
        let writer = log.clone();
        (log, tracing::subscriber::set_default(tracing_subscriber::fmt().with_writer(move || writer.clone()).finish()))
    }

    /// The user, the action, the details and the missing right of each line of the audit log.
    fn audit(&self) -> Vec<serde_json::Value> {
        let text = String::from_utf8(self.0.lock().clone()).unwrap();
        let lines = text.lines().filter_map(|line| line.find("audit {").map(|at| &line[at + "audit ".len()..]));
        let fields = |line: serde_json::Value| json!([line["user"], line["did"], line["details"], line["lacks"]]);
        lines.map(|line| fields(serde_json::from_str(line).unwrap())).collect()
    }
}

#[tokio::test]
async fn interleaved_transactions_conflict_and_the_commit_is_audited() {
    let (log, _capture) = Log::capture();
    let node = Node::start().await;
    node.require_logins().await;
    node.service.reconfigure(&Config { audit: "writes".into(), ..node.service.group.config().clone() });
    let (mut first, second) = (node.log_in("sara").await, node.log_in("sara").await);
    let (mut a, mut b) = (first.begin(deadline()).await.unwrap(), second.begin(deadline()).await.unwrap());
    // Each takes 150 from one account, because the sum of both covers it.
    for (session, transaction) in [(&first, &mut a), (&second, &mut b)] {
        assert_eq!(execute_in(session, transaction, "SELECT sum(balance) FROM accounts").await.unwrap(), [200]);
    }
    execute_in(&first, &mut a, "UPDATE accounts SET balance = balance - 150 WHERE id = 1").await.unwrap();
    execute_in(&second, &mut b, "UPDATE accounts SET balance = balance - 150 WHERE id = 2").await.unwrap();
    assert_eq!(execute_in(&first, &mut a, "SELECT balance FROM accounts").await.unwrap(), [-50, 100]);
    assert_eq!(node.balances().await, [100, 100]);

    first.start(Operation::SQL).await.unwrap();
    a.commit(&first, None, deadline()).await.unwrap();
    finish(&first, "COMMIT", None);
    assert_eq!(execute_in(&second, &mut b, "SELECT balance FROM accounts").await.unwrap(), [100, -50]);
    let conflict = b.commit(&second, None, deadline()).await.unwrap_err();
    finish(&second, "COMMIT", Some(&conflict));
    assert_eq!(conflict.code, Code::Conflict);
    assert_eq!(node.balances().await, [-50, 100]);

    first.start(Operation::SQL).await.unwrap();
    finish(&first, "EXECUTE", Some(&execute(&first, "DROP TABLE accounts").await.unwrap_err()));
    let login = json!(["sara", "LOGIN test", null, null]);
    let commit = json!(["sara", "COMMIT test", ["update accounts"], null]);
    let refusal = json!(["sara", "EXECUTE test", ["drop table accounts"], "schema:accounts"]);
    assert_eq!(log.audit(), [login.clone(), login, commit, refusal]);
}

#[tokio::test]
async fn a_failed_statement_aborts_its_transaction() {
    let node = Node::start().await;
    for failing in ["INSERT INTO accounts VALUES (4, 0), (1, 0)", "DELETE FROM accounts; COMMIT"] {
        let mut transaction = node.root.begin(deadline()).await.unwrap();
        execute_in(&node.root, &mut transaction, "INSERT INTO accounts (balance) VALUES (7)").await.unwrap();
        assert_eq!(execute_in(&node.root, &mut transaction, "SELECT last_insert_rowid()").await.unwrap(), [3]);
        execute_in(&node.root, &mut transaction, failing).await.unwrap_err();
        let aborted = Some(&Detail::Sql(SqlErrorKind::TransactionState));
        assert_eq!(execute_in(&node.root, &mut transaction, "SELECT 1").await.unwrap_err().detail(), aborted);
        assert_eq!(transaction.commit(&node.root, None, deadline()).await.unwrap_err().detail(), aborted);
        assert_eq!(node.balances().await, [100, 100]);
    }
}

#[tokio::test]
async fn an_open_transaction_ends_with_its_rights() {
    let node = Node::start().await;
    node.require_logins().await;
    let session = node.log_in("sara").await;
    let (mut reader, mut writer) = (session.begin(deadline()).await.unwrap(), session.begin(deadline()).await.unwrap());
    let mut prober = session.begin(deadline()).await.unwrap();
    execute_in(&session, &mut writer, "DELETE FROM accounts").await.unwrap();
    let revoke = UserChange::Alter { grant: [].into(), revoke: Right::parse_all(&["write:accounts"]).unwrap() };
    node.root.change_user("sara", revoke, None, &RequestOptions::new(TIMEOUT)).await.unwrap();
    assert_eq!(
        execute_in(&session, &mut reader, "SELECT balance FROM accounts").await.unwrap_err().code,
        Code::Forbidden
    );
    let duplicate = execute_in(&session, &mut prober, "INSERT INTO accounts VALUES (1, 0)").await;
    assert_eq!(duplicate.unwrap_err().code, Code::Forbidden);
    assert_eq!(writer.commit(&session, None, deadline()).await.unwrap_err().code, Code::Forbidden);
    assert_eq!(node.balances().await, [100, 100]);
}

#[tokio::test]
async fn sql_errors_have_a_kind_and_a_position() {
    use SqlErrorKind::*;
    let node = Node::start().await;
    for (statement, kind) in [
        ("UPDATE accounts SET SET", Syntax),
        ("SELECT 'open", Syntax),
        ("UPDATE accounts SET balance = nothing_like_it(1)", UndefinedFunction),
        ("SELECT abs(1, 2)", UndefinedFunction),
        ("SELECT id FROM accounts a, accounts b", AmbiguousColumn),
        ("SELECT abs(-9223372036854775807 - 1)", NumericOverflow),
        ("CREATE TEMP TRIGGER t AFTER INSERT ON accounts BEGIN SELECT 1; END", Unsupported),
    ] {
        let failure =
            execute(&node.root, &format!("DELETE FROM accounts WHERE id = 1;\n\n{statement}")).await.unwrap_err();
        let (part, line) = (failure.position().part, failure.position().line);
        assert_eq!((failure.code, failure.detail()), (Code::BadSql, Some(&Detail::Sql(kind))), "{failure}");
        assert_eq!((part, line), (Some(ddb_model::Part::Statement(1)), Some(3)), "{failure}");
    }
}

#[tokio::test]
async fn a_resumed_import_does_not_join_the_last_command() {
    let node = Node::start().await;
    let last = execute(&node.root, "CREATE TABLE t (id INTEGER PRIMARY KEY, v)").await.unwrap().revision;
    let import = |on_conflict| Import {
        table: "t",
        replacement: None,
        format: ImportFormat::Lines(LineFormat::Jsonl, None),
        formats: None,
        on_conflict,
        id_column: None,
        generate_ids: None,
        append: false,
        max_errors: 0,
        limits: UploadLimits { row_bytes: 1 << 20, idle_timeout: TIMEOUT },
    };
    let run = async |rows: u32, on_conflict| {
        let lines: String = (0..rows).map(|id| format!("{{\"id\":{id}}}\n")).collect();
        let (mut upload, options) = (stream::iter([Ok(lines.into())]), RequestOptions::new(TIMEOUT));
        node.root.import(&import(on_conflict), &mut upload, &options).await.map_err(|error| error.failure).unwrap()
    };
    assert_eq!(run(1_000, OnConflict::Error).await.command, Some(last + 1));
    let unrelated = execute(&node.root, "DELETE FROM accounts WHERE id = 1").await.unwrap().revision;
    // Its first batch is there already. If it continued `unrelated`, undoing that would delete its rows.
    assert_eq!(run(1_001, OnConflict::Same).await.command, Some(unrelated + 1));
}

#[tokio::test]
async fn concurrent_writes_to_one_row_get_consecutive_values_and_ids() {
    let node = Node::start().await;
    execute(&node.root, "CREATE TABLE events (id INTEGER PRIMARY KEY, balance INTEGER)").await.unwrap();
    let text = "UPDATE accounts SET balance = balance + 1 WHERE id = 1;
                INSERT INTO events (balance) SELECT balance FROM accounts WHERE id = 1 RETURNING balance";
    let answers = futures::future::join_all((0..32).map(|_| execute(&node.root, text))).await;
    let mut balances: Vec<i64> = answers.into_iter().flat_map(|answer| integers(&answer.unwrap().results)).collect();
    balances.sort_unstable();
    assert_eq!(balances, (101..=132).collect::<Vec<_>>());
    assert_eq!(node.balances().await, [132, 100]);
}

#[tokio::test]
async fn a_write_that_is_too_slow_for_its_thread_takes_effect_once() {
    let node = Node::start().await;
    let text = "WITH c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 500000)
                UPDATE accounts SET balance = balance + (SELECT min(x) FROM c) WHERE id = 1";
    execute(&node.root, text).await.unwrap();
    let hash = sql::TextHash::of(&query(text)).unwrap();
    assert_eq!(node.service.behaviors.get(hash), Some(sql::Behavior::Slow));
    assert_eq!(node.balances().await, [101, 100]);
}

fn update_of_first_account() -> Write {
    let body = json!({"operations": [{"update": {"table": "accounts", "row_id": "1", "data": {"balance": 7}}}]});
    ddb_protocol::parse_transaction(body.to_string().as_bytes()).unwrap()
}

#[tokio::test]
async fn a_command_with_triggers_frees_its_locks_while_an_open_transaction_blocks_it() {
    let node = Node::start().await;
    let root = &node.root;
    let schema =
        "CREATE TABLE log (n INT); CREATE TRIGGER logs AFTER UPDATE ON accounts BEGIN INSERT INTO log VALUES (1); END";
    execute(root, schema).await.unwrap();
    let open = root.begin_transaction(TransactionMode::Immediate, deadline()).await.unwrap();
    let query = Arc::unwrap_or_clone(query("DELETE FROM accounts WHERE id = 2"));
    let request = ddb_protocol::SqlRequest { query, may_write: true, settings: Default::default() };
    root.execute_in_transaction(open, request, deadline()).await.unwrap();

    // The command finds the table locked, and is the next to lock it.
    let tables = ["accounts".to_string()];
    let guards = node.service.table_locks.lock(&tables, deadline()).await;
    let write = update_of_first_account();
    let mut command = root.propose_with_triggers(Sender::Client(&root.requester), &write, None, deadline());
    assert!((&mut command).now_or_never().is_none());
    drop(guards);
    tokio::select! {
        biased;
        answer = &mut command => panic!("the command kept its lock until it ended: {answer:?}"),
        guards = node.service.table_locks.lock(&tables, deadline()) => assert!(guards.is_some()),
    }
    root.commit_transaction(open, deadline()).await.unwrap();
    command.await.unwrap();
    assert_eq!(node.balances().await, [7]);
}

#[tokio::test]
async fn a_command_with_triggers_holds_all_writes_if_its_reads_cannot_be_checked() {
    let node = Node::start().await;
    let root = &node.root;
    let schema = "CREATE TABLE other (n INT); CREATE TABLE log (n INT);
        WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 2000) INSERT INTO log SELECT n FROM c;
        CREATE TRIGGER logs AFTER UPDATE ON accounts BEGIN INSERT INTO log SELECT sum(n) FROM log; END";
    execute(root, schema).await.unwrap();
    let sender = Sender::Client(&root.requester);
    let insert = query("INSERT INTO other VALUES (1)");
    let statements = Arc::new(Statements::parse(&insert).unwrap());
    let write = update_of_first_account();
    let mut command = root.propose_with_triggers(sender, &write, None, deadline());
    // Between any two steps of the command, another table changes and the history is trimmed, until that is held back.
    let answer = loop {
        if let Some(answer) = (&mut command).now_or_never() {
            break answer;
        }
        if let Err(failure) = root.execute(&insert, &statements, &RequestOptions::new(Duration::from_millis(300))).await
        {
            assert_eq!(failure.code, Code::Timeout);
            break command.await;
        }
        root.propose_as_is(sender, &Write::TrimHistory { through: u64::MAX }, None, deadline()).await.unwrap();
    };
    answer.unwrap();
    assert_eq!(node.balances().await, [7, 100]);
}

#[tokio::test]
async fn a_large_write_warns_if_the_history_cannot_be_read() {
    let node = Node::start().await;
    let unapplied = node.service.group.local().revision() + 1;
    let warning = request::history_lost(&node.root, unapplied, 1_000_000, Instant::now()).await.unwrap();
    assert!(warning.starts_with(&format!("could not tell whether revision {unapplied} fits")), "{warning}");
}
