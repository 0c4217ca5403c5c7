//! Tests that every route refuses a user without its right, also if the right is revoked while the body of the request
//! or of the answer is on its way. A new route does not compile until `case` has a request for it.

use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpSocket, TcpStream};

use super::Server;
use crate::Limits;
use crate::routing::{Endpoint, ROUTES, Route};
use ddb_service::Access;

/// What a request needs if it needs no right.
const NOTHING: &str = "nothing";
const LOGIN: &str = "a login";

/// The revision of the row in the table `t`.
const INSERTED: u64 = 2;

/// The right, the query and the body of a request to a route. Answers that can be streams are about the table `big`,
/// which no socket can buffer. All others are about `t`.
fn case(endpoint: Endpoint) -> (&'static str, &'static str, Value) {
    use Endpoint as E;
    let (none, data) = (Value::Null, json!({"data": {"x": "a"}}));
    let row = json!({"table_name": "t", "row_id": 7, "data": {"x": "a"}});
    match endpoint {
        E::Livez | E::Readyz | E::Root | E::Asset | E::Peer | E::ShardCall | E::Login => (NOTHING, "", none),
        E::History | E::ListTables | E::Status | E::Nodes | E::Version | E::OpenApi => (LOGIN, "", none),
        E::AllCommands | E::ListShards | E::Logout | E::Whoami | E::ListTokens => (LOGIN, "", none),
        E::ListDatabases => (LOGIN, "", none),
        E::CreateDatabase => ("admin", "", json!({"name": "new"})),
        E::UndropDatabase => ("admin", "", json!({"dropped": false})),
        E::DropDatabase => ("admin", "", none),
        E::Hrana2 | E::Hrana3 | E::Health => (NOTHING, "", none),
        E::ForgetArchives | E::ListTransactions | E::AbortTransaction => ("admin", "", none),
        E::Activity | E::Cancel | E::Statements => ("admin", "", none),
        // Earlier routes have emptied `t`.
        E::PlainBatch => ("write:big", "", json!({"statements": ["SELECT 1", "UPDATE big SET x = x WHERE id = 1"]})),
        E::BeginTransaction => (LOGIN, "mode=deferred", none),
        E::KeepTransaction | E::CommitTransaction | E::RollBackTransaction => (LOGIN, "", none),
        // The refusals of their statements come with status 200.
        E::Pipeline2 | E::Pipeline3 => (LOGIN, "", json!({"requests": []})),
        E::Cursor => (LOGIN, "", json!({"batch": {"steps": []}})),
        E::PreviewImport => (LOGIN, "", json!({"id": 8, "x": "a"})),
        E::GetRow | E::TableHistory | E::RowHistory | E::DescribeTable => ("read:t", "", none),
        E::Rows | E::Export => ("read:big", "", none),
        E::Dump => ("read:big", "table=big", none),
        E::SearchV0 => ("read:big", "table=big", none),
        E::TableChanges => ("read:big", "initial=true&follow=false", none),
        E::Changes => ("read:big", "table=big&initial=true&follow=false", none),
        // The word `other` is the name of a table, which the query does not read.
        E::QuerySql => ("read:big", "query=SELECT%20x%20AS%20other%20FROM%20big", none),
        E::Sql => ("read:big", "", json!({"query": "SELECT x AS other FROM big"})),
        E::InsertV0 => ("insert:t", "", row),
        E::InsertNew => ("insert:t", "", data),
        E::Import => ("insert:t", "", json!({"id": 8, "x": "a"})),
        E::PutRow | E::PatchRow => ("write:t", "", data),
        E::UpdateV0 => ("write:t", "", row),
        E::DeleteV0 => ("write:t", "", json!({"table_name": "t", "row_id": 7})),
        E::UpdateRows => ("write:t", "all=true", data),
        E::DeleteRows => ("write:t", "all=true", none),
        E::DeleteRow | E::BeginReplacement | E::DropReplacement => ("write:t", "", none),
        E::EndReplacement => ("write:t", "yes=true", none),
        E::Transaction => ("write:t", "", json!({"operations": [{"delete": {"table": "t", "row_id": 7}}]})),
        E::Undo => ("write:t", "", json!({"revision": INSERTED, "on_conflict": "skip"})),
        E::CreateTableV0 => ("schema:t", "", json!({"table_name": "t", "columns": ["id"]})),
        E::CreateTable => ("schema:t", "", json!({"name": "t", "columns": ["id"]})),
        E::AlterTable => ("schema:t", "", json!({"changes": [{"add": "y"}]})),
        E::CreateIndex => ("schema:t", "", json!({"columns": ["x"]})),
        E::DropTable | E::DropIndex => ("schema:t", "", none),
        E::Verify | E::Upgrade | E::Slow | E::Load | E::Metrics => ("monitor", "", none),
        E::ArchivePoint | E::ArchiveSnapshot => ("archive", "", none),
        E::ArchiveLog => ("archive", "after=0&to=1", none),
        E::ConfirmArchive => ("archive", "", json!({"id": 1, "interval_ms": 1, "shards": []})),
        E::Backup => ("backup", "", none),
        E::Logs | E::Reload | E::RemoveNode | E::ListUsers | E::GetUser | E::DropUser | E::GetAuth => {
            ("admin", "", none)
        }
        E::RevokeToken => ("admin", "user=7", none),
        E::LimitHistory => ("admin", "", json!({"keep": "7d"})),
        E::ChangeNodes => ("admin", "", json!({"remove": [7]})),
        E::AddShard => ("admin", "", json!({"id": 0, "address": ""})),
        E::BeginMove => ("admin", "", json!({"tables": ["t"], "shards": [0]})),
        E::RemoveShard | E::CancelMove => ("admin", "", none),
        E::Lead => ("admin", "", json!({"id": 1})),
        E::FinishUpgrade => ("admin", "", json!({})),
        // Its body is a backup of `t`.
        E::Restore => ("admin", "table=t&as=copy", none),
        E::PutUser => ("admin", "", json!({"rights": []})),
        E::PatchUser => ("admin", "", json!({"grant": ["read"]})),
        E::CreateToken => ("admin", "", json!({"name": "n", "user": "root", "rights": ["read"]})),
        E::SetAuth => ("admin", "", json!({"mode": "on"})),
        #[cfg(feature = "next-edition")]
        E::Truncate => ("write:t", "", none),
    }
}

/// The most that a user can have without `right`.
fn all_but(right: &str) -> Vec<String> {
    let rights = match right.split_once(':') {
        Some(("read", table)) => format!("insert:{table} schema:other monitor backup archive"),
        Some(("insert", table)) => format!("read:{table} schema:other monitor backup archive"),
        Some(("write", table)) => format!("read:{table} insert:{table} schema:other monitor backup archive"),
        Some((_, table)) => format!("write:{table} schema:other monitor backup archive"),
        None => "schema monitor backup archive".replace(right, ""),
    };
    rights.split_whitespace().map(String::from).collect()
}

/// A request whose head was sent.
struct Exchange(BufReader<TcpStream>);

impl Exchange {
    /// The next head of an answer: its status, and whether the body is a stream.
    async fn head(&mut self) -> (u16, bool) {
        let mut head = String::new();
        while self.0.read_line(&mut head).await.unwrap() > 2 {}
        (head.split(' ').nth(1).unwrap().parse().unwrap(), head.contains("transfer-encoding: chunked"))
    }

    async fn rest(mut self) -> Vec<u8> {
        let mut rest = Vec::new();
        // An answer that is interrupted may end with a reset.
        let _ = self.0.read_to_end(&mut rest).await;
        rest
    }

    /// Whether a stream arrives to its end, without an error in its last line.
    async fn arrives_whole(self) -> bool {
        let rest = self.rest().await;
        let end = String::from_utf8_lossy(&rest[rest.len().saturating_sub(300)..]);
        end.ends_with("\r\n0\r\n\r\n") && !end.contains(r#"{"error":{"code":"forbidden""#)
    }
}

/// A server that requires logins, with a user `u` who gets its rights through a role.
struct Closed {
    server: Server,
    admin: String,
    backup: Vec<u8>,
    /// The named database of all requests, if they have one.
    database: Option<&'static str>,
    /// What its rights begin with: its name, or a pattern.
    prefix: Option<&'static str>,
}

impl Closed {
    async fn start(database: Option<&'static str>, prefix: Option<&'static str>) -> Closed {
        let server = Server::start(Limits::default()).await;
        let mut closed = Closed { server, admin: String::new(), backup: vec![], database, prefix };
        if let Some(name) = database {
            closed.as_admin("POST", "/v1/databases", json!({"name": name})).await;
        }
        let table = |name: &str| json!({"name": name, "columns": ["id:int", "x"]});
        closed.as_admin("POST", "/v1/tables", table("t")).await;
        assert_eq!(closed.as_admin("PUT", "/v1/tables/t/rows/1", json!({"data": {}})).await["revision"], INSERTED);
        closed.as_admin("POST", "/v1/tables", table("other")).await;
        closed.as_admin("POST", "/v1/tables", table("big")).await;
        // Backups are compressed, within a window that is smaller than this.
        let noise: String =
            (0..6_000_u32).map(|n| format!("{:032x}", xxhash_rust::xxh3::xxh3_128(&n.to_le_bytes()))).collect();
        for id in 0..48 {
            closed.as_admin("PUT", &format!("/v1/tables/big/rows/{id}"), json!({"data": {"x": noise}})).await;
        }
        // HTTP/1.0 has no chunks.
        let mut backup = closed.send(&format!("GET {} HTTP/1.0\r\n\r\n", closed.path("/v1/backup?table=t"))).await;
        assert_eq!(backup.head().await.0, 200);
        closed.backup = backup.rest().await;
        let password = "correct horse battery";
        closed.as_admin("PUT", "/v1/users/root", json!({"rights": ["admin"], "password": password})).await;
        let login = closed.as_admin("POST", "/v1/login", json!({"user": "root", "password": password})).await;
        closed.admin = login["token"].as_str().unwrap().into();
        closed.as_admin("PUT", "/v1/auth", json!({"mode": "on"})).await;
        closed.as_admin("PUT", "/v1/users/u", json!({"rights": ["admin"]})).await;
        closed
    }

    fn path(&self, route: &str) -> String {
        self.database.map_or(route.into(), |name| format!("/db/{name}{route}"))
    }

    /// A right in the database of the requests, if it can be limited to that.
    fn own(&self, right: &str) -> String {
        match self.prefix {
            Some(name) if !["monitor", "archive"].contains(&right) => format!("{name}/{right}"),
            _ => right.into(),
        }
    }

    /// The right that a request to `route` needs.
    fn needed(&self, route: &Route, right: &str) -> String {
        if route.is_of_cluster() && !route.supervises() || right == LOGIN { right.into() } else { self.own(right) }
    }

    async fn as_admin(&self, method: &str, path: &str, body: Value) -> Value {
        let bearer = format!("Bearer {}", self.admin);
        let headers = Vec::from_iter((!self.admin.is_empty()).then_some(("authorization", bearer.as_str())));
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let answer = self.server.send(method, &self.path(path), &headers, &body).await;
        assert!(answer.status < 300, "{method} {path}: {}", answer.body);
        answer.json()
    }

    async fn set_rights(&self, rights: Vec<String>) {
        self.as_admin("PUT", "/v1/users/role", json!({"rights": rights})).await;
    }

    /// A new token with this right, and one that no request needs.
    async fn grant(&self, right: &str) -> (String, String) {
        self.set_rights([right.into(), self.own("read:other")].into_iter().filter(|own| own != LOGIN).collect()).await;
        let name = ddb_world::random_uuid();
        let made = self.as_admin("POST", "/v1/tokens", json!({"name": name, "user": "u", "rights": ["as:role"]})).await;
        (name, made["token"].as_str().unwrap().into())
    }

    /// Takes the right from a token, and returns the status of its requests from now on.
    async fn revoke(&self, route: &Route, name: &str) -> u16 {
        let (right, ..) = case(route.endpoint);
        if right == LOGIN {
            self.as_admin("DELETE", &format!("/v1/tokens/{name}?user=u"), Value::Null).await;
            return 401;
        }
        let mut rights: Vec<String> = all_but(right).iter().map(|right| self.own(right)).collect();
        rights.extend(["elsewhere/admin", "shop-%/admin", "s%/create"].map(String::from));
        rights.extend(self.database.map(|_| "schema".into()));
        rights
            .extend(self.database.filter(|_| route.is_of_cluster() && !route.supervises()).map(|_| self.own("admin")));
        self.set_rights(rights).await;
        403
    }

    async fn send(&self, head: &str) -> Exchange {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_recv_buffer_size(64 << 10).unwrap();
        let mut stream = socket.connect(self.server.address).await.unwrap();
        stream.write_all(head.as_bytes()).await.unwrap();
        Exchange(BufReader::new(stream))
    }

    /// Sends the request of a route. If it has a body, `meanwhile` runs after the server has asked for that.
    async fn ask(&self, route: &Route, token: &str, meanwhile: impl AsyncFnOnce()) -> (u16, Option<Exchange>) {
        let (right, query, body) = case(route.endpoint);
        let body = match body {
            _ if route.endpoint == Endpoint::Restore => self.backup.clone(),
            Value::Null => Vec::new(),
            body => body.to_string().into(),
        };
        let name = |part| match part {
            "{table}" => right.split_once(':').map_or("t", |(_, table)| table),
            "{index}" | "{replacement}" => "x",
            part if part.starts_with('{') => "7",
            part => part,
        };
        let path = self.path(&route.path.split('/').map(name).collect::<Vec<_>>().join("/"));
        let mut head = format!("{} {path}?{query} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n", route.method);
        if !token.is_empty() {
            head += &format!("authorization: Bearer {token}\r\n");
        }
        if !body.is_empty() {
            head += &format!("expect: 100-continue\r\ncontent-length: {}\r\n", body.len());
        }
        let mut exchange = self.send(&format!("{head}\r\n")).await;
        let (mut status, mut is_stream) = exchange.head().await;
        if status == 100 {
            meanwhile().await;
            // The server may have refused the request, and closed the connection.
            let _ = exchange.0.write_all(&body).await;
            (status, is_stream) = exchange.head().await;
        }
        (status, is_stream.then_some(exchange))
    }

    /// Checks a route that needs `right`; returns whether its answer is a stream.
    async fn check(&self, route: &Route, right: &str) -> bool {
        let what = format!("{} {}", route.method, route.path);
        let ask = async |token: &str| self.ask(route, token, async || {}).await;
        assert_eq!(ask("").await.0, 401, "{what} without a login");
        let (name, token) = self.grant(right).await;
        if self.database.is_some() && !route.is_of_cluster() {
            self.set_rights(
                ["schema", "monitor", "archive", "elsewhere/admin", "shop-%/admin", "%/create"]
                    .map(String::from)
                    .into(),
            )
            .await;
            assert_eq!(ask(&token).await.0, 403, "{what} without any right in its database");
        }
        let refused = self.revoke(route, &name).await;
        assert_eq!(ask(&token).await.0, refused, "{what} without {right}");
        let (name, token) = self.grant(right).await;
        let mut has_body = false;
        let revoke = async || has_body = self.revoke(route, &name).await == refused;
        let (status, stream) = self.ask(route, &token, revoke).await;
        let (status, stream) = if has_body {
            assert_eq!(status, refused, "{what} after {right} was revoked during the request");
            ask(&self.grant(right).await.1).await
        } else {
            (status, stream)
        };
        assert!(!matches!(status, 401 | 403 | 500), "{what} with {right}: {status}");
        let Some(stream) = stream else { return false };
        self.set_rights(vec![right.into()]).await;
        assert!(stream.arrives_whole().await, "{what} ended with another right than {right}");
        let (name, token) = self.grant(right).await;
        let stream = ask(&token).await.1.unwrap();
        self.revoke(route, &name).await;
        assert!(!stream.arrives_whole().await, "{what} went on without {right}");
        true
    }
}

#[tokio::test]
async fn every_route_and_stream_refuses_a_user_without_its_right() {
    check_all_routes(None, None).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn no_right_in_another_database_opens_a_route_of_a_named_one() {
    check_all_routes(Some("shop"), Some("shop")).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn a_pattern_opens_the_same_routes_as_a_name() {
    check_all_routes(Some("shop"), Some("sh%")).await;
}

async fn check_all_routes(database: Option<&'static str>, prefix: Option<&'static str>) {
    let closed = Closed::start(database, prefix).await;
    let mut routes: Vec<&Route> = ROUTES.iter().collect();
    // The first needs the row of `t` unchanged, and the last removes the table.
    routes.sort_by_key(|route| (route.endpoint != Endpoint::Undo, route.endpoint == Endpoint::DropTable));
    let mut streams = Vec::new();
    for route in routes {
        let (right, ..) = case(route.endpoint);
        assert_eq!(right == NOTHING, route.access == Access::Anybody, "{route:?}");
        if right != NOTHING && closed.check(route, &closed.needed(route, right)).await {
            streams.push(route.endpoint);
        }
    }
    use Endpoint::{Backup, Changes, Dump, Export, QuerySql, Rows, SearchV0, Sql, TableChanges};
    for endpoint in
        [SearchV0, Rows, Export, TableChanges, Changes, Sql, Backup, Dump, QuerySql, Endpoint::ArchiveSnapshot]
    {
        assert!(streams.contains(&endpoint), "{endpoint:?} was not tested as a stream");
    }
    closed.server.stop().await;
}
