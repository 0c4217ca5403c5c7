//! Imports over HTTP: the stream of lines is split into batches, each of which is one write.
//!
//! At most two batches and a little of the body are held in memory: the next batch is read while the previous one is
//! proposed, and then reading pauses. Batches only depend on the lines, so if the same stream is sent again with the
//! same idempotency key, it gives the same batches, and each takes effect once.

use std::pin::pin;

use bytes::Buf;
use futures::Stream;
use futures::future::{Either, select};
use hyper::header::CONTENT_TYPE;
use warp::reply::Response;

use super::import_auto::Cleaned;
use super::import_lines::Lines;
use super::read::dry_run_write;
use super::replace_table;
use super::write::continued_command;
use crate::model::{
    Applied, Code, Counts, Effect, Failure, OnConflict, PutRow, SECOND_EDITION, Table, Thresholds, Write, WriteOutcome,
    excerpt,
};
use crate::protocol::{BadLine, Imported, LineFormat, RowReader};
use crate::replication::ReadWant;
use crate::server::app::App;
use crate::server::reply;
use crate::server::reply::{at_revision, encoded};
use crate::server::request::{DDB_COMMAND, RequestContext};
use crate::server::slow_log::Wait;

/// The size of a batch, in rows and in bytes of lines.
const BATCH_ROWS: usize = 1_000;
const BATCH_BYTES: usize = 256 << 10;

/// The same if bad lines may be left out: if the store refuses a batch, the rest of it is proposed again.
const SMALL_ROWS: usize = 100;
const SMALL_BYTES: usize = 32 << 10;

/// The most bad lines that may be left out, and the most that an error names.
const MAX_ERRORS: u64 = 1_000;
const MAX_ERRORS_SHOWN: usize = 20;

/// The highest allowed number of the first line.
const MAX_FIRST_LINE: u64 = 1 << 32;

/// `POST /v1/tables/{table}/import?format=&on_conflict=&id=&generate_ids=&map=&max_errors=&first_line=&dry_run=`.
pub(in crate::server) async fn import<S, B, E>(
    app: &App,
    ask: RequestContext,
    body: &mut S,
    consumed: &mut bool,
) -> Result<Response, Failure>
where
    S: Stream<Item = Result<B, E>> + Unpin,
    B: Buf,
{
    let _place = app.large_body()?;
    let format = format(&ask)?;
    let on_conflict = on_conflict(&ask)?;
    let dry = ask.params.flag("dry_run")?;
    let first_line = first_line(&ask)?;
    let max_errors = max_errors(&ask)?;
    let view = app.group.read(&ask.by, ReadWant::default(), ask.deadline).await?;
    let (table, into) = match ask.params.get("replacement") {
        Some(name) => replace_table::copy(app, &view, &ask.table, name)?,
        None => (view.table_to(on_conflict.right(), &ask.table)?, ask.table.clone()),
    };
    // A request without an idempotency key gets a new one, so that its batches can be retried.
    let key = ask.key_text()?.unwrap_or_else(crate::world::random_uuid);
    let resumes = on_conflict == OnConflict::Same;
    let (counts, revision) = (Counts::default(), view.revision());
    let continues = view.edition() >= SECOND_EDITION;
    let mut run = Run {
        app,
        ask: &ask,
        into,
        dry,
        key,
        max_errors,
        resumes,
        batches: 0,
        counts,
        rejected: Vec::new(),
        revision,
        command: continued_command(app, &ask)?,
        continued_at: None,
        continues,
    };
    drop(view);
    let mut remarks = Vec::new();
    let ended = match format {
        Some(format) => run.all(run.source(&table, Lines::new(body, format, app, first_line), on_conflict)?).await,
        None => {
            let mut body = Cleaned::begin(body, &table, &ask.params, app.limits).await?;
            let format = body.format();
            let lines = Lines::new(&mut body, format, app, None);
            let ended = run.all(run.source(&table, lines, on_conflict)?).await;
            run.rejected.iter_mut().for_each(|bad| body.explain(bad));
            remarks = body.remarks();
            ended.map_err(|failure| body.worded(failure))
        }
    };
    match ended {
        Ok(()) => {
            *consumed = true;
            run.rejected.sort_by_key(|bad| bad.line);
            let answer = Imported { remarks, ..Imported::new(&ask.table, run.counts, run.rejected, run.revision) };
            let mut response = at_revision(encoded(200, &answer)?, run.revision);
            response.headers_mut().extend(run.command.map(|command| (DDB_COMMAND, command.into())));
            Ok(response)
        }
        Err(failure) => Ok(run.stopped(app.gate.redact(&ask.by, &ask.table, failure))),
    }
}

fn bad(message: String) -> Failure {
    Failure::new(Code::BadRequest, message)
}

/// The format in the request's parameter, else that of its content type; `None` to detect it from the body.
fn format(ask: &RequestContext) -> Result<Option<LineFormat>, Failure> {
    match ask.params.get("format") {
        name if name != Some("auto") && ask.params.get("map").is_some() => {
            return Err(bad("parameter \"map\" requires format=auto".into()));
        }
        Some("auto") if ask.params.get("first_line").is_some() => {
            return Err(bad("format=auto counts lines from the start of a file and takes no \"first_line\"".into()));
        }
        Some("auto") => return Ok(None),
        Some(name) => return LineFormat::parse(name).map(Some),
        None => {}
    }
    let kind = ask.headers.get(CONTENT_TYPE).map_or(&b""[..], |value| value.as_bytes());
    let csv =
        kind.split(|byte| *byte == b';').next().unwrap_or_default().trim_ascii().eq_ignore_ascii_case(b"text/csv");
    Ok(Some(if csv { LineFormat::Csv } else { LineFormat::Jsonl }))
}

fn on_conflict(ask: &RequestContext) -> Result<OnConflict, Failure> {
    let Some(word) = ask.params.get("on_conflict") else { return Ok(OnConflict::Error) };
    let known = OnConflict::NAMES.iter().find(|(name, _)| *name == word);
    known.map(|(_, way)| *way).ok_or_else(|| {
        let shown = excerpt(word, 40);
        bad(format!("invalid value \"{shown}\" for parameter \"on_conflict\"")).hint(OnConflict::HINT)
    })
}

fn first_line(ask: &RequestContext) -> Result<Option<u64>, Failure> {
    match ask.params.number("first_line")? {
        Some(0) => Err(bad("parameter \"first_line\" is 0; it is at least 1".into())),
        Some(line) if line > MAX_FIRST_LINE => {
            Err(bad(format!("parameter \"first_line\" is more than {MAX_FIRST_LINE}")))
        }
        line => Ok(line),
    }
}

fn max_errors(ask: &RequestContext) -> Result<usize, Failure> {
    match ask.params.number("max_errors")?.unwrap_or(0) {
        number @ 0..=MAX_ERRORS => Ok(number as usize),
        _ => Err(bad(format!("parameter \"max_errors\" is more than {MAX_ERRORS}"))),
    }
}

/// Splits a stream of lines into batches.
struct Batches<'a, S> {
    columns: Vec<String>,
    lines: Lines<'a, S>,
    reader: RowReader,
    on_conflict: OnConflict,
    max_errors: usize,
    /// The errors of lines left out of the last batch.
    bad: Vec<Failure>,
    /// The row that did not fit into the last batch, with its size.
    held: Option<(PutRow, usize)>,
    /// The line number of the first row of the last batch.
    first: u64,
}

impl<S, B, E> Batches<'_, S>
where
    S: Stream<Item = Result<B, E>> + Unpin,
    B: Buf,
{
    async fn next(&mut self, table: &str) -> Result<Option<Write>, Failure> {
        let mut rows: Vec<PutRow> = Vec::new();
        let mut bytes = 0;
        self.first = self.held.as_ref().map_or(self.lines.first_line.unwrap_or(self.lines.line), |(row, _)| row.line);
        if let Some((row, size)) = self.held.take() {
            rows.push(row);
            bytes = size;
        }
        let (most_rows, most_bytes) =
            if self.max_errors > 0 { (SMALL_ROWS, SMALL_BYTES) } else { (BATCH_ROWS, BATCH_BYTES) };
        while rows.len() < most_rows.min(Thresholds::current().batch_rows) {
            let Some((line, record)) = self.lines.next().await? else { break };
            if rows.is_empty() && self.bad.is_empty() {
                self.first = line;
            }
            let skippable = self.reader.is_ready() && self.bad.len() < self.max_errors;
            let row = match self.reader.read(line, &record) {
                Ok(Some(row)) => row,
                Ok(None) => continue,
                Err(failure) if skippable => {
                    self.bad.push(failure);
                    continue;
                }
                Err(failure) => return Err(failure),
            };
            if bytes + record.len() > most_bytes && !rows.is_empty() {
                self.held = Some((row, record.len()));
                break;
            }
            bytes += record.len();
            rows.push(row);
        }
        if rows.is_empty() {
            return Ok(None);
        }
        let (columns, on_conflict) = (self.columns.clone(), self.on_conflict);
        Ok(Some(Write::PutRows { table: table.into(), columns, rows, on_conflict }))
    }
}

/// An import in progress.
struct Run<'a> {
    app: &'a App,
    ask: &'a RequestContext,
    /// The name of the target table in writes.
    into: String,
    dry: bool,
    key: String,
    max_errors: usize,
    /// Whether all rows so far already existed, as in a resumed import.
    resumes: bool,
    /// The number of batches read.
    batches: u64,
    /// The counts of the answered batches.
    counts: Counts,
    /// The rejected lines.
    rejected: Vec<BadLine>,
    revision: u64,
    /// The revision of the first batch, which identifies the whole command; `None` in editions without commands.
    command: Option<u64>,
    continues: bool,
    /// The first line that is left, if the store has taken only a part of the current batch.
    continued_at: Option<u64>,
}

impl Run<'_> {
    /// The batches of `lines` for `table`.
    fn source<'l, S>(&self, table: &Table, lines: Lines<'l, S>, way: OnConflict) -> Result<Batches<'l, S>, Failure> {
        let mut reader = RowReader::new(lines.format, table.clone(), self.ask.params.get("id"));
        if let Some(prefix) = self.ask.params.get("generate_ids") {
            reader = reader.generate(prefix)?;
        }
        let (columns, max_errors) = (reader.columns(), self.max_errors);
        Ok(Batches { columns, lines, reader, on_conflict: way, max_errors, bad: Vec::new(), held: None, first: 0 })
    }

    async fn all<S, B, E>(&mut self, mut source: Batches<'_, S>) -> Result<(), Failure>
    where
        S: Stream<Item = Result<B, E>> + Unpin,
        B: Buf,
    {
        let into = self.into.clone();
        let table = into.as_str();
        let mut next = source.next(table).await;
        loop {
            let from = source.first;
            for failure in std::mem::take(&mut source.bad) {
                self.leave_out(failure).map_err(|failure| self.rest_out(failure, from))?;
            }
            let write = match next {
                Ok(Some(write)) => write,
                Ok(None) => return Ok(()),
                Err(failure) => return Err(self.rest_out(failure, from)),
            };
            // One at a time, or a change of leader could reorder two of them.
            let mut applying = Box::pin(self.apply(write));
            let (applied, read) = match select(applying.as_mut(), Box::pin(source.next(table))).await {
                Either::Left((done, reading)) => (Some(done), reading.await),
                Either::Right((read, _)) => (None, read),
            };
            let done = match applied {
                Some(done) => done,
                None => match select(applying.as_mut(), pin!(source.lines.read_on())).await {
                    Either::Left((done, _)) => done,
                    Either::Right(((), applying)) => applying.await,
                },
            };
            drop(applying);
            done.map_err(|failure| self.rest_out(failure, from))?;
            self.continued_at = None;
            next = read;
        }
    }

    /// Adds that the lines from `line` on were not imported; for a replacement, the table is unchanged.
    fn rest_out(&self, mut failure: Failure, line: u64) -> Failure {
        let line = self.continued_at.unwrap_or(line);
        if self.into == self.ask.table {
            failure.message.push_str(&match failure.fate {
                WriteOutcome::NotApplied => format!("; lines from {line} on were not imported"),
                WriteOutcome::Unknown => format!("; it is unknown whether lines from {line} on were imported"),
            });
        }
        failure
    }

    /// Records a bad line, or returns the error if there are too many, or it does not concern a line.
    fn leave_out(&mut self, failure: Failure) -> Result<u64, Failure> {
        let whole = failure.fate == WriteOutcome::Unknown || failure.retryable;
        match BadLine::of(&failure) {
            Some(line) if !whole && self.rejected.len() < self.max_errors => {
                let number = line.line;
                self.rejected.push(line);
                Ok(number)
            }
            _ => Err(failure),
        }
    }

    /// Applies a batch, without its bad lines if some may be left out. It takes several writes if it replaces large rows.
    async fn apply(&mut self, mut write: Write) -> Result<(), Failure> {
        self.batches += 1;
        for attempt in 0.. {
            let replaces = matches!(write, Write::PutRows { on_conflict: OnConflict::Replace, .. });
            let again = (replaces || self.rejected.len() < self.max_errors).then(|| write.clone());
            let (taken, bad) = match self.put(write, attempt).await {
                Ok(Applied { revision, effect: Effect::Imported(counts) }) => {
                    if !self.dry {
                        self.command = self.command.or(Some(revision).filter(|_| self.continues));
                        self.revision = revision;
                    }
                    self.counts.add(counts);
                    (counts.rows() as usize, None)
                }
                Ok(Applied { effect, .. }) => {
                    return Err(Failure::internal(format!("an import was answered with {effect:?}")));
                }
                Err(failure) => (0, Some(self.leave_out(replace_table::worded(failure, &self.into, &self.ask.table))?)),
            };
            let Some(Write::PutRows { table, columns, mut rows, on_conflict }) = again else { break };
            rows.drain(..taken.min(rows.len()));
            rows.retain(|row| Some(row.line) != bad);
            let Some(next) = rows.first() else { break };
            self.continued_at = (taken > 0).then_some(next.line).or(self.continued_at);
            write = Write::PutRows { table, columns, rows, on_conflict };
        }
        Ok(())
    }

    async fn put(&mut self, write: Write, attempt: u32) -> Result<Applied, Failure> {
        if self.dry {
            return self.dry_run_write(write).await;
        }
        if self.resumes {
            // Rows that are already equal need no log entry.
            let there = self.dry_run_write(write.clone()).await;
            if let Ok(Applied { effect: effect @ Effect::Imported(Counts { inserted: 0, .. }), .. }) = there {
                return Ok(Applied { revision: self.revision, effect });
            }
            self.resumes = false;
        }
        let mut key = crate::protocol::idempotency_key(self.key.as_bytes(), &write)?;
        key.key = match attempt {
            0 => format!("{}#{}", key.key, self.batches),
            _ => format!("{}#{}.{attempt}", key.key, self.batches),
        };
        let write = match self.command {
            Some(command) => Write::Continue { command, write: Box::new(write) },
            None => write,
        };
        let proposed = self.app.propose(self.ask, write, Some(key), self.ask.batch_deadline());
        self.ask.trace.waits(Wait::Write, proposed).await
    }

    /// What a batch would do to the current table.
    async fn dry_run_write(&self, write: Write) -> Result<Applied, Failure> {
        let view = self.app.group.read(&self.ask.by, ReadWant::default(), self.ask.batch_deadline()).await?;
        dry_run_write(self.app, view, write).await
    }

    /// The answer if an import stopped: the error, and the number of rows imported before.
    fn stopped(&self, mut failure: Failure) -> Response {
        let rows = if self.dry { 0 } else { self.counts.rows() };
        if rows > 0 {
            // "Not applied" would be wrong for the whole request; the message has the details.
            failure.fate = WriteOutcome::Unknown;
        }
        if !self.rejected.is_empty() {
            let mut lines: Vec<u64> = self.rejected.iter().map(|bad| bad.line).collect();
            lines.sort_unstable();
            let mut lines: Vec<String> = lines.iter().take(MAX_ERRORS_SHOWN).map(u64::to_string).collect();
            if self.rejected.len() > MAX_ERRORS_SHOWN {
                lines.push("…".into());
            }
            let before = format!("{} bad lines before it were left out: {}", self.rejected.len(), lines.join(", "));
            failure.hint = Some(failure.hint.map_or(before.clone(), |hint| format!("{hint}; {before}")));
        }
        reply::failure_with_rows(&failure, rows)
    }
}
