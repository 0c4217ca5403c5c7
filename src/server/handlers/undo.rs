//! `POST /v1/undo`: proposes the transactions that the store has planned, and reports how far it has come.
//!
//! Each transaction has an idempotency key of its own. A repeated request counts those that took effect, and plans the
//! rest anew, as does one whose tables change meanwhile.

use std::time::Duration;

use bytes::Bytes;
use futures::future::RemoteHandle;
use futures::{FutureExt as _, stream};
use hyper::header::{ACCEPT, CONTENT_TYPE, HeaderValue};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use warp::Reply as _;
use warp::reply::Response;
use xxhash_rust::xxh3::xxh3_64;

use super::history::needs_history;
use super::warnings::already_expired;
use crate::model::{Applied, Code, Effect, Failure, IdempotencyKey, Reason, Refusal, Requester, Write, WriteOutcome};
use crate::protocol::{Undo, UndoProgress, Undone, encode_failure, idempotency_key};
use crate::replication::{Group, ReadWant};
use crate::server::app::App;
use crate::server::query::time_slice::{blocking, broken};
use crate::server::reply::{at_revision, encoded_with, failure_with_rows, with_warnings};
use crate::server::request::RequestContext;
use crate::store::{Reverts, UndoError, UndoPlan, UndoScope, View};

/// The type of an answer with lines of progress.
const LINES: &str = "application/x-ndjson";

/// The time between two such lines. It is shorter than the time after which clients try another node.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

/// How often a request plans at most.
const MAX_PLANS: u32 = 5;

/// The end of an undo: what it has done, and its warnings or the reason why it stopped.
type Ending = (Undone, Result<Vec<String>, Failure>);

/// `POST /v1/undo`.
pub(in crate::server) async fn undo(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let undo = Undo::parse(&ask.body)?;
    needs_history(app, &ask).await?;
    let (progress, reported) = watch::channel(UndoProgress::default());
    let run = Run {
        group: app.group.clone(),
        by: ask.by.clone(),
        timeout: ask.params.timeout,
        key: ask.key_text()?.unwrap_or_else(crate::world::random_uuid),
        request_hash: xxh3_64(&serde_json::to_vec(&undo).unwrap_or_default()),
        undo,
        done: Undone { rows: 0, transactions: 0, revision: 0 },
        command: None,
        progress,
    };
    if ask.headers.get(ACCEPT).is_none_or(|kind| kind != LINES) {
        return answer(run.complete().await);
    }
    // Dropping the handle ends the task.
    let (task, mut running) = run.complete().remote_handle();
    tokio::spawn(task);
    match timeout(PROGRESS_INTERVAL, &mut running).await {
        Ok(ending) => answer(ending),
        Err(_) => Ok(with_progress(running, reported)),
    }
}

fn answer((done, result): Ending) -> Result<Response, Failure> {
    match result {
        Ok(warnings) => Ok(at_revision(encoded_with(200, &done, &warnings)?, done.revision)),
        Err(failure) if done.rows > 0 || failure.code != Code::Compacted => Ok(failure_with_rows(&failure, done.rows)),
        Err(failure) => Err(failure),
    }
}

/// Lines of progress, and then one with the answer or the error.
fn with_progress(running: RemoteHandle<Ending>, reported: watch::Receiver<UndoProgress>) -> Response {
    let lines = stream::unfold(Some((running, reported)), |state| async move {
        let (mut running, reported) = state?;
        let ended = timeout(PROGRESS_INTERVAL, &mut running).await;
        let mut line = match &ended {
            Ok((done, Ok(warnings))) => with_warnings(serde_json::to_vec(done).unwrap_or_default(), warnings),
            Ok((_, Err(failure))) => encode_failure(failure, true),
            Err(_) => serde_json::to_vec(&*reported.borrow()).unwrap_or_default(),
        };
        line.push(b'\n');
        Some((Ok::<_, Failure>(Bytes::from(line)), ended.is_err().then_some((running, reported))))
    });
    let mut response = warp::reply::stream(lines).into_response();
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(LINES));
    response
}

/// An undo in progress.
struct Run {
    group: Group,
    by: Requester,
    /// The timeout of each step.
    timeout: Duration,
    undo: Undo,
    key: String,
    request_hash: u64,
    done: Undone,
    /// The revision of its first transaction.
    command: Option<u64>,
    progress: watch::Sender<UndoProgress>,
}

impl Run {
    async fn complete(mut self) -> Ending {
        let mut result = self.attempt().await;
        for _ in 1..MAX_PLANS {
            match result {
                Err(Stop::Outdated(_)) => result = self.attempt().await,
                _ => break,
            }
        }
        let result = result.map_err(|(Stop::Outdated(mut failure) | Stop::Failed(mut failure))| {
            if self.done.rows > 0 {
                let cause = failure.message.split("; nothing was ").next().unwrap_or_default();
                failure.message = format!("{cause}; {} rows were reverted before", self.done.rows);
                failure.hint.get_or_insert("run it again to continue".into());
                failure.fate = WriteOutcome::Unknown;
            }
            failure
        });
        (self.done, result)
    }

    /// Plans what is left, and writes it. Returns the warnings.
    async fn attempt(&mut self) -> Result<Vec<String>, Stop> {
        let view = self.group.read(&self.by, ReadWant::default(), Instant::now() + self.timeout).await?;
        if !self.undo.dry_run && self.recall(&view)? {
            return Ok(Vec::new());
        }
        let Undo { revision, from, to, table, by, on_conflict, dry_run } = self.undo.clone();
        let skips_conflicts = on_conflict.as_deref() == Some("skip");
        let scope = UndoScope { from: revision.or(from).unwrap_or(0), to, table, by, skips_conflicts };
        let (now_ms, mut done) = (self.group.leaders_time_ms(), Undone { revision: view.revision(), ..self.done });
        let plan = move || match view.plan_undo(&scope, now_ms) {
            Err(UndoError::Refused(failure)) => Err(failure),
            Err(UndoError::Store(error)) => Err(broken(error)),
            Ok(plan) => Ok(plan),
        };
        let UndoPlan { rows, expired, conflicts, cut, reverts } = blocking(plan).await?;
        let total = done.rows + rows;
        self.progress.send_replace(UndoProgress { reverted: done.rows, total: Some(total) });
        let mut next = next_write(reverts).await?;
        while let Some((write, rows, reverts)) = next {
            (done.rows, done.transactions) = (done.rows + rows, done.transactions + 1);
            if dry_run {
                next = next_write(reverts).await?;
                continue;
            }
            // The next transaction is read while this one is written.
            let (written, read) = futures::join!(self.propose(write, done.rows == total), next_write(reverts));
            done.revision = written?;
            (self.done, self.command) = (done, self.command.or(Some(done.revision)));
            self.progress.send_replace(UndoProgress { reverted: done.rows, total: Some(total) });
            next = read?;
        }
        self.done = done;
        let warning = |(rows, table): (u64, String)| {
            already_expired(rows, &format!("to keep them, undo after: ddb table alter {table} no-ttl"))
        };
        let skipped = match conflicts {
            0 => None,
            1 => Some("1 row has a conflict, and is left as it is".to_string()),
            rows => Some(format!("{rows} rows have a conflict, and are left as they are")),
        };
        Ok([cut, skipped, expired.map(warning)].into_iter().flatten().collect())
    }

    /// The key of the transaction with this number. The last one has another, which shows that none is left.
    fn key_of(&self, number: Option<u64>) -> String {
        format!("{}#{}", self.key, number.map_or("last".into(), |number| number.to_string()))
    }

    /// Counts the transactions that took effect under the request's key. Returns whether those were all.
    fn recall(&mut self, view: &View) -> Result<bool, Failure> {
        let mut stored = view.stored_answers((0..).map(|number| self.key_of(Some(number)))).map_err(broken)?;
        let last = view.stored_answers([self.key_of(None)]).map_err(broken)?;
        let is_complete = !last.is_empty();
        stored.extend(last);
        (self.done.rows, self.done.transactions) = (0, 0);
        for (digest, answer) in stored {
            if (digest >> 64) as u64 != self.request_hash {
                return Err(Refusal::from(Reason::KeyReused { key: self.key.clone() }).into());
            }
            let Applied { revision, effect } = answer?;
            let rows = match effect {
                Effect::Changed { rows, .. } => rows,
                Effect::Transacted(results) => results.len() as u64,
                _ => 0,
            };
            self.done = Undone { rows: self.done.rows + rows, transactions: self.done.transactions + 1, revision };
            self.command.get_or_insert(revision);
        }
        Ok(is_complete)
    }

    /// Proposes the next transaction, and returns its revision.
    async fn propose(&self, write: Write, is_last: bool) -> Result<u64, Stop> {
        // The digest tells another request from this one, and another plan's transaction from this one's.
        let digest = u128::from(self.request_hash) << 64 | idempotency_key(b"-", &write)?.digest >> 64;
        let key = IdempotencyKey { key: self.key_of((!is_last).then_some(self.done.transactions)), digest };
        let write = match self.command {
            Some(command) => Write::Continue { command, write: Box::new(write) },
            None => write,
        };
        match self.group.propose(&self.by.actor, write, Some(key), Instant::now() + self.timeout).await {
            Ok(applied) => Ok(applied.revision),
            Err(failure) if matches!(failure.code, Code::Conflict | Code::IdempotencyKeyReused) => {
                Err(Stop::Outdated(failure))
            }
            Err(failure) => Err(Stop::Failed(failure)),
        }
    }
}

/// Why an attempt stopped.
enum Stop {
    /// A schema has changed, or the same request is running elsewhere: a new plan may succeed.
    Outdated(Failure),
    Failed(Failure),
}

impl From<Failure> for Stop {
    fn from(failure: Failure) -> Stop {
        Stop::Failed(failure)
    }
}

/// The next transaction, the number of its rows, and the rest.
async fn next_write(mut reverts: Reverts) -> Result<Option<(Write, u64, Reverts)>, Failure> {
    blocking(move || Ok(reverts.next_write().map_err(broken)?.map(|(write, rows)| (write, rows, reverts)))).await
}
