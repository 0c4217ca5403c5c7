//! SQL over HTTP: a query on a separate thread, whose answer is streamed with back pressure.

use std::sync::Arc;

use bytes::Bytes;
use futures::stream;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::{Instant, timeout_at};
use warp::Reply as _;
use warp::reply::Response;

use super::read::{framed, view};
use super::script;
use crate::model::{Code, Failure, SqlColumn, SqlParams, SqlQuery, Value};
use crate::protocol::{SqlShape, parse_sql, parse_sql_params};
use crate::replication::Group;
use crate::server::app::App;
use crate::server::auth::revoked::ReadsTables;
use crate::server::query::time_slice::{PIECE, broken};
use crate::server::reply;
use crate::server::reply::bytes;
use crate::server::request::{RequestContext, bad};
use crate::server::slow_log::Trace;
use crate::sql::{Answered, QueryCancellation, Sink, SqlError, late, run};
use crate::store::View;

/// How many pieces of an answer can wait for the client.
const AHEAD: usize = 2;

/// `POST /v1/sql?format=&dry_run=&at=`.
pub(in crate::server) async fn sql(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let (query, may_write) = parse_sql(&ask.body)?;
    let query = Arc::new(query);
    if may_write {
        match script::parse(app, &ask, &query).await {
            // It streams its rows.
            Ok(all) if all.is_query() => {}
            Ok(_) if ask.params.get("at").is_some() => return Err(bad("parameter \"at\" goes with queries only")),
            Ok(all) => return Ok(script::write(app, &ask, &query, all).await),
            Err(failure) => return Ok(reply::failure(&failure, true)),
        }
    } else if ask.params.get("dry_run").is_some() {
        return Err(bad("parameter \"dry_run\" goes with \"write\":true"));
    }
    read(app, ask, query).await
}

/// `GET /v1/sql?query=&params=&format=&at=`, which only reads.
pub(in crate::server) async fn query(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let text = ask.params.get("query").ok_or_else(|| {
        bad("parameter \"query\" is missing").hint("write for example: /v1/sql?query=SELECT%201&format=csv")
    })?;
    let params = ask.params.get("params").map(parse_sql_params).transpose()?;
    let query = SqlQuery { text: text.into(), params: params.unwrap_or(SqlParams::Listed(Vec::new())) };
    read(app, ask, Arc::new(query)).await
}

async fn read(app: &App, ask: RequestContext, query: Arc<SqlQuery>) -> Result<Response, Failure> {
    let shape = ask.params.get("format").map_or(Ok(SqlShape::Whole), SqlShape::parse)?;
    let busy = |_| {
        Failure::new(Code::Overloaded, "this node runs all the SQL queries at a time that it takes")
            .hint("try again, or ask another node")
    };
    // The semaphore is never closed.
    let place = timeout_at(ask.deadline, app.queries.clone().acquire_owned()).await.map_err(busy)?;
    let view = view(app, &ask).await?;
    let revision = view.revision();
    let gate = Arc::new(QueryCancellation::new(ask.deadline.saturating_duration_since(Instant::now())));
    let (pieces, received) = channel(AHEAD);
    let (group, trace) = (app.group.clone(), ask.trace.clone());
    let work = Work { view, query, shape, gate: gate.clone(), group, trace };
    tokio::task::spawn_blocking(move || {
        work.run(pieces);
        drop(place);
    });
    let mut answer = Answer { received, gate };
    let first = timeout_at(ask.deadline, answer.received.recv()).await;
    let kind = shape.content_type();
    let tables = ReadsTables(answer.gate.tables());
    let mut response = match first {
        Err(_) => return Err(late(&answer.gate)),
        Ok(None) => return Err(Failure::internal("the query failed because of an internal error")),
        Ok(Some(Piece::Failed(failure))) => return Err(failure),
        Ok(Some(Piece::Last(whole))) => bytes(200, kind, whole),
        Ok(Some(Piece::More(first))) => {
            let mut response = warp::reply::stream(answer.stream(first)).into_response();
            response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
            response
        }
    };
    response.extensions_mut().insert(tables);
    Ok(framed(&ask, response, revision))
}

/// A part of an answer.
enum Piece {
    More(Bytes),
    Last(Bytes),
    Failed(Failure),
}

/// The receiving end of a query; dropping it ends the query.
struct Answer {
    received: Receiver<Piece>,
    gate: Arc<QueryCancellation>,
}

impl Drop for Answer {
    fn drop(&mut self) {
        self.gate.close();
    }
}

impl Answer {
    /// The body. If the query fails and the format has no way to report it, the body breaks off.
    fn stream(self, first: Bytes) -> impl futures::Stream<Item = Result<Bytes, Failure>> {
        stream::try_unfold((Some(self), Some(first)), |(answer, first)| async move {
            if let Some(first) = first {
                return Ok(Some((first, (answer, None))));
            }
            let Some(mut answer) = answer else { return Ok(None) };
            match answer.received.recv().await {
                Some(Piece::More(piece)) => Ok(Some((piece, (Some(answer), None)))),
                Some(Piece::Last(piece)) => Ok(Some((piece, (None, None)))),
                Some(Piece::Failed(failure)) => Err(failure),
                None => Err(Failure::internal("the query failed because of an internal error")),
            }
        })
    }
}

/// A query to run.
struct Work {
    view: View,
    query: Arc<SqlQuery>,
    shape: SqlShape,
    gate: Arc<QueryCancellation>,
    group: Group,
    trace: Arc<Trace>,
}

impl Work {
    /// Runs the query; blocks while the client reads slowly.
    fn run(self, pieces: Sender<Piece>) {
        let Work { view, query, shape, gate, group, trace } = self;
        let revision = view.revision();
        let (out, own) = (Vec::new(), trace.clone());
        let mut out = Writer { shape, revision, out, count: 0, sent: false, pieces, gate: gate.clone(), trace: own };
        let ended = match run(&view, &query, &gate, group.now_ms(), &mut out) {
            Ok(Answered { rows, warnings }) => {
                shape.close(&mut out.out, rows, None, revision, &warnings);
                Piece::Last(std::mem::take(&mut out.out).into())
            }
            Err(error) => {
                let failure = match error {
                    SqlError::Refused(failure) => failure,
                    SqlError::Store(error) => {
                        group.note(&error);
                        broken(error)
                    }
                };
                // After the first piece, only the format can report an error.
                match shape.cut_short(&failure).filter(|_| out.sent) {
                    Some(line) => Piece::Last([std::mem::take(&mut out.out), line].concat().into()),
                    None => Piece::Failed(failure),
                }
            }
        };
        trace.queries(&gate.scans());
        trace.adds(0, out.count);
        trace.pauses();
        // The client may have gone.
        let _ = out.pieces.blocking_send(ended);
    }
}

/// Writes rows into pieces.
struct Writer {
    shape: SqlShape,
    revision: u64,
    out: Vec<u8>,
    count: u64,
    /// Whether a piece was sent.
    sent: bool,
    pieces: Sender<Piece>,
    gate: Arc<QueryCancellation>,
    trace: Arc<Trace>,
}

impl Sink for Writer {
    fn columns(&mut self, columns: Vec<SqlColumn>) -> bool {
        self.shape.open(&mut self.out, &columns, self.revision);
        true
    }

    fn row(&mut self, row: &[Value]) -> bool {
        self.shape.row(&mut self.out, row, self.count == 0);
        self.count += 1;
        if self.out.len() < PIECE {
            return true;
        }
        self.sent = true;
        let piece = Piece::More(std::mem::take(&mut self.out).into());
        self.trace.pauses();
        let is_read = self.gate.waiting(|| self.pieces.blocking_send(piece)).is_ok();
        self.trace.resumes();
        is_read
    }
}
