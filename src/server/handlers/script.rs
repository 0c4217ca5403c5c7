//! SQL that writes. The statements run over a draft of the current tables, and their changes are proposed. These only
//! take effect if everything that the statements read is still unchanged. Otherwise the statements run again.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, sleep, timeout_at};
use warp::reply::Response;

use super::row_ids::RowIds;
use crate::model::{
    Answer, Applied, AuthMode, Code, Effect, Failure, IdempotencyKey, IndexState, MAX_KEPT_ANSWER, Principal, Script,
    ScriptAnswer, SqlQuery, SqlResult, Write, WriteOutcome,
};
use crate::protocol::{IndexInfo, SqlShape, encode_sql_answer};
use crate::replication::ReadWant;
use crate::server::app::App;
use crate::server::auth::audit::Audit;
use crate::server::auth::details::Details;
use crate::server::query::time_slice::{in_time, unreadable};
use crate::server::reply;
use crate::server::reply::{at_revision, bytes};
use crate::server::request::{RequestContext, bad};
use crate::server::slow_log::Wait;
use crate::sql::{ExecutionContext, NewIds, QueryCancellation, Reservation, ScriptOutput, SqlError, Statements};
use crate::store::View;
use crate::world::time_uuids;

/// How many rows of a queue are offered per concurrent request that takes one. Other nodes have as many requests, and
/// few of them should find all of their rows taken.
const CHOICES: usize = 4;
const MOST_CHOICES: usize = 64;

/// After a conflict, changes are not proposed any more this long before the deadline.
const LAST_WRITE: Duration = Duration::from_millis(100);

/// The pause between two looks at an index that is being built.
const INDEX_PAUSE: Duration = Duration::from_millis(50);

/// Statements of this many bytes are parsed on a separate thread, and wait for their turn.
const LONG_TEXT: usize = 16 << 10;

/// The pause before statements are tried again whose memory other requests were using.
const MEMORY_PAUSE: Duration = Duration::from_millis(100);

/// Parses the statements of a request.
pub(super) async fn parse(app: &App, request: &RequestContext, query: &Arc<SqlQuery>) -> Result<Statements, Failure> {
    if query.text.len() < LONG_TEXT {
        return Statements::parse(query);
    }
    loop {
        let (permit, waits) = admit(app, request).await?;
        let (query, cancellation) = (query.clone(), waits.0.clone());
        let parsed = crate::world::spawn_blocking(move || {
            let _permit = permit;
            Statements::parse_until(&query, &cancellation)
        });
        match parsed.await.map_err(|error| Failure::internal(format!("the statements could not be parsed: {error}")))? {
            Err(failure) if wait_for_memory(&failure, request).await => {}
            parsed => return parsed,
        }
    }
}

/// Pauses if other requests have the memory and there is time left; returns whether to try again.
async fn wait_for_memory(failure: &Failure, request: &RequestContext) -> bool {
    let retries = failure.code == Code::Overloaded && Instant::now() + 2 * MEMORY_PAUSE < request.deadline;
    if retries {
        sleep(MEMORY_PAUSE).await;
    }
    retries
}

/// Waits until the request may use a thread, for the rest of its time.
async fn admit(app: &App, request: &RequestContext) -> Result<(OwnedSemaphorePermit, Waits), Failure> {
    let Ok(Ok(permit)) = timeout_at(request.deadline, app.scripts.clone().acquire_owned()).await else {
        let message = "too many concurrent SQL writes; nothing was written";
        return Err(Failure::new(Code::Overloaded, message).hint("try again, or ask another node"));
    };
    let time = request.deadline.saturating_duration_since(Instant::now());
    Ok((permit, Waits(Arc::new(QueryCancellation::new(time)))))
}

/// What the last run of the statements has left besides their results.
#[derive(Default)]
struct LastRun {
    ids: RowIds,
    warnings: Vec<String>,
    memory: Option<Reservation>,
}

/// An answer, which counts as memory for SQL until the client has read it.
struct Body {
    bytes: Vec<u8>,
    _memory: Option<Reservation>,
}

impl AsRef<[u8]> for Body {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// `POST /v1/sql` with `"write":true`; an error includes the outcome of the write.
pub(super) async fn write(app: &App, ask: &RequestContext, query: &SqlQuery, all: Statements) -> Response {
    let all = Arc::new(all);
    let mut answer = run(app, ask, query, all.clone()).await.unwrap_or_else(|failure| reply::failure(&failure, true));
    let is_logged = app.live.audit() > Audit::Changes || all.declare() || answer.status().is_client_error();
    if is_logged {
        answer.extensions_mut().insert(Details::of_sql(all.actions()));
    }
    answer
}

async fn run(app: &App, ask: &RequestContext, query: &SqlQuery, all: Arc<Statements>) -> Result<Response, Failure> {
    let shape = ask.params.get("format").map_or(Ok(SqlShape::Whole), SqlShape::parse)?;
    if shape.is_csv() && all.count() > 1 {
        return Err(bad("several statements are answered in JSON").hint("leave \"format\" out, or send them apart"));
    }
    let dry = ask.params.flag("dry_run")?;
    let asks = app.group.access().principal(&ask.by.actor);
    let key = ask.sql_key(query, asks.as_ref().and_then(Principal::user))?;
    let tables = all.changed_tables();
    let _taker = all.takes_next().then(|| app.takers.clone());
    let mut turn = None;
    let (mut again, mut met_others) = (false, false);
    let mut last = LastRun::default();
    loop {
        if turn.is_none() && (again || app.writers.are_taken(&tables)) {
            turn = Some(app.writers.take(&tables, ask.deadline).await.ok_or_else(conflict)?);
        }
        match attempt(app, ask, &all, key.as_ref(), (dry, met_others), &mut last).await {
            Ok((results, revision)) => {
                if let Some((table, index)) = all.created_index().filter(|_| !dry) {
                    wait_until_built(app, ask, table, index).await?;
                }
                ask.trace.adds(0, results.iter().map(|result| result.rows.len() as u64).sum());
                let changed = results.iter().filter_map(|result| result.changed).filter(|_| !dry).sum();
                last.warnings.extend(super::warnings::history_lost(app, ask, revision, changed).await);
                let actions = if dry { all.actions() } else { Vec::new() };
                let body = encode_sql_answer(&results, &actions, &last.warnings, revision, shape);
                last.memory.iter_mut().for_each(|memory| memory.shrink_to(body.len()));
                let body = Bytes::from_owner(Body { bytes: body, _memory: last.memory });
                let mut answer = at_revision(bytes(200, shape.content_type(), body), revision);
                if !dry {
                    answer.extensions_mut().insert(if all.declare() { Audit::Changes } else { Audit::Writes });
                }
                return Ok(answer);
            }
            Err(failure) if failure.code == Code::Conflict => {
                met_others = true;
                in_time(ask.deadline).map_err(|_| conflict())?;
                last.memory = None;
                again = last.ids.reserve(app, ask).await;
            }
            // Without the others it would have been in time.
            Err(Failure { code: Code::Timeout, fate: WriteOutcome::NotApplied, .. }) if met_others => {
                return Err(conflict());
            }
            Err(failure) => return Err(failure),
        }
    }
}

fn conflict() -> Failure {
    let message = "others kept changing what the statements read, until the time was up; nothing was written";
    Failure::new(Code::Conflict, message).hint("send it again, or give it more time: --timeout 30s")
}

/// Waits until a new index contains all rows. One that cannot is dropped, so that the statement had no effect.
///
/// # Errors
/// Why the index could not be built; `timeout` if a unique one is still being built, as it can still fail.
async fn wait_until_built(app: &App, ask: &RequestContext, table: &str, name: &str) -> Result<(), Failure> {
    let same = |own: &str, other: &str| own.eq_ignore_ascii_case(other);
    let mut unique = true;
    loop {
        let view = match app.group.read(&ask.by, ReadWant::default(), ask.deadline).await {
            Ok(view) => view,
            Err(_) if in_time(ask.deadline).is_err() => break,
            Err(failure) => return Err(failure.unknown()),
        };
        let tables = view.tables().map_err(unreadable(&app.group))?;
        let found = tables.iter().filter(|(own, _)| same(&own.name, table));
        let found = found.flat_map(|(own, _)| own.indexes.iter().map(move |index| (own, index)));
        let Some((own, index)) = found.into_iter().find(|(_, index)| same(&index.name, name)) else {
            // If the same request runs on another node, that one knows why, and clients wait for its answer.
            let message = format!("index \"{name}\" of table \"{table}\" was dropped before it was built");
            return Err(Failure::new(Code::Conflict, message));
        };
        unique = index.unique;
        if let Some(failure) = IndexInfo::new(own, index).failure() {
            let drop = Write::DropIndex { table: own.name.clone(), index: index.name.clone() };
            return match app.propose(ask, drop, None, ask.deadline).await {
                Err(other) if other.code != Code::IndexNotFound => Err(other),
                _ => Err(failure.hint("change the rows, and create it again")),
            };
        }
        if index.state == IndexState::Ready {
            return Ok(());
        }
        if Instant::now() + INDEX_PAUSE > ask.deadline {
            break;
        }
        sleep(INDEX_PAUSE).await;
    }
    if !unique {
        return Ok(());
    }
    let message = format!("index \"{name}\" is still being built, and can still fail");
    Err(Failure::new(Code::Timeout, message).unknown().hint(format!("ddb table show {table} tells when it is ready")))
}

/// The result of running the statements.
enum Ran {
    /// They took effect earlier, under the same key.
    Before(Answer),
    Now(Result<ScriptOutput, SqlError>),
}

/// Runs the statements once, and proposes their changes.
async fn attempt(
    app: &App,
    ask: &RequestContext,
    all: &Arc<Statements>,
    key: Option<&IdempotencyKey>,
    (dry, met_others): (bool, bool),
    LastRun { ids, warnings, memory }: &mut LastRun,
) -> Result<(Vec<SqlResult>, u64), Failure> {
    let view = ask.trace.waits(Wait::Quorum, app.group.read(&ask.by, ReadWant::default(), ask.deadline)).await?;
    let revision = view.revision();
    // If logins are required, a stored answer is only returned when the write is applied, which checks the sender's
    // rights.
    let known = key.filter(|_| app.group.auth_mode() != AuthMode::On).cloned();
    let ran = loop {
        match run_aside(app, ask, view.clone(), all.clone(), known.clone(), ids).await? {
            Ran::Now(Err(SqlError::Refused(failure))) if wait_for_memory(&failure, ask).await => {}
            ran => break ran,
        }
    };
    let (results, choices, filters, mut script) = match ran {
        Ran::Before(answer) => return applied_results(answer?, Vec::new(), Vec::new()),
        Ran::Now(Ok(done)) => {
            (*warnings, *memory) = (done.warnings, Some(done.memory));
            (Ok(done.results), done.choices, done.filters, done.script)
        }
        Ran::Now(Err(SqlError::Store(error))) => return Err(unreadable(&app.group)(error)),
        Ran::Now(Err(SqlError::Refused(failure))) => {
            // Another attempt with this key may be in progress, and must get the same answer.
            if key.is_none() || failure.retryable || dry || failure.code == Code::Forbidden {
                return Err(failure);
            }
            let (seen, steps, choices) = Default::default();
            (Err(failure), Vec::new(), Vec::new(), Script { revision, seen, steps, choices, answer: None })
        }
    };
    if dry || all.writes_nothing() {
        return Ok((results?, revision));
    }
    if key.is_some() {
        store_answer(&mut script, &results, &choices)?;
    }
    let write = script.into_write(filters);
    if key.is_none() && write.changes_nothing() {
        return Ok((results?, revision));
    }
    // If a write is still on its way when the time is up, nobody can tell whether it took effect.
    if ids.are_contested(app) || met_others && Instant::now() + LAST_WRITE > ask.deadline {
        return Err(conflict());
    }
    let applied = ask.trace.waits(Wait::Write, app.propose(ask, write, key.cloned(), ask.deadline)).await;
    ids.note(app, &applied);
    let applied = applied?;
    applied_results(applied, results.unwrap_or_default(), choices)
}

/// Adds the answer to the script, which stores it.
fn store_answer(script: &mut Script, results: &ScriptAnswer, choices: &[Vec<SqlResult>]) -> Result<(), Failure> {
    let bytes = |results: &[SqlResult]| results.iter().map(SqlResult::bytes).sum::<usize>();
    if results.as_ref().is_ok_and(|results| bytes(results) > MAX_KEPT_ANSWER) {
        let message = format!("the answer has more than {} KiB; nothing was written", MAX_KEPT_ANSWER >> 10);
        return Err(Failure::new(Code::TooLarge, message).hint("return fewer rows or columns, or send SELECT apart"));
    }
    if choices.iter().map(|results| bytes(results)).sum::<usize>() > MAX_KEPT_ANSWER {
        script.choices.truncate(1);
    }
    for (choice, results) in script.choices.iter_mut().zip(choices) {
        choice.answer = Some(results.clone());
    }
    script.answer = Some(results.clone()).filter(|_| script.choices.is_empty());
    Ok(())
}

/// The answer of an applied script. If none was stored, it is the result of this run, or of the choice that took
/// effect.
fn applied_results(
    applied: Applied,
    own: Vec<SqlResult>,
    mut choices: Vec<Vec<SqlResult>>,
) -> Result<(Vec<SqlResult>, u64), Failure> {
    match applied.effect {
        Effect::Scripted { answer, choice } => {
            let choice = choice as usize;
            let own = if choice < choices.len() { choices.swap_remove(choice) } else { own };
            Ok((answer.unwrap_or(Ok(own))?, applied.revision))
        }
        other => Err(Failure::internal(format!("SQL was answered with {other:?}"))),
    }
}

/// Ends the statements when their request is dropped.
struct Waits(Arc<QueryCancellation>);

impl Drop for Waits {
    fn drop(&mut self) {
        self.0.close();
    }
}

/// Runs the statements on a separate thread.
async fn run_aside(
    app: &App,
    ask: &RequestContext,
    view: View,
    all: Arc<Statements>,
    key: Option<IdempotencyKey>,
    ids: &mut RowIds,
) -> Result<Ran, Failure> {
    let (place, waits) = admit(app, ask).await?;
    let (gate, ended, now_ms) = (waits.0.clone(), waits.0.clone(), app.group.now_ms());
    let choices = (CHOICES * Arc::strong_count(&app.takers)).min(MOST_CHOICES);
    let reserved = ids.reserved.clone();
    let work = move || {
        let ids = NewIds { reserved, ..NewIds::new(time_uuids(now_ms)) };
        let ran = (|| {
            let mut transaction = crate::sql::Transaction::begin(view, ids, now_ms)?;
            if let Some(answer) = key.map(|key| transaction.stored_answer(&key)).transpose()?.flatten() {
                return Ok((Ran::Before(answer), Default::default()));
            }
            let (output, ids) = transaction.execute_all(&all, ExecutionContext { cancellation: &gate, choices })?;
            Ok((Ran::Now(Ok(output)), ids.needed))
        })();
        drop(place);
        ran.unwrap_or_else(|error: SqlError| (Ran::Now(Err(error)), Default::default()))
    };
    let ran = crate::world::spawn_blocking(work).await;
    drop(waits);
    ask.trace.queries(&ended.scans());
    let (ran, needed) = ran.map_err(|error| {
        Failure::new(Code::Internal, format!("the statements broke off: {error}; nothing was written"))
    })?;
    ids.needed = needed;
    Ok(ran)
}
