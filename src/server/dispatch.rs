//! Processing a request: admission, routing, reading the body, the handler, and metrics.

use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use futures::{FutureExt as _, Stream, future};
use hyper::header::{ACCEPT_ENCODING, AUTHORIZATION, CONNECTION, HOST, HeaderValue};
use hyper::upgrade::OnUpgrade;
use hyper::{HeaderMap, Method, StatusCode};
use tokio::time::Instant;
use warp::reply::Response;

use super::app::App;
use super::auth::audit::{Answered, Audit};
use super::auth::credentials::{Credentials, Sender, authorization};
use super::auth::details::{self, Details};
use super::auth::revoked::{ReadsTables, until_revoked};
use super::body;
use super::body::Received;
use super::connection::caller::{origin, shown};
use super::connection::listen::Unusual;
use super::handlers::{
    activity, backup, bulk_change, change_feed, cluster, export, history, import, login, members, peer, read,
    replace_table, restore, search, sql, undo, users, write,
};
use super::params::Params;
use super::request::{RequestContext, check_headers, host, is_encoded};
use super::routes::{BodyKind, Endpoint, Found, Route, find};
use super::slow_log::{Trace, Wait};
use super::{Limits, assets, openapi, reply};
use crate::model::{Actor, AuthMode, Code, Failure, PutMode, check_name, check_row_id, excerpt};
use crate::protocol::{
    decode_segment, parse_create_table, parse_create_table_v0, parse_delete, parse_insert, parse_update,
};
use crate::tls::Shown;

/// The parts of a request.
pub(super) struct Request<S> {
    pub(super) method: Method,
    pub(super) path: warp::path::FullPath,
    pub(super) query: String,
    pub(super) headers: HeaderMap,
    pub(super) unusual: Unusual,
    pub(super) upgrade: Option<OnUpgrade>,
    pub(super) body: S,
}

/// What has become known about a request while it was handled.
#[derive(Default)]
struct Progress {
    sender: Sender,
    /// Whether the body was read completely.
    consumed: bool,
    /// The body, unless the handler reads it.
    body: Bytes,
}

impl App {
    /// Answers any request.
    pub(super) async fn answer<S, B, E>(self: Arc<App>, mut request: Request<S>) -> Response
    where
        S: Stream<Item = Result<B, E>> + Unpin + Send + 'static,
        B: Buf + Send + 'static,
        E: Send + 'static,
    {
        let began = Instant::now();
        let (method, path) = (request.method.as_str(), request.path.as_str());
        let reads = matches!(request.method, Method::GET | Method::HEAD | Method::OPTIONS);
        let mut progress = Progress::default();
        let pages = self.live.pages();
        let site = pages.site(&request.headers);
        let (route, mut response) = match find(method, path) {
            Found::Route(route, names) => {
                let (names, trace) = (named(route, names), Trace::begin(&self.live.slow, route, began));
                let answer = match catch_panic(self.handle(route, names, &mut request, &trace, &mut progress)).await {
                    Ok(answer) => answer,
                    Err(mut failure) => {
                        if let Some(table) = table_in(request.path.as_str(), route) {
                            failure = self.gate.redact(&progress.sender.by, &table, failure);
                        }
                        self.refused(&App::worded(failure, &request), route.is_write())
                    }
                };
                self.tell(route, &request, &progress, &answer);
                let answer = until_revoked(answer, &self, route, &progress.sender, || tables_in(&request, route));
                trace.answered(answer.status().as_u16(), || table_in(request.path.as_str(), route));
                (Some(route), answer)
            }
            Found::Allow(allow) if request.method == Method::OPTIONS => {
                let answer = self.check_page(None, &request).map(|()| pages.methods(&allow, site.is_some()));
                (None, answer.unwrap_or_else(|failure| reply::failure(&failure, false)))
            }
            Found::Allow(allow) => (None, reply::method_not_allowed(method, path, &allow, !reads)),
            Found::Nothing => (None, reply::failure(&no_such_path(path), !reads)),
        };
        if !progress.consumed && body::expected(&request.headers) {
            body::linger(request.body);
        }
        if response.status() == StatusCode::UNSUPPORTED_MEDIA_TYPE && is_encoded(&request.headers) {
            response.headers_mut().insert(ACCEPT_ENCODING, HeaderValue::from_static("identity"));
        }
        let in_place = request.unusual.reserve && !route.is_some_and(Route::is_vital);
        let ends = self.group.is_ending() && response.status() != StatusCode::SWITCHING_PROTOCOLS;
        if in_place || ends {
            // Reserved connections are for others, and clients should leave a node that is about to stop.
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        pages.share(&mut response, site);
        response.headers_mut().insert(reply::DDB_NODE, self.node_header.clone());
        let (status, took) = (response.status().as_u16(), began.elapsed());
        self.meter.answered(route, status, took);
        self.load.answered(route, status, took);
        response
    }

    /// Reads and handles a request for `route`.
    async fn handle<S, B, E>(
        &self,
        route: &'static Route,
        names: Result<[String; 2], Failure>,
        request: &mut Request<S>,
        trace: &Arc<Trace>,
        Progress { sender, consumed, body }: &mut Progress,
    ) -> Result<Response, Failure>
    where
        S: Stream<Item = Result<B, E>> + Unpin,
        B: Buf,
    {
        self.check_page(Some(route), request)?;
        admit(route, request.unusual)?;
        // Peers without a cluster key do not use TLS.
        if route.endpoint != Endpoint::Peer {
            self.check_tls(&request.headers)?;
        }
        self.identify(route, &request.headers, sender).await?;
        let [table, row_id] = names?;
        let mut began = trace.began();
        let params = Params::parse(&request.query, route.params)?;
        check_headers(route, &request.headers)?;
        let received = match route.body {
            BodyKind::Nothing | BodyKind::Lines | BodyKind::Backup => Received::default(),
            BodyKind::Json | BodyKind::JsonOrForm => {
                let limits = Limits { body: route.body_limit().unwrap_or(self.limits.body), ..self.limits };
                let receive = body::receive(&mut request.body, &request.headers, &limits, &self.large);
                let received = trace.waits(Wait::Body, receive).await?;
                (*consumed, *body) = (true, received.bytes.clone());
                if route.need().is_some() && self.group.auth_mode() == AuthMode::On {
                    // The right may have been revoked while the body was on its way.
                    Box::pin(self.gate.check(&sender.by, route.need())).await?;
                }
                // Bodies have their own timeouts; the request's timeout begins once the body has arrived.
                began = Instant::now();
                received
            }
        };
        let deadline = began + params.timeout;
        let headers = std::mem::take(&mut request.headers);
        let upgrade = request.upgrade.take();
        let ask = RequestContext {
            by: sender.by.clone(),
            table,
            row_id,
            params,
            headers,
            body: received.bytes.clone(),
            deadline,
            trace: trace.clone(),
            upgrade,
        };
        match route.body {
            BodyKind::Lines => Box::pin(import::import(self, ask, &mut request.body, consumed)).await,
            BodyKind::Backup => Box::pin(restore::restore(self, ask, &mut request.body, consumed)).await,
            _ => self.route(route.endpoint, ask).await,
        }
    }

    /// Admits or refuses the sender of a request, who is recorded in both cases.
    async fn identify(&self, route: &Route, headers: &HeaderMap, sender: &mut Sender) -> Result<(), Failure> {
        sender.authorization = authorization(headers).cloned();
        let mut admitted = Ok(());
        match self.gate.known(route, headers) {
            Some(known) => sender.by = known,
            None => admitted = Box::pin(self.gate.admit(route, headers, &mut sender.by)).await,
        }
        if let Actor::Token(digest) = &sender.by.actor {
            sender.token = self.group.access().tokens.get(digest).cloned();
        }
        admitted
    }

    /// Notes a client that could use TLS and does not, and refuses it if this node requires TLS.
    fn check_tls(&self, headers: &HeaderMap) -> Result<(), Failure> {
        let shown = shown();
        if matches!(shown, Shown::PlainByChoice | Shown::PlainRefused) {
            self.gate.plain.note(origin(), self.group.now_ms());
        }
        if shown != Shown::PlainRefused {
            return Ok(());
        }
        let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or("host:port");
        Err(Failure::new(Code::TlsRequired, "it speaks TLS only").hint(format!("write https://{}", excerpt(host, 80))))
    }

    /// If a request without a login was refused, the message names the address that requires one.
    fn worded<S>(failure: Failure, request: &Request<S>) -> Failure {
        let host = request.headers.get(HOST).and_then(|host| host.to_str().ok());
        match host {
            Some(host) if failure.code == Code::Unauthenticated && !request.headers.contains_key(AUTHORIZATION) => {
                let scheme = if shown() == Shown::Tls { "https" } else { "http" };
                Failure { message: format!("{scheme}://{} requires a login", excerpt(host, 80)), ..failure }
            }
            _ => failure,
        }
    }

    /// The answer for an error. If the history does not reach back far enough, it includes the beginning of the
    /// history.
    fn refused(&self, failure: &Failure, write: bool) -> Response {
        match self.group.local().history().filter(|_| failure.code == Code::Compacted) {
            Some(history) => reply::failure_with(failure, write, ("oldest", history.oldest)),
            None => reply::failure(failure, write),
        }
    }

    /// Counts a refusal, and writes to the audit log.
    fn tell<S>(&self, route: &Route, request: &Request<S>, progress: &Progress, answer: &Response) {
        let Progress { sender, body, .. } = progress;
        let (level, status) = (self.live.audit(), answer.status().as_u16());
        let is_delayed = status == 429
            && sender.by.actor == Actor::Anonymous
            && self.group.auth_mode() == AuthMode::On
            && matches!(sender.claimed(), Credentials::Password(..));
        // Only the handler of SQL knows what a statement did.
        let due = answer.extensions().get().copied().unwrap_or_else(|| Audit::of(route, status));
        // A login has a line of its own.
        let is_due = level >= if is_delayed { Audit::Changes } else { due } && route.endpoint != Endpoint::Login;
        // Most requests are not logged. A node that waits to join tries again all the time, and is no user.
        if (!is_due && sender.by.trial.is_none() && status < 400) || route.endpoint == Endpoint::Peer {
            return;
        }
        let details = match (answer.extensions().get(), answer.extensions().get()) {
            _ if !is_due => Vec::new(),
            (Some(Details(details)), _) => details.clone(),
            (_, Some(ReadsTables(tables))) => tables.iter().map(|table| format!("table {table}")).collect(),
            _ => details::of_request(route, &request.query, body, sender.user()),
        };
        let details = &details::shortened(&details, status);
        let revision = answer.headers().get(reply::DDB_REVISION).and_then(|value| value.to_str().ok()?.parse().ok());
        let lacks = answer.extensions().get::<reply::Lacks>().map(|reply::Lacks(right)| right.as_str());
        let (method, path) = (request.method.as_str(), request.path.as_str());
        let (node, now_ms, from) = (self.group.id(), self.group.now_ms(), origin());
        let told = Answered { node, now_ms, from, method, path, details, status, lacks, revision };
        self.gate.count_refusals(sender, &told);
        if is_due {
            self.gate.audit(sender, &told);
        }
    }

    /// Refuses requests that a web page may not make.
    fn check_page<S>(&self, route: Option<&Route>, request: &Request<S>) -> Result<(), Failure> {
        let (pages, host) = (self.live.pages(), host(&request.headers, request.unusual.http10)?);
        if let Some(host) = host
            && !route.is_some_and(Route::is_vital)
        {
            // Health checks may use any host name and reveal no data; peers use the node's address.
            pages.check_name(host)?;
        }
        pages.check(&request.method, request.upgrade.is_some(), &request.headers, host)
    }

    /// The handler's future, boxed: inside another future it would be as large as the largest handler, and moved with
    /// every request.
    #[expect(clippy::too_many_lines, reason = "it is a list of the endpoints")]
    fn route(&self, endpoint: Endpoint, ask: RequestContext) -> Work<'_> {
        match endpoint {
            Endpoint::GetRow => Box::pin(read::row(self, ask)),
            Endpoint::PutRow => Box::pin(write::put(self, ask, PutMode::Replace)),
            Endpoint::PatchRow => Box::pin(write::put(self, ask, PutMode::Update)),
            Endpoint::DeleteRow => Box::pin(write::delete(self, ask)),
            Endpoint::InsertV0 => Box::pin(write::row_v0(self, ask, parse_insert, 201)),
            Endpoint::UpdateV0 => Box::pin(write::row_v0(self, ask, parse_update, 200)),
            Endpoint::DeleteV0 => Box::pin(write::row_v0(self, ask, parse_delete, 200)),
            Endpoint::SearchV0 => Box::pin(search::search_v0(self, ask)),
            Endpoint::CreateTableV0 => Box::pin(write::create_table(self, ask, parse_create_table_v0)),
            Endpoint::Rows => Box::pin(search::rows(self, ask)),
            Endpoint::UpdateRows => Box::pin(bulk_change::update(self, ask)),
            Endpoint::DeleteRows => Box::pin(bulk_change::delete(self, ask)),
            Endpoint::Transaction => Box::pin(write::transaction(self, ask)),
            // These read their own bodies: `handle`.
            Endpoint::Import | Endpoint::Restore => at_once(Err(Failure::internal("a request came the wrong way"))),
            Endpoint::BeginReplacement => Box::pin(replace_table::begin(self, ask)),
            Endpoint::EndReplacement => Box::pin(replace_table::end(self, ask)),
            Endpoint::DropReplacement => Box::pin(replace_table::drop(self, ask)),
            Endpoint::Export => Box::pin(export::export(self, ask)),
            Endpoint::TableChanges | Endpoint::Changes => Box::pin(change_feed::changes(self, ask)),
            Endpoint::TableHistory => Box::pin(history::commands(self, ask)),
            Endpoint::RowHistory => Box::pin(history::versions(self, ask)),
            Endpoint::History => Box::pin(history::info(self, ask)),
            Endpoint::LimitHistory => Box::pin(history::limit_history(self, ask)),
            Endpoint::Undo => Box::pin(undo::undo(self, ask)),
            Endpoint::Sql => Box::pin(sql::sql(self, ask)),
            Endpoint::ListTables => Box::pin(read::tables(self, ask)),
            Endpoint::CreateTable => Box::pin(write::create_table(self, ask, parse_create_table)),
            Endpoint::DescribeTable => Box::pin(read::table(self, ask)),
            Endpoint::DropTable => Box::pin(write::drop_table(self, ask)),
            Endpoint::AlterTable => Box::pin(write::alter_table(self, ask)),
            Endpoint::CreateIndex => Box::pin(write::create_index(self, ask)),
            Endpoint::DropIndex => Box::pin(write::drop_index(self, ask)),
            Endpoint::Status => Box::pin(cluster::status(self)),
            Endpoint::Nodes => Box::pin(members::list(self)),
            Endpoint::ChangeNodes => Box::pin(members::change(self, ask)),
            Endpoint::RemoveNode => Box::pin(members::remove(self, ask)),
            Endpoint::Lead => Box::pin(members::set_leader(self, ask)),
            Endpoint::Verify => Box::pin(cluster::verify(self, ask)),
            Endpoint::Upgrade => Box::pin(cluster::upgrade(self)),
            Endpoint::FinishUpgrade => Box::pin(cluster::finish_upgrade(self, ask)),
            Endpoint::Backup => Box::pin(backup::backup(self, ask)),
            Endpoint::QuerySql => Box::pin(sql::query(self, ask)),
            Endpoint::InsertNew => Box::pin(write::insert_new(self, ask)),
            Endpoint::Slow => Box::pin(activity::slow(self, ask)),
            Endpoint::Load => Box::pin(activity::load(self, ask)),
            Endpoint::Logs => Box::pin(activity::logs(self, ask)),
            Endpoint::Reload => Box::pin(cluster::reload(self)),
            Endpoint::Livez => Box::pin(cluster::livez(self, ask)),
            Endpoint::Readyz => Box::pin(cluster::readyz(self, ask)),
            Endpoint::Version => at_once(cluster::version(self)),
            Endpoint::Metrics => at_once(cluster::metrics(self)),
            Endpoint::OpenApi => at_once(openapi::answer()),
            Endpoint::Root => at_once(cluster::root(self, ask)),
            Endpoint::Asset => at_once(assets::asset(&ask.table, &ask.headers)),
            Endpoint::Peer => Box::pin(peer::connect(self, ask)),
            Endpoint::Login => Box::pin(login::login(self, ask)),
            Endpoint::Logout => Box::pin(login::logout(self, ask)),
            Endpoint::Whoami => Box::pin(login::whoami(self, ask)),
            Endpoint::GetAuth => Box::pin(login::auth(self, ask)),
            Endpoint::SetAuth => Box::pin(login::set_auth(self, ask)),
            Endpoint::ListUsers => Box::pin(users::list(self, ask)),
            Endpoint::GetUser => Box::pin(users::get(self, ask)),
            Endpoint::PutUser => Box::pin(users::put(self, ask)),
            Endpoint::PatchUser => Box::pin(users::patch(self, ask)),
            Endpoint::DropUser => Box::pin(users::drop(self, ask)),
            Endpoint::ListTokens => Box::pin(users::tokens(self, ask)),
            Endpoint::CreateToken => Box::pin(users::create_token(self, ask)),
            Endpoint::RevokeToken => Box::pin(users::revoke_token(self, ask)),
            #[cfg(feature = "next-edition")]
            Endpoint::Truncate => Box::pin(write::truncate(self, ask)),
        }
    }
}

/// The future of a handler.
type Work<'a> = Pin<Box<dyn Future<Output = Result<Response, Failure>> + Send + 'a>>;

fn at_once<'a>(answer: Result<Response, Failure>) -> Work<'a> {
    Box::pin(future::ready(answer))
}

/// The names in a path, decoded once and checked: a table and a row id, empty if the route has none. A node's id takes
/// the place of the table.
fn named(route: &Route, segments: [&str; 2]) -> Result<[String; 2], Failure> {
    let [table, row_id] = segments.map(decode_segment);
    let (table, row_id) = (table?, row_id?);
    if route.has_table() {
        check_name("table", &table)?;
    }
    if route.names() > 1 {
        check_row_id(&row_id)?;
    }
    Ok([table, row_id])
}

/// The table in the path of a request for `route`.
fn table_in(path: &str, route: &Route) -> Option<String> {
    match find(route.method, path) {
        Found::Route(_, [table, _]) if route.has_table() => decode_segment(table).ok(),
        _ => None,
    }
}

/// The tables in the path and the query of a request for `route`.
fn tables_in<S>(request: &Request<S>, route: &Route) -> Vec<String> {
    let params = Params::parse(&request.query, route.params).ok();
    let in_query = params.iter().flat_map(|params| params.all("table")).map(String::from);
    table_in(request.path.as_str(), route).into_iter().chain(in_query).collect()
}

/// Converts a handler's panic into an error, so that only this request fails.
fn catch_panic(
    answer: impl Future<Output = Result<Response, Failure>>,
) -> impl Future<Output = Result<Response, Failure>> {
    AssertUnwindSafe(answer).catch_unwind().map(|answer| {
        answer.unwrap_or_else(|_| {
            tracing::error!("a request handler panicked");
            Err(Failure::internal("the request failed because of an internal error"))
        })
    })
}

fn no_such_path(path: &str) -> Failure {
    Failure::unknown_path(&excerpt(path, 80)).hint("the API is described at /openapi.json")
}

/// Admits or refuses a request.
fn admit(route: &Route, unusual: Unusual) -> Result<(), Failure> {
    let full = |what: &str| Err(Failure::new(Code::Overloaded, format!("this node has reached its limit of {what}")));
    match unusual {
        _ if route.is_vital() => Ok(()),
        Unusual { reserve: true, .. } => full("connections"),
        Unusual { crowded: true, .. } => full("requests in flight"),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::WriteOutcome;

    #[tokio::test]
    async fn a_panic_is_a_failure_with_an_unknown_outcome() {
        let failure = catch_panic(async { panic!("a bug") }).await.map(|_| ()).unwrap_err();
        assert_eq!((failure.code, failure.fate), (Code::Internal, WriteOutcome::Unknown));
    }
}
