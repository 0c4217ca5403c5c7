//! Requests for a change feed: the parameters, and the streamed answer.

use std::time::Duration;

use bytes::Bytes;
use futures::stream;
use hyper::HeaderMap;
use hyper::header::{ACCEPT, CACHE_CONTROL, CONTENT_TYPE, HeaderName, HeaderValue};
use tokio::time::Instant;
use warp::Reply as _;
use warp::reply::Response;

use super::history::needs_history;
use super::read::{framed, view};
use crate::model::{Code, Failure, Level, Need, TableRight, check_name};
use crate::protocol::{Moment, feed_end, feed_failure, parse_duration};
use crate::server::app::App;
use crate::server::connection::in_flight::Watching;
use crate::server::reply::{json, status};
use crate::server::request::{RequestContext, bad};
use crate::store::View;
use crate::watch::{Feed, Selection, Start, Terms};

/// The header with which a reconnecting client sends the id of its last event.
const LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");
/// The header that makes nginx forward each line immediately.
const ACCEL_BUFFERING: HeaderName = HeaderName::from_static("x-accel-buffering");

/// The longest wait for a first record.
const LONGEST_WAIT: Duration = Duration::from_secs(60);

/// The beginning of a stream of events: the reconnection delay of browsers, in milliseconds.
const RETRY: &[u8] = b"retry: 1000\n\n";

/// `GET /v1/changes` and `GET /v1/tables/{table}/changes`.
pub(in crate::server) async fn changes(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let events = events(&ask)?;
    match begin(app, &ask, events).await {
        Ok(response) => Ok(response),
        // Browsers only reconnect after status 200, so temporary errors are sent within the stream.
        Err((failure, oldest)) if events && matches!(status(failure.code), 429 | 503 | 504) => {
            let body = [RETRY, &feed_end(&failure, oldest, true)].concat();
            Ok(as_feed(body.into_response(), true))
        }
        Err((failure, Some(oldest))) => Ok(json(status(failure.code), feed_failure(&failure, Some(oldest)))),
        Err((failure, None)) => Err(failure),
    }
}

/// An error, and the revision after which the history begins if that is the reason.
type Refused = (Failure, Option<u64>);

async fn begin(app: &App, ask: &RequestContext, events: bool) -> Result<Response, Refused> {
    let plain = |failure: Failure| (failure, None);
    let mut selection = selection(ask, events).map_err(plain)?;
    let terms = terms(ask).map_err(plain)?;
    needs_history(app, ask).await.map_err(plain)?;
    let view = view(app, ask).await.map_err(plain)?;
    if selection.tables.is_empty() {
        // All tables, and those that are created later.
        view.check(Need::Table(TableRight::Read, "%")).map_err(plain)?;
    }
    selection.resolve(&view).map_err(plain)?;
    let revision = view.revision();
    let start = start(app, ask, &view, terms)?;
    let feed = Feed::new(&app.feeds, view, selection, start, terms)?;
    let first = if events { Bytes::from_static(RETRY) } else { Bytes::new() };
    let pieces = stream::unfold((first, feed), |(first, mut feed)| async move {
        if !first.is_empty() {
            return Some((Ok::<_, Failure>(first), (Bytes::new(), feed)));
        }
        let lines = feed.next().await?;
        Some((Ok(lines), (first, feed)))
    });
    let mut response = framed(ask, as_feed(warp::reply::stream(pieces).into_response(), events), revision);
    response.extensions_mut().insert(Watching);
    Ok(response)
}

/// Adds the headers that make caches and proxies forward the answer immediately.
fn as_feed(mut response: Response, events: bool) -> Response {
    let kind = if events { "text/event-stream" } else { "application/x-ndjson" };
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(ACCEL_BUFFERING, HeaderValue::from_static("no"));
    response
}

fn events(ask: &RequestContext) -> Result<bool, Failure> {
    match ask.params.get("format") {
        Some("sse") => Ok(true),
        Some("jsonl") => Ok(false),
        Some(_) => Err(bad("parameter \"format\" must be jsonl or sse")),
        None => Ok(accepts_events(&ask.headers)),
    }
}

fn accepts_events(headers: &HeaderMap) -> bool {
    let kinds = headers.get(ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    kinds.split(',').any(|kind| kind.split(';').next().is_some_and(|kind| kind.trim() == "text/event-stream"))
}

fn selection(ask: &RequestContext, events: bool) -> Result<Selection, Failure> {
    let is_single = !ask.table.is_empty();
    let mut tables: Vec<String> = ask.params.all("table").map(String::from).collect();
    tables.iter().try_for_each(|table| check_name("table", table))?;
    if is_single {
        tables.push(ask.table.clone());
    }
    tables.sort_unstable();
    tables.dedup();
    let columns: Vec<String> =
        ask.params.get("columns").into_iter().flat_map(|names| names.split(',')).map(String::from).collect();
    if ask.params.get("columns").is_some() && columns.iter().any(String::is_empty) {
        return Err(bad("parameter \"columns\" must be a list of names, separated by commas"));
    }
    let (filters, reports_replaced) = (ask.params.filters()?, ask.params.flag("report_replaced")?);
    Ok(Selection { tables, is_single, filters, columns, events, reports_replaced, anchor: None })
}

fn terms(ask: &RequestContext) -> Result<Terms, Failure> {
    let follows = ask.params.get("follow").is_none() || ask.params.flag("follow")?;
    let wait = ask.params.get("wait").map(parse_duration).transpose()?;
    let until = match (follows, wait) {
        (true, Some(_)) if ask.params.get("follow").is_some() => {
            return Err(bad("parameter \"wait\" requires follow=false"));
        }
        (true, None) => None,
        (_, wait) => Some(Instant::now() + wait.unwrap_or_default().min(LONGEST_WAIT)),
    };
    let limit = ask.params.number("limit")?;
    if limit == Some(0) {
        return Err(bad("parameter \"limit\" must be at least 1"));
    }
    let stale = ask.params.want.level == Level::Stale;
    Ok(Terms { until, limit, heals: ask.params.flag("initial")?, stale })
}

/// Where the feed begins: after the last event that a browser received, else as requested.
fn start(app: &App, ask: &RequestContext, view: &View, terms: Terms) -> Result<Start, Refused> {
    let plain = |failure: Failure| (failure, None);
    let last = ask.headers.get(LAST_EVENT_ID).and_then(|value| value.to_str().ok()).filter(|id| !id.is_empty());
    let since = last.or(ask.params.get("since")).map(Moment::parse).transpose().map_err(plain)?;
    let Some(since) = since else {
        return Ok(if terms.heals { Start::Rows } else { Start::After(view.revision()) });
    };
    let now_ms = app.group.leaders_time_ms();
    let after = match since {
        Moment::Revision(revision) => revision,
        moment => match moment.time(now_ms) {
            Some(at_ms) => match view.revision_at(at_ms, now_ms).map_err(|error| plain(unreadable(app, &error)))? {
                Some(revision) => revision,
                None if terms.heals => return Ok(Start::Rows),
                None => {
                    let oldest = view.history().map_or(view.revision(), |history| history.oldest);
                    let message = "the history does not reach back to that time";
                    let hint = format!("it begins after revision {oldest}; initial=true begins with the current rows");
                    return Err((Failure::new(Code::Compacted, message).hint(hint), Some(oldest)));
                }
            },
            None => view.revision(),
        },
    };
    if after <= view.revision() || terms.stale {
        return Ok(Start::After(after));
    }
    if terms.heals {
        return Ok(Start::Rows);
    }
    let message = format!("revision {after} does not exist yet: the last one is {}", view.revision());
    Err(plain(bad(message).hint("is it from another cluster?")))
}

fn unreadable(app: &App, error: &crate::store::StoreError) -> Failure {
    app.group.note(error);
    Failure::internal(format!("the history could not be read: {error}"))
}
