//! Export of a table: a view of it, as a stream of lines.

use std::sync::{Arc, Mutex, PoisonError};

use futures::stream;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use tokio::sync::Semaphore;
use warp::Reply as _;
use warp::reply::Response;

use super::read::{framed, view};
use crate::model::{Condition, Failure, Table};
use crate::protocol::{LineFormat, write_csv_head, write_excel_head, write_excel_row, write_line};
use crate::server::app::App;
use crate::server::query::access_path::{AccessPath, bound};
use crate::server::query::scan::Rows;
use crate::server::query::time_slice::{PIECE, TimeSlice, broken, in_turn};
use crate::server::request::RequestContext;
use crate::server::slow_log::Trace;
use crate::store::Examined;

/// `GET /v1/tables/{table}/export?format=&filter=`.
pub(in crate::server) async fn export(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let is_excel = ask.params.get("format") == Some("excel");
    let format = match ask.params.get("format") {
        None => LineFormat::Jsonl,
        Some(_) if is_excel => LineFormat::Csv,
        Some(name) => LineFormat::parse(name).map_err(|failure| failure.hint("formats are jsonl, csv and excel"))?,
    };
    let filters = ask.params.filters()?;
    app.answers.check()?;
    let view = view(app, &ask).await?;
    let revision = view.revision();
    let table = view.table(&ask.table)?;
    let conditions = bound(&filters, &table, app.group.leaders_time_ms())?;
    let way = AccessPath::find(app, &view, &table, &conditions, None).await?;
    ask.trace.searches(&table, &filters, way.name(&table));
    let rows = Mutex::new(way.rows(&app.group, &view, &table, None, &conditions));
    let mut head = Vec::new();
    if is_excel {
        let row_id = table.id_column().is_none().then_some("row_id");
        write_excel_head(&mut head, row_id.into_iter().chain(table.columns.iter().map(|column| column.name.as_str())));
    } else if format == LineFormat::Csv {
        write_csv_head(&mut head, &table);
    }
    let lines = Lines { rows, table, conditions, format, is_excel, trace: ask.trace.clone(), done: false };
    // The first piece is made before the answer begins, so that an early error gets its own status.
    let (lines, first) = slice(lines, &app.answers.turns).await?;
    head.extend_from_slice(&first);
    let taken = app.answers.stream(&head, way.bytes())?;
    let state = (lines, app.answers.turns.clone(), taken, head);
    let pieces = stream::try_unfold(state, |(lines, turns, taken, ready)| async move {
        lines.trace.resumes();
        if !ready.is_empty() {
            lines.trace.pauses();
            return Ok(Some((taken.next(ready), (lines, turns, taken, Vec::new()))));
        }
        let (mut lines, mut piece) = (lines, Vec::new());
        while piece.is_empty() && !lines.done {
            (lines, piece) = slice(lines, &turns).await?;
        }
        lines.trace.pauses();
        Ok::<_, Failure>((!piece.is_empty()).then(|| (taken.next(piece), (lines, turns, taken, Vec::new()))))
    });
    let mut response = warp::reply::stream(pieces).into_response();
    let kind = match format {
        LineFormat::Jsonl => "application/x-ndjson",
        LineFormat::Csv => "text/csv; charset=utf-8",
    };
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    Ok(framed(&ask, response, revision))
}

/// The lines of an export in progress.
struct Lines {
    /// In a mutex only because warp requires that a body can be shared; it is never locked.
    rows: Mutex<Rows>,
    table: Arc<Table>,
    conditions: Vec<Condition>,
    format: LineFormat,
    /// Whether the CSV is for spreadsheets.
    is_excel: bool,
    trace: Arc<Trace>,
    done: bool,
}

impl Lines {
    /// Writes lines until a piece is full, the time slice is over, or there are no more rows.
    fn piece(&mut self) -> Result<Vec<u8>, Failure> {
        let turn = TimeSlice::new();
        let (mut out, mut read, mut shown) = (Vec::new(), 0, 0);
        for looked in 1.. {
            if out.len() >= PIECE || turn.is_over(looked) {
                break;
            }
            let Some(next) = self.rows.get_mut().unwrap_or_else(PoisonError::into_inner).next() else {
                self.done = true;
                break;
            };
            let Examined { rows, found } = next.map_err(broken)?;
            read += rows;
            if let Some((_, row)) = found.filter(|(_, row)| Condition::all_pass(&self.conditions, row)) {
                if self.is_excel {
                    let row_id = self.table.id_column().is_none().then_some(&row.id);
                    write_excel_row(&mut out, row_id.into_iter().chain(&row.values));
                } else {
                    write_line(&mut out, self.format, &self.table, &row);
                }
                shown += 1;
            }
        }
        self.trace.adds(read, shown);
        Ok(out)
    }
}

/// Makes one piece when it is its turn.
async fn slice(mut lines: Lines, turns: &Arc<Semaphore>) -> Result<(Lines, Vec<u8>), Failure> {
    in_turn(turns, move || {
        let piece = lines.piece()?;
        Ok((lines, piece))
    })
    .await
}
