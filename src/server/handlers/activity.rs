//! Reports the recent activity of all nodes: their load, logs, slow requests and open transactions. This needs no
//! quorum; nodes that do not answer are left out.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use warp::reply::Response;

use crate::app::App;
use crate::observe::recent_log::{self, ToldLine};
use crate::observe::{Load, NodeLoad, STEP_S};
use crate::request::RequestContext;
use crate::response::reply;
use ddb_model::{Code, Failure, NODES_PER_SHARD, excerpt};
use ddb_protocol::{LockStatus, SlowRequests, TransactionList};
use ddb_replication::{Group, Responder};
use ddb_service::{Service, Session};

/// The timeout for the other nodes.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(500);

/// A question to another node, as JSON. A node does not answer questions that only later releases know.
#[derive(Debug, Serialize, Deserialize)]
enum Question {
    Load {
        minutes: u64,
    },
    Logs {
        level: Option<String>,
        since: u64,
    },
    Slow,
    Transactions,
    AbortTransaction {
        id: String,
    },
    /// The revision of the database. Since protocol 9, as is the next one.
    Revision,
    InDatabase(String, Box<Question>),
}

impl Question {
    /// The same for the database of a session.
    fn in_database_of(self, session: &Session) -> Question {
        match session.database().name() {
            Some(name) => Question::InDatabase(name.into(), Box::new(self)),
            None => self,
        }
    }
}

/// Answers the questions of other nodes. The group owns it, so it must not own anything that owns the group.
pub(crate) fn responder(group: &Group, load: &Arc<Load>, service: &Arc<Service>) -> Responder {
    let (node, load, service): (u64, Weak<Load>, Weak<Service>) =
        (group.id(), Arc::downgrade(load), Arc::downgrade(service));
    Box::new(move |question| {
        let (service, question) = match serde_json::from_str(question).ok()? {
            Question::InDatabase(name, question) => (service.upgrade()?.database(&name).ok()?, *question),
            question => (service.upgrade()?, question),
        };
        let slow = service.slow_log();
        let answer = match question {
            Question::Load { minutes } => serde_json::to_string(&load.upgrade()?.latest(minutes, slow.now_ms())),
            Question::Logs { level, since } => serde_json::to_string(&recent_log::lines(node, level.as_deref(), since)),
            Question::Transactions => serde_json::to_string(&service.list_transactions()),
            Question::AbortTransaction { id } => serde_json::to_string(&(node, service.abort_transaction(&id))),
            Question::Slow => serde_json::to_string(&slow.latest()),
            Question::Revision => serde_json::to_string(&(node, service.revision())),
            Question::InDatabase(..) => return None,
        };
        answer.ok()
    })
}

/// The answers of all nodes that respond.
async fn ask_nodes<T: DeserializeOwned>(app: &App, question: &Question) -> Result<Vec<T>, Failure> {
    let question = serde_json::to_string(question).map_err(|error| Failure::internal(error.to_string()))?;
    let (own, others) =
        tokio::join!(app.group.ask_all(&question, ANSWER_TIMEOUT), app.service.ask_other_shards(&question));
    Ok(own.iter().chain(&others).filter_map(|answer| serde_json::from_str(answer).ok()).collect())
}

/// The revision of a named database on each node that answers.
pub(super) async fn revisions(app: &App, database: &str) -> Result<BTreeMap<u64, u64>, Failure> {
    let question = Question::InDatabase(database.into(), Box::new(Question::Revision));
    Ok(ask_nodes::<(u64, u64)>(app, &question).await?.into_iter().collect())
}

/// `GET /v1/load?minutes=`.
pub(crate) async fn load(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    #[derive(Serialize)]
    struct Answer {
        step_s: u64,
        nodes: Vec<NodeLoad>,
    }
    let minutes = ask.params.number("minutes")?.unwrap_or(60);
    let nodes = ask_nodes(app, &Question::Load { minutes }).await?;
    reply::encoded(200, &Answer { step_s: STEP_S, nodes })
}

/// `GET /v1/logs?node=&level=&since=`.
pub(crate) async fn logs(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let level = ask.params.get("level").map(String::from);
    if let Some(name) = level.as_deref().filter(|name| !recent_log::is_level(name)) {
        let message = format!("\"{}\" is not a level", excerpt(name, 80));
        return Err(Failure::new(Code::BadRequest, message).hint("levels are error, warn, info, debug and trace"));
    }
    let (node, since) = (ask.params.number("node")?, ask.params.number("since")?.unwrap_or(0));
    let nodes: Vec<Vec<ToldLine>> = ask_nodes(app, &Question::Logs { level, since }).await?;
    let mut lines: Vec<ToldLine> =
        nodes.into_iter().flatten().filter(|line| node.is_none_or(|node| node == line.node)).collect();
    lines.sort_by_key(|line| (line.seq, line.node));
    let mut body = Vec::new();
    for line in &lines {
        serde_json::to_writer(&mut body, line).map_err(|error| Failure::internal(error.to_string()))?;
        body.push(b'\n');
    }
    Ok(reply::bytes(200, "application/x-ndjson", body))
}

/// `GET /v1/slow?all=`.
pub(crate) async fn slow(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let mut told = app.service.slow_log().latest();
    if ask.params.flag("all")? {
        told.requests = SlowRequests::merge(ask_nodes(app, &Question::Slow).await?);
    }
    reply::encoded(200, &told)
}

/// `GET /v1/sql/transactions`.
pub(crate) async fn transactions(app: &App, session: &Session) -> Result<Response, Failure> {
    let mut all = TransactionList::default();
    for list in ask_nodes::<TransactionList>(app, &Question::Transactions.in_database_of(session)).await? {
        all.transactions.extend(list.transactions);
        all.nodes.extend(list.nodes);
    }
    let shard = |node: u64| if session.is_sharded() { node / NODES_PER_SHARD } else { 0 };
    for holder in all.transactions.iter_mut().filter(|transaction| transaction.lock == LockStatus::Held) {
        holder.waiters =
            all.nodes.iter().filter(|node| shard(node.node) == shard(holder.node)).map(|node| node.waiting).sum();
    }
    all.transactions.sort_by_key(|transaction| (transaction.lock, std::cmp::Reverse(transaction.age_ms)));
    reply::encoded(200, &all)
}

/// `POST /v1/sql/transactions/{transaction}/abort`.
pub(crate) async fn abort_transaction(
    app: &App,
    session: &Session,
    request: RequestContext,
) -> Result<Response, Failure> {
    let (id, hint) = (excerpt(&request.table, 80), "list them with: ddb txn list");
    let host =
        id.split_once('-').filter(|(_, number)| number.len() == 8).and_then(|(node, _)| node.parse::<u64>().ok());
    let answers: Vec<(u64, bool)> =
        ask_nodes(app, &Question::AbortTransaction { id: id.clone() }.in_database_of(session)).await?;
    match host.map(|host| answers.iter().find(|(node, _)| *node == host).ok_or(host)) {
        Some(Ok((_, true))) => Ok(reply::json(200, "{}")),
        Some(Err(host)) => Err(Failure {
            retryable: false,
            ..Failure::new(Code::Timeout, format!("node {host} does not answer")).hint(hint)
        }),
        _ => Err(Failure::new(Code::NotFound, format!("transaction \"{id}\" is not open")).hint(hint)),
    }
}
