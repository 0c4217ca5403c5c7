//! Runs a query over other shards. If `split_aggregates` can split it, they send a row for each group; otherwise, or if the
//! groups are too many, they send their rows.

use std::sync::Arc;

use super::id_condition::MAX_TOKENS;
use super::remote::{Fetch, Groups, RemoteRows, RemoteTables};
use super::split_aggregates::{PARTIAL, Split};
use crate::errors::SqlError;
use crate::limits::{Budget, QueryCancellation, Reservation};
use crate::query::{Answered, Sink, run, run_with};
use crate::text::tree::Arena;
use crate::text::{Tokens, with_normalized_names};
use ddb_model::{Code, ColumnType, Failure, Row, RowKey, SqlColumn, SqlQuery, Table, Value};
use ddb_store::View;

/// The memory for a group besides its values.
const BYTES_PER_GROUP: usize = 32;

impl Groups {
    /// Runs a partial query in this shard; `None` if it fails, or its result needs more than `max_bytes`.
    ///
    /// # Errors
    /// Its time is over, or the store cannot be read.
    pub fn collect(
        view: &View,
        (query, now_ms): (&SqlQuery, u64),
        gate: &Arc<QueryCancellation>,
        max_bytes: usize,
    ) -> Result<Option<Groups>, SqlError> {
        let mut sink = GroupSink { groups: Groups::default(), max_bytes };
        match run(view, query, gate, now_ms, &mut sink) {
            Ok(Answered { warnings, .. }) => Ok(Some(Groups { warnings, ..sink.groups })),
            // The query as it was written tells the error, if it has one.
            Err(SqlError::Refused(failure)) if !gate.has_ended() && failure.code != Code::Overloaded => Ok(None),
            Err(error) => Err(error),
        }
    }
}

struct GroupSink {
    groups: Groups,
    max_bytes: usize,
}

impl Sink for GroupSink {
    fn columns(&mut self, _: &[SqlColumn]) -> bool {
        true
    }

    fn row(&mut self, row: &[Value]) -> bool {
        self.groups.bytes += BYTES_PER_GROUP + size_of_val(row) + row.iter().map(Value::size).sum::<usize>();
        self.groups.rows.push(row.into());
        // A sum of this size may have lost integers, which count if other shards cancel it.
        let is_inexact = |value: &Value| matches!(value, Value::Float(number) if number.abs() >= (1_u64 << 53) as f64);
        self.groups.bytes <= self.max_bytes && !row.iter().any(is_inexact)
    }

    fn is_verbatim(&self) -> bool {
        true
    }
}

/// The groups, as the table of the final query.
struct GroupTable(Arc<Vec<Vec<Value>>>);

impl RemoteTables for GroupTable {
    fn fetch(&self, table: &Table, _: Fetch, _: Reservation) -> Result<RemoteRows, Failure> {
        let rows = self.0.clone();
        let kinds: Vec<ColumnType> = table.columns.iter().map(|column| column.kind).collect();
        // Texts of these types would be converted for SQLite once more.
        let verbatim = |(value, kind): (Value, &ColumnType)| match (value, kind) {
            (Value::Text(text), ColumnType::Json | ColumnType::Timestamp) => Value::Json(text),
            (value, _) => value,
        };
        Ok(Box::new((0..rows.len()).map(move |at| {
            let values = rows[at].iter().cloned().zip(&kinds).map(verbatim).collect();
            Ok((RowKey(Vec::new()), Row { id: Value::Null, values, revision: 0 }))
        })))
    }
}

/// Passes rows on under the columns of the query as it was written. Without a sink it only learns those.
struct Renamed<'s> {
    columns: Option<Vec<SqlColumn>>,
    sink: Option<&'s mut dyn Sink>,
}

impl Sink for Renamed<'_> {
    fn columns(&mut self, own: &[SqlColumn]) -> bool {
        let columns = self.columns.get_or_insert_with(|| own.to_vec());
        self.sink.as_mut().is_some_and(|sink| sink.columns(columns))
    }

    fn row(&mut self, row: &[Value]) -> bool {
        self.sink.as_mut().is_some_and(|sink| sink.row(row))
    }

    fn is_verbatim(&self) -> bool {
        self.sink.as_ref().is_some_and(|sink| sink.is_verbatim())
    }

    fn drops_warnings(&self) -> bool {
        self.sink.as_ref().is_some_and(|sink| sink.drops_warnings())
    }
}

fn split(view: &View, query: &SqlQuery) -> Option<Split> {
    let text = with_normalized_names(&query.text);
    let tokens = Tokens::new(&text, &Budget::default()).ok()?;
    let arena = Arena::new(&Budget::default());
    let statement = tokens.statements().next().filter(|first| first.end + 1 >= tokens.len())?;
    let tree = arena.statement(&tokens, statement).ok().filter(|_| tokens.is_reliable && tokens.len() <= MAX_TOKENS)?;
    let (_, _, source) = tree.simple_select()?;
    let [table] = &view.readable_ignoring_case(&tokens.name(source.name).to_ascii_lowercase())[..] else {
        return None;
    };
    Split::new(&tokens, &tree, Some(&**table).filter(|table| table.view().is_none())?, &query.params)
}

/// As `run`, on a view that only has the schemas of the tables and their numbers of rows.
///
/// # Errors
/// As `run`; a shard does not answer.
pub fn run_remote(
    (view, remote): (&View, &Arc<dyn RemoteTables>),
    query: &SqlQuery,
    gate: &Arc<QueryCancellation>,
    now_ms: u64,
    sink: &mut dyn Sink,
) -> Result<Answered, SqlError> {
    let columns_of = |view: &View, query: &SqlQuery| {
        let mut probe = Renamed { columns: None, sink: None };
        // It stops there, or fails.
        drop(run_with((view, Some(remote)), query, gate, now_ms, &mut probe));
        probe.columns
    };
    // A shard takes a partial query for that of a command, whose parameters it may convert.
    let is_driver = sink.drops_warnings() || sink.driver_context().is_some();
    if let Some(columns) = columns_of(view, query)
        && let Some(Split { partial, merge, table }) = split(view, query)
        && !(is_driver && table.is_exact() && crate::values::has_ambiguous_number(&partial.params))
        && let merged = view.with_remote_tables(vec![(table.clone(), 0)])?
        && columns_of(&merged, &merge).is_some()
        && let Some(Groups { rows, mut warnings, bytes }) = remote.aggregate(&table.name, &partial, now_ms)?
    {
        let _memory = Budget::default().reserve(bytes)?;
        let groups: Arc<dyn RemoteTables> = Arc::new(GroupTable(Arc::new(rows)));
        let mut sink = Renamed { columns: Some(columns), sink: Some(sink) };
        let answered = run_with((&merged, Some(&groups)), &merge, gate, now_ms, &mut sink)?;
        warnings.extend(answered.warnings.into_iter().filter(|warning| !warning.contains(PARTIAL)));
        warnings.sort();
        warnings.dedup();
        return Ok(Answered { warnings, ..answered });
    }
    run_with((view, Some(remote)), query, gate, now_ms, sink)
}
