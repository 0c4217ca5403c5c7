//! Searches and exports: the rows of a table that pass filters, in an order, a page at a time.

use std::sync::Arc;

use futures::{StreamExt as _, stream};
use tokio::sync::Semaphore;
use tokio::task::yield_now;
use tokio::time::{Instant, timeout_at};

use super::access_path::{AccessPath, index_rows, rows_by_key};
use super::export::ExportFormat;
use super::filter_guard::{FilterGuard, may_fail_at_a_row};
use super::matching_rows::MatchingRows;
use super::scan::{Encoding, Plan, RowSource, Scan};
use super::sort::{PageEnd, Sort};
use super::time_order::{TimeSamples, search_order};
use crate::history::Scope;
use crate::observe::Trace;
use crate::request::{
    AnswerLimits, ByteStream, CHUNK_BYTES, Destination, Payload, RequestOptions, Revisioned, check_deadline, run_slice,
    timed_out,
};
use crate::session::Session;
use ddb_model::{Code, Failure, Filter, Order, RowKey, SortPosition, Table, column_name};
use ddb_protocol::{RowShape, decode_cursor, decode_ordered_cursor};
use ddb_store::{View, try_nonblocking};

/// What to search for.
pub struct Search<'a> {
    /// The table to search.
    pub table: &'a str,
    /// A row must pass all filters.
    pub filters: Vec<Filter>,
    /// The words that a row must have.
    pub words: Option<&'a str>,
    /// The columns to return: `a,b`.
    pub columns: Option<&'a str>,
    /// The order: `a,-b`.
    pub order: Option<&'a str>,
    /// The most rows to return.
    pub limit: Option<u64>,
    /// Where the previous page ended.
    pub cursor: Option<&'a str>,
    /// Whether the answer names the access path.
    pub explain: bool,
    /// Whether only the number of rows is requested.
    pub count: bool,
    /// How rows are encoded.
    pub shape: RowShape,
}

impl Session {
    /// A page of the rows that match.
    #[crate::boxed]
    pub async fn search(
        &self,
        search: Search<'_>,
        options: &RequestOptions<'_>,
    ) -> Result<Revisioned<Payload>, Failure> {
        let (scan, first) = self.start_scan(&search, Encoding::Page(search.shape.clone()), options).await?;
        let (revision, table) = (scan.plan.revision, scan.plan.table.clone());
        let value = run_scan((scan, first), &self.service.node.answers, options.deadline, &self.trace).await?;
        if matches!(value, Payload::Stream(_)) && may_fail_at_a_row(&search.filters, &table) {
            self.count_before_streaming(search, options).await?;
        }
        // Lets waiting tasks run first: answers that are sent together wake their client once, and similar work in a row
        // makes better use of the caches.
        yield_now().await;
        Ok(Revisioned { value, revision })
    }

    /// Shows the filters all rows of a long answer before that begins. Afterwards it could only break off, without a reason.
    #[crate::boxed]
    async fn count_before_streaming(&self, search: Search<'_>, options: &RequestOptions<'_>) -> Result<(), Failure> {
        let now = Instant::now();
        let deadline = now + options.deadline.saturating_duration_since(now) / 2;
        let (search, options) = (Search { count: true, ..search }, RequestOptions { deadline, ..*options });
        let count = async {
            let started = self.start_scan(&search, Encoding::Page(RowShape::Page), &options).await?;
            run_scan(started, &self.service.node.answers, deadline, &self.trace).await
        };
        // A stream has no timeout, so it may succeed where the count has not.
        count.await.err().filter(|failure| failure.code == Code::TypeMismatch).map_or(Ok(()), Err)
    }

    /// The rows of a table at one revision, as a stream of lines.
    #[crate::boxed]
    pub async fn export(
        &self,
        table: &str,
        filters: &[Filter],
        order: Option<&str>,
        format: ExportFormat,
        options: &RequestOptions<'_>,
    ) -> Result<Revisioned<ByteStream>, Failure> {
        let (filters, shape, answers) = (filters.into(), RowShape::Page, &self.service.node.answers);
        let search = Search {
            table,
            filters,
            words: None,
            columns: None,
            order,
            limit: None,
            cursor: None,
            explain: false,
            count: false,
            shape,
        };
        let started = self.start_scan(&search, Encoding::Export(format), options).await;
        let (scan, first) = started.map_err(|failure| match failure.code {
            // An export has no pages.
            Code::TooLarge if order.is_some() => failure.hint("remove the order, add a filter, or index those columns"),
            _ => failure,
        })?;
        scan.plan.table.check_exportable()?;
        // The first chunk is made before the answer begins, so that an early error gets its own status.
        let (scan, more) = if scan.done || first.len() >= CHUNK_BYTES {
            (scan, Vec::new())
        } else {
            next_chunk(scan, &answers.scan_permits, &self.trace).await?
        };
        let revision = scan.plan.revision;
        Ok(Revisioned { value: stream_scan((scan, [first, more].concat()), answers, &self.trace)?, revision })
    }

    /// A scan of the rows wherever they are, and the first bytes of its answer.
    async fn start_scan(
        &self,
        search: &Search<'_>,
        encoding: Encoding,
        options: &RequestOptions<'_>,
    ) -> Result<(Scan, Vec<u8>), Failure> {
        self.service.node.answers.check()?;
        if self.destination() == Destination::Scattered {
            if search.words.is_some() {
                return Err(Failure::new(
                    Code::BadRequest,
                    format!("table \"{}\" is hashed, and words are matched in one shard at a time", search.table),
                )
                .hint("add --shard N"));
            }
            let (plan, rows) = self.open_parts(search, options).await?;
            return Ok((Scan::new(plan, RowSource::Merged(rows), encoding), Vec::new()));
        }
        let view = self.snapshot(Scope::Table(search.table), options).await?;
        let local = |(plan, rows)| Scan::new(plan, RowSource::Local(rows), encoding.clone());
        let mut scan = local(self.open_rows(&view, search, None, options.deadline).await?);
        match start_inline(&mut scan, &self.service.node.answers, &self.trace) {
            Some(first) => Ok((scan, first?)),
            None => Ok((local(Box::pin(self.open_rows(&view, search, None, options.deadline)).await?), Vec::new())),
        }
    }

    /// The rows of a search in one view.
    pub(crate) async fn open_rows(
        &self,
        view: &View,
        search: &Search<'_>,
        times: Option<TimeSamples>,
        deadline: Instant,
    ) -> Result<(Plan, MatchingRows), Failure> {
        let &Search { table, ref filters, columns, order, limit, cursor, explain, count, .. } = search;
        let (group, table) = (self.group(), view.table(table)?);
        let guard = FilterGuard::new(&self.service, view, &table, filters).await?;
        let conditions = guard.checked.conditions.clone();
        let order = search_order(&self.service, view, &table, order, cursor, times).await?;
        let columns = columns.map(|columns| positions(&table, columns)).transpose()?;
        let warning = if cursor.is_none() { guard.id_warning(&self.service, deadline).await? } else { None };
        let path = match search.words {
            Some(words) => self.path_by_words((view, &table), words, search, deadline).await?,
            None => AccessPath::choose(&self.service, view, &table, &conditions, order.as_ref(), limit).await?,
        };
        if cursor.is_none() {
            guard.probe_index(&self.service, &path).await?;
        }
        let access = path.name(&table);
        let (explain, revision) = (explain.then(|| access.clone()), view.revision());
        self.trace.record_search(&table, &guard.checked.filters, access);
        let (cursor_id, mut key_bytes) = (view.cursor_id(&table), path.bytes());
        let rows = match &order {
            Some(order) => {
                let after = cursor.map(|cursor| decode_ordered_cursor(cursor_id, order, cursor)).transpose()?;
                match path {
                    AccessPath::Index(index) => {
                        let index = after.map_or(index.clone(), |after| index.after(&after));
                        MatchingRows::new(index_rows(group, view, &table, &index), conditions)
                    }
                    path if order.is_rows_backwards() => {
                        let after = after.as_ref().map(SortPosition::key);
                        MatchingRows::new(path.rows_descending(group, view, &table, after, &conditions), conditions)
                    }
                    path => {
                        let rows = MatchingRows::new(path.rows(group, view, &table, None, &conditions), conditions);
                        let after = match after {
                            Some(cursor) if cursor.has_long_text() => {
                                Some(self.read_page_end(view, &table, order, cursor).await?)
                            }
                            after => after.map(PageEnd::Cursor),
                        };
                        let (keys, examined) =
                            self.sorted_keys(Sort::new(order.clone(), rows, after, limit), deadline).await?;
                        key_bytes += keys.iter().map(super::access_path::key_bytes).sum::<usize>();
                        MatchingRows::sorted(rows_by_key(group, view, &table, keys.into_iter().map(Ok)), examined)
                    }
                }
            }
            None => {
                let after = cursor.map(|cursor| decode_cursor(cursor_id, cursor)).transpose()?;
                MatchingRows::new(path.rows(group, view, &table, after.as_ref(), &conditions), conditions)
            }
        };
        let is_sorted = rows.is_sorted;
        let has_cursor = search.words.is_none() || search.order.is_some();
        Ok((
            Plan {
                table,
                cursor_id,
                has_cursor,
                order,
                columns,
                limit,
                explain,
                is_sorted,
                key_bytes,
                count,
                warning,
                checked: guard.checked,
                revision,
            },
            rows,
        ))
    }

    #[crate::boxed]
    async fn read_page_end(
        &self,
        view: &View,
        table: &Arc<Table>,
        order: &Order,
        cursor: SortPosition,
    ) -> Result<PageEnd, Failure> {
        let (view, table, order) = (view.clone(), table.clone(), order.clone());
        run_slice(&self.service.node.answers.scan_permits, move || PageEnd::read(&view, &table, &order, cursor)).await
    }

    /// The keys of the rows in their order, and the number of rows read.
    async fn sorted_keys(&self, mut sort: Sort, deadline: Instant) -> Result<(Vec<RowKey>, u64), Failure> {
        // The semaphore is never closed, so an error means that the time is over.
        let _permit = timeout_at(deadline, self.service.node.sort_permits.acquire()).await.map_err(|_| timed_out())?;
        while !sort.is_done() {
            check_deadline(deadline)?;
            sort = run_slice(&self.service.node.answers.scan_permits, move || sort.slice().map(|()| sort)).await?;
            self.trace.set_rows(sort.examined(), 0);
        }
        run_slice(&self.service.node.answers.scan_permits, move || Ok(sort.finish())).await
    }
}

/// The positions of the columns in a list of names: `a,b`.
fn positions(table: &Table, columns: &str) -> Result<Vec<usize>, Failure> {
    let mut positions = Vec::new();
    for name in column_name::split_list(columns) {
        let position = table.column(&table.column_named(name))?;
        if positions.contains(&position) {
            return Err(Failure::new(Code::BadRequest, format!("column \"{name}\" is given twice")));
        }
        positions.push(position);
    }
    Ok(positions)
}

/// The first rows of a scan, read on this thread. `None` if that would wait for the disk, which ends the scan.
fn start_inline(scan: &mut Scan, answers: &AnswerLimits, trace: &Trace) -> Option<Result<Vec<u8>, Failure>> {
    // Rows that were sorted, or collected from an index, are too costly to find again.
    if !answers.may_scan_inline() || scan.plan.key_bytes > 0 {
        return Some(Ok(Vec::new()));
    }
    let since = Instant::now();
    let first = try_nonblocking(|| scan.run_inline())?;
    scan.record(trace);
    if !scan.done {
        answers.record_inline_scan(since);
    }
    Some(first)
}

/// The rest of a scan after its `first` bytes: complete if they fit into one chunk, otherwise a stream that breaks
/// off if the scan fails.
async fn run_scan(
    (mut scan, mut first): (Scan, Vec<u8>),
    answers: &Arc<AnswerLimits>,
    deadline: Instant,
    trace: &Arc<Trace>,
) -> Result<Payload, Failure> {
    while !scan.done && first.len() < CHUNK_BYTES {
        check_deadline(deadline)?;
        let (next, chunk) = next_chunk(scan, &answers.scan_permits, trace).await?;
        (scan, first) = (next, [first, chunk].concat());
    }
    if scan.done {
        return answers.hold(first).map(Payload::Complete);
    }
    stream_scan((scan, first), answers, trace).map(Payload::Stream)
}

fn stream_scan(
    (scan, first): (Scan, Vec<u8>),
    answers: &Arc<AnswerLimits>,
    trace: &Arc<Trace>,
) -> Result<ByteStream, Failure> {
    let memory = answers.stream(&first, scan.plan.key_bytes)?;
    let state = (scan, answers.scan_permits.clone(), memory, trace.clone(), Some(first));
    let chunks = stream::try_unfold(state, |(scan, permits, memory, trace, first)| async move {
        trace.resume();
        let (scan, chunk) = match first {
            Some(first) => (scan, first),
            None if scan.done => return Ok(None),
            None => next_chunk(scan, &permits, &trace).await?,
        };
        trace.pause();
        Ok(Some((memory.next(chunk)?, (scan, permits, memory, trace, None))))
    });
    Ok(chunks.boxed())
}

/// Runs one time slice of a scan.
async fn next_chunk(mut scan: Scan, permits: &Arc<Semaphore>, trace: &Trace) -> Result<(Scan, Vec<u8>), Failure> {
    let (chunk, scan) = match &mut scan.rows {
        RowSource::Local(_) => run_slice(permits, move || Ok((scan.slice()?, scan))).await?,
        RowSource::Merged(rows) => {
            Box::pin(rows.fill()).await?;
            (scan.slice()?, scan)
        }
    };
    scan.record(trace);
    Ok((scan, chunk))
}

#[cfg(test)]
mod tests {
    use futures::TryStreamExt as _;

    use super::*;
    use crate::search::matching_rows::Rows;
    use ddb_model::{ColumnSpec, Row, Value};
    use ddb_store::{Examined, StoreError};

    /// A scan of `good` rows of 1,000 bytes each, followed by an unreadable one.
    fn breaking(good: i64) -> Scan {
        let table = Table::declare(1, "t", &[ColumnSpec::parse("note").unwrap()], 1).unwrap();
        let row = |n: i64| {
            let values = vec![Value::Text("n".repeat(1_000))];
            let row = Row { id: Value::Text(n.to_string()), values, revision: 1 };
            Ok(Examined::one((RowKey(n.to_be_bytes().to_vec()), row)))
        };
        let broken = std::iter::once(Err(StoreError::Damaged { file: "f".into(), what: "w".into() }));
        let rows: Rows = Box::new((0..good).map(row).chain(broken));
        let plan = Plan {
            has_cursor: true,
            cursor_id: 1,
            table: table.into(),
            order: None,
            columns: None,
            limit: None,
            explain: None,
            count: false,
            is_sorted: false,
            key_bytes: 0,
            warning: None,
            checked: Arc::default(),
            revision: 1,
        };
        Scan::new(plan, RowSource::Local(MatchingRows::new(rows, Vec::new())), Encoding::Page(RowShape::Page))
    }

    #[tokio::test]
    async fn a_search_that_fails_is_a_failure_at_first_and_a_broken_stream_later() {
        let answers = AnswerLimits::new(1 << 20);
        let deadline = Instant::now() + std::time::Duration::from_secs(60);
        let early =
            run_scan((breaking(3), Vec::new()), &answers, deadline, &Trace::unlogged()).await.map(|_| ()).unwrap_err();
        assert_eq!(early.code, Code::Internal);
        let late = run_scan((breaking(1_000), Vec::new()), &answers, deadline, &Trace::unlogged()).await.unwrap();
        let Payload::Stream(chunks) = late else { panic!("the rows fit into one chunk") };
        assert!(chunks.try_collect::<Vec<_>>().await.is_err(), "the stream must not look whole");
    }

    #[tokio::test]
    async fn a_search_that_finds_nothing_in_time_says_so() {
        let answers = AnswerLimits::new(1 << 20);
        let mut scan = breaking(1);
        let rows = Box::new(std::iter::repeat_with(|| Ok(Examined { rows: 4, found: None })));
        scan.rows = RowSource::Local(MatchingRows::new(rows, Vec::new()));
        let failure =
            run_scan((scan, Vec::new()), &answers, Instant::now(), &Trace::unlogged()).await.map(|_| ()).unwrap_err();
        assert_eq!(failure.code, Code::Timeout);
    }
}
