//! Bulk changes: rows that pass filters are found in one view and changed in batches, each of which is one write.
//!
//! A batch is all or nothing, and checks each of its rows again. Its answer contains the last row processed, where the
//! next batch continues. So if a request is sent again with the same idempotency key, even to another node, it follows
//! the batches that took effect and adds the missing ones.

use std::sync::Arc;

use warp::reply::Response;

use super::read::dry_run_write;
use super::take::take;
use crate::model::{
    Applied, Change, Code, Condition, Effect, Failure, Filter, IdempotencyKey, MAX_OPERATIONS, RowKey, SECOND_EDITION,
    Table, TableRight, Thresholds, Write, WriteOutcome,
};
use crate::protocol::{Changed, idempotency_key, parse_row_body};
use crate::replication::ReadWant;
use crate::server::app::App;
use crate::server::query::access_path::{AccessPath, bound};
use crate::server::query::scan::Rows;
use crate::server::query::time_slice::{TimeSlice, broken, in_time, in_turn};
use crate::server::reply;
use crate::server::reply::{at_revision, encoded};
use crate::server::request::RequestContext;
use crate::server::slow_log::Wait;
use crate::store::{Examined, View};

/// `PATCH /v1/tables/{table}/rows?filter=&all=&dry_run=`; with `limit` it takes the first rows.
pub(in crate::server) async fn update(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let change = Change::Update(parse_row_body(&ask.body)?);
    run_or_take(app, &ask, change).await
}

async fn run_or_take(app: &App, ask: &RequestContext, change: Change) -> Result<Response, Failure> {
    match ask.params.number("limit")? {
        Some(limit) => take(app, ask, change, limit).await,
        None if ask.params.get("order").is_some() => {
            Err(Failure::new(Code::BadRequest, "\"order\" goes with \"limit\""))
        }
        None => run(app, ask, change).await,
    }
}

/// `DELETE /v1/tables/{table}/rows?filter=&all=&dry_run=`.
pub(in crate::server) async fn delete(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    run_or_take(app, &ask, Change::Delete).await
}

async fn run(app: &App, ask: &RequestContext, change: Change) -> Result<Response, Failure> {
    let filters = filters(ask)?;
    let dry = ask.params.flag("dry_run")?;
    let template = Write::ChangeRows {
        table: ask.table.clone(),
        row_ids: Vec::new(),
        filters: filters.clone(),
        change,
        last: false,
    };
    let given = ask.key(&template)?;
    let keyed = given.is_some();
    // A request without an idempotency key gets a new one, so that its batches can be retried.
    let own = || idempotency_key(crate::world::random_uuid().as_bytes(), &template);
    let key = given.map_or_else(own, Ok)?;
    let view = ask.trace.waits(Wait::Quorum, app.group.read(&ask.by, ReadWant::default(), ask.deadline)).await?;
    let table = view.table_to(TableRight::Write, &ask.table)?;
    let conditions = bound(&filters, &table, app.group.leaders_time_ms())?;
    let way = AccessPath::find(app, &view, &table, &conditions, None).await?;
    ask.trace.searches(&table, &filters, way.name(&table));
    let told = Changed { table: ask.table.clone(), rows: 0, transactions: 0, revision: view.revision() };
    let mut run = Run { app, ask, view, way, table, conditions, template, dry, keyed, key, told, command: None };
    match run.all().await {
        Ok(()) => Ok(at_revision(encoded(200, &run.told)?, run.told.revision)),
        Err(failure) => Ok(run.stopped(failure)),
    }
}

fn filters(ask: &RequestContext) -> Result<Vec<Filter>, Failure> {
    let filters = ask.params.filters()?;
    let bad = |message: &str| Failure::new(Code::BadRequest, message);
    match (filters.is_empty(), ask.params.flag("all")?) {
        (true, false) => Err(bad("no filter is given; nothing was written").hint("to change all rows use all=true")),
        (false, true) => Err(bad("parameters \"filter\" and \"all\" cannot be used together")),
        _ => Ok(filters),
    }
}

/// A bulk change in progress.
struct Run<'a> {
    app: &'a App,
    ask: &'a RequestContext,
    /// The view in which rows are found.
    view: View,
    /// The access path.
    way: AccessPath,
    table: Arc<Table>,
    conditions: Vec<Condition>,
    /// The write for each batch, without its rows.
    template: Write,
    dry: bool,
    /// Whether the request has an idempotency key, so that its batches may have been applied before.
    keyed: bool,
    key: IdempotencyKey,
    told: Changed,
    /// The revision of the first batch, which is that of the whole command.
    command: Option<u64>,
}

impl Run<'_> {
    async fn all(&mut self) -> Result<(), Failure> {
        let mut after: Option<RowKey> = None;
        loop {
            let (found, end) = self.find(after.as_ref()).await?;
            if found.is_empty() && (self.dry || !self.keyed) {
                return Ok(());
            }
            let Applied { revision, effect } = self.apply(found, end).await?;
            let Effect::Changed { rows, through, last } = effect else {
                return Err(Failure::internal(format!("a change of rows was answered with {effect:?}")));
            };
            self.told.rows += rows;
            self.ask.trace.adds(0, rows);
            self.told.transactions += 1;
            if !self.dry {
                self.told.revision = revision;
                self.command.get_or_insert(revision);
            }
            match through {
                Some(row_id) if !last => after = Some(RowKey::new(&self.table, &row_id)?),
                _ => return Ok(()),
            }
        }
    }

    /// The ids of the next matching rows, and whether these are the last.
    async fn find(&self, after: Option<&RowKey>) -> Result<(Vec<String>, bool), Failure> {
        let rows = self.way.rows(&self.app.group, &self.view, &self.table, after, &self.conditions);
        let (table, conditions) = (self.table.clone(), self.conditions.clone());
        let mut finder = Finder { table, rows, conditions, found: Vec::new(), examined: 0, done: None };
        let deadline = self.ask.batch_deadline();
        loop {
            finder = in_turn(&self.app.answers.turns, move || finder.slice()).await?;
            self.ask.trace.adds(std::mem::take(&mut finder.examined), 0);
            if let Some(end) = finder.done {
                return Ok((finder.found, end));
            }
            in_time(deadline)?;
        }
    }

    async fn apply(&self, found: Vec<String>, end: bool) -> Result<Applied, Failure> {
        let mut write = self.template.clone();
        if let Write::ChangeRows { row_ids, last, .. } = &mut write {
            (*row_ids, *last) = (found, end);
        }
        if self.dry {
            return dry_run_write(self.app, self.view.clone(), write).await;
        }
        if let Some(command) = self.command.filter(|_| self.view.edition() >= SECOND_EDITION) {
            write = Write::Continue { command, write: Box::new(write) };
        }
        let IdempotencyKey { key, digest } = &self.key;
        let key = IdempotencyKey { key: format!("{key}#{}", self.told.transactions + 1), digest: *digest };
        let proposed = self.app.propose(self.ask, write, Some(key), self.ask.batch_deadline());
        self.ask.trace.waits(Wait::Write, proposed).await
    }

    /// The answer if a change stopped: the error, and the number of rows changed before.
    fn stopped(&self, mut failure: Failure) -> Response {
        let rows = if self.dry { 0 } else { self.told.rows };
        if rows > 0 {
            // "Not applied" would be wrong for the whole request; the message has the details.
            failure.fate = WriteOutcome::Unknown;
            failure.message.push_str(&format!("; before it {rows} rows were changed"));
        }
        reply::failure_with_rows(&failure, rows)
    }
}

/// The rows found for a batch so far.
struct Finder {
    table: Arc<Table>,
    rows: Rows,
    conditions: Vec<Condition>,
    found: Vec<String>,
    /// The number of rows read in the last time slice.
    examined: u64,
    /// Whether these are the last rows; `None` while the search continues.
    done: Option<bool>,
}

impl Finder {
    /// Searches until the batch is full and one more row is known to follow, or the time slice is over.
    fn slice(mut self) -> Result<Finder, Failure> {
        let turn = TimeSlice::new();
        for looked in 1.. {
            let Some(next) = self.rows.next() else {
                self.done = Some(true);
                break;
            };
            let Examined { rows, found } = next.map_err(broken)?;
            self.examined += rows;
            if let Some((key, _)) = found.filter(|(_, row)| Condition::all_pass(&self.conditions, row)) {
                if self.found.len() == MAX_OPERATIONS.min(Thresholds::current().batch_rows) {
                    self.done = Some(false);
                    break;
                }
                self.found.push(key.text(&self.table));
            }
            if turn.is_over(looked) {
                break;
            }
        }
        Ok(self)
    }
}
