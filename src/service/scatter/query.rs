//! The tables of a query over several shards. The query runs on a thread of this node, which waits for their rows.

use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join_all;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::time::Instant;

use super::part_rows::{FetchRows, PartSearch, SearchRows, Source};
use crate::request::{RequestOptions, blocking, store_failure};
use crate::search::MergedRows;
use crate::session::Session;
use crate::sql::{CancelOnDrop, sql_failure};
use ddb_model::{Actor, Failure, RowIdPlan, SqlParams, SqlQuery, Table, Value};
use ddb_shards::{ChunkReader, Snapshot, Trailing, calls};
use ddb_sql::{Fetch, Groups, OrderedSearch, RemoteRows, RemoteTables, Reservation};
use ddb_store::View;
use ddb_world::random_u64;

/// The timeout for the first rows of a cursor. The query has a deadline of its own.
const FETCH_TIMEOUT: Duration = Duration::from_secs(60);

/// The most memory for the groups of all shards.
const MAX_GROUP_BYTES: usize = 32 << 20;

calls! {
    /// Runs a partial query in a snapshot. Without a reply, the rows have to be fetched.
    pub(crate) AggregateRows = "aggregate" {
        token: u64, actor: Actor, text: String, params: Vec<Value>, now_ms: u64, max_bytes: usize
    } -> Option<Groups>;
}

struct ScatteredTables {
    session: Session,
    snapshot: Arc<Snapshot>,
    runtime: Handle,
    /// The numbers of its streams; a cursor has a clone of the one that it reads. Other queries may read the same snapshot.
    streams: Mutex<Vec<Arc<u64>>>,
    /// That of its first rows.
    deadline: Instant,
}

impl ScatteredTables {
    /// The stream of a closed cursor if there is one, as the shards keep each until it is used again.
    fn free_stream(&self) -> Arc<u64> {
        let mut streams = self.streams.lock();
        let free = streams.iter().find(|stream| Arc::strong_count(stream) == 1).cloned();
        free.unwrap_or_else(|| streams.push_mut(Arc::new(random_u64())).clone())
    }
}

impl RemoteTables for ScatteredTables {
    fn fetch(&self, table: &Table, request: Fetch, mut memory: Reservation) -> Result<RemoteRows, Failure> {
        let lease = self.free_stream();
        let (snapshot, stream) = (&self.snapshot, *lease);
        let mut parts = self.session.parts_of(snapshot, &table.name);
        if let RowIdPlan::Point(keys) = &request.rows {
            let distribution = snapshot.local.map.distribution(&table.name);
            parts.retain(|part| {
                keys.iter().any(|key| distribution.shard_of(&key.text(table)) == snapshot.parts[*part].shard)
            });
        }
        let open = async |part| {
            let actor = self.session.requester.actor.clone();
            let source = Source { token: snapshot.token, stream, actor, table: table.name.clone() };
            let deadline = Instant::now() + FETCH_TIMEOUT;
            let chunk = match request.search.clone() {
                None => snapshot.call(part, &FetchRows { source, request: request.clone() }, deadline).await?,
                Some(OrderedSearch { filters, is_descending }) => {
                    let order = is_descending.then(|| "-row_id".into());
                    let names: Vec<&str> = request.columns.iter().map(|at| table.columns[*at].name.as_str()).collect();
                    let columns = (!names.is_empty()).then(|| ddb_model::column_name::join_list(&names));
                    let times = Trailing(None);
                    let query = PartSearch { filters, columns, order, limit: None, cursor: None, count: false, times };
                    snapshot.call(part, &SearchRows { source, query }, deadline).await?.chunk
                }
            };
            Ok::<_, Failure>((ChunkReader::new(snapshot, part, stream), chunk))
        };
        let parts = self.runtime.block_on(try_join_all(parts.into_iter().map(open)))?;
        let reserve = Box::new(move |bytes| memory.grow_to(bytes));
        let (mut rows, runtime) = (MergedRows::new(Arc::new(table.clone()), parts, reserve)?, self.runtime.clone());
        Ok(Box::new(std::iter::from_fn(move || {
            let _lease = &lease;
            while rows.is_waiting() {
                if let Err(failure) = runtime.block_on(rows.fill()) {
                    return Some(Err(failure));
                }
            }
            rows.pop().map(|(key, row, _)| Ok((key, row)))
        })))
    }

    fn supports_ordered_search(&self) -> bool {
        true
    }

    fn aggregate(&self, table: &str, query: &SqlQuery, now_ms: u64) -> Result<Option<Groups>, Failure> {
        let (snapshot, parts) = (&self.snapshot, self.session.parts_of(&self.snapshot, table));
        let call = AggregateRows {
            token: snapshot.token,
            actor: self.session.requester.actor.clone(),
            text: query.text.clone(),
            params: query.params.values().cloned().collect(),
            now_ms,
            max_bytes: MAX_GROUP_BYTES / parts.len().max(1),
        };
        let calls = parts.into_iter().map(|part| snapshot.call(part, &call, self.deadline));
        let mut all = Groups::default();
        for groups in self.runtime.block_on(try_join_all(calls))? {
            let Some(Groups { rows, warnings, bytes }) = groups else { return Ok(None) };
            metrics::counter!("ddb_shard_rows_received_total").increment(rows.len() as u64);
            all.rows.extend(rows);
            all.warnings.extend(warnings);
            all.bytes += bytes;
        }
        Ok(Some(all))
    }
}

impl Session {
    pub(crate) async fn aggregate_part(
        &self,
        call: AggregateRows,
        deadline: Instant,
    ) -> Result<Option<Groups>, Failure> {
        let AggregateRows { token, actor, text, params, now_ms, max_bytes } = call;
        let (view, query) = (self.kept_view(token, actor)?, SqlQuery { text, params: SqlParams::Listed(params) });
        let permit = self.service.node.partial_query_permits.clone().acquire_owned().await;
        let (cancellation, group) = (CancelOnDrop::until(deadline), self.group().clone());
        let gate = cancellation.0.clone();
        blocking(move || {
            let _permit = permit;
            Groups::collect(&view, (&query, now_ms), &gate, max_bytes).map_err(|error| sql_failure(error, &group))
        })
        .await
    }

    /// A view with the schemas of the operation's tables, the source of their rows, and its revision.
    pub(crate) async fn remote_tables(
        &self,
        options: &RequestOptions<'_>,
    ) -> Result<(View, Arc<dyn RemoteTables>, u64), Failure> {
        // This shard has the views.
        let own = self.read_unfiltered(self.consistency, options.deadline).await?;
        let snapshot = self.snapshot_of_tables(&[], options).await?;
        let tables =
            self.tables_in(&snapshot, options.deadline).await?.into_iter().map(|(table, info)| (table, info.rows));
        let (view, revision) = (own.with_remote_tables(tables.collect()).map_err(store_failure)?, snapshot.revision);
        let remote = ScatteredTables {
            session: self.clone(),
            snapshot,
            runtime: Handle::current(),
            streams: Mutex::default(),
            deadline: options.deadline,
        };
        Ok((view, Arc::new(remote), revision))
    }
}
