//! Begins a search or an export in all shards of a hashed table.

use std::sync::Arc;

use futures::future::try_join_all;
use tokio::time::timeout_at;

use super::part_rows::{Found, PartSearch, SearchRows, Source};
use crate::request::{RequestOptions, store_failure, timed_out};
use crate::search::{IdBounds, MergedRows, Plan, Search, TimeSamples, has_mixed_times, with_instants};
use crate::session::Session;
use ddb_model::{Failure, Order};
use ddb_shards::{ChunkReader, Trailing};
use ddb_store::decode_schema;
use ddb_world::random_u64;

/// The samples of all shards together, if each has sent some and their spellings are mixed.
fn mixed_times(replies: &[(usize, Found)]) -> Option<TimeSamples> {
    let mut all = TimeSamples::new();
    for (_, found) in replies {
        let samples = found.times.0.as_ref()?;
        all.resize(samples.len(), Vec::new());
        for (values, more) in all.iter_mut().zip(samples) {
            values.extend_from_slice(more);
        }
    }
    has_mixed_times(&all).then_some(all)
}

impl Session {
    /// The rows of a search in a snapshot of its shards.
    #[crate::boxed]
    pub(crate) async fn open_parts(
        &self,
        search: &Search<'_>,
        options: &RequestOptions<'_>,
    ) -> Result<(Plan, MergedRows), Failure> {
        let &Search { table, ref filters, columns, order, limit, cursor, explain, count, .. } = search;
        let query = |times: Option<TimeSamples>| {
            let [columns, order, cursor] = [columns, order, cursor].map(|text| text.map(String::from));
            PartSearch { filters: filters.clone(), columns, order, limit, cursor, count, times: Trailing(times) }
        };
        let (snapshot, stream) = (self.snapshot_of_tables(filters, options).await?, random_u64());
        let open = async |part: usize, times: Option<TimeSamples>| {
            let source =
                Source { token: snapshot.token, stream, actor: self.requester.actor.clone(), table: table.into() };
            Ok::<_, Failure>((
                part,
                snapshot.call(part, &SearchRows { source, query: query(times) }, options.deadline).await?,
            ))
        };
        let parts = self.parts_of(&snapshot, table);
        let permits = self.service.node.first_chunk_permits.acquire_many(parts.len() as u32);
        let _permits = timeout_at(options.deadline, permits).await.map_err(|_| timed_out())?;
        let memory = self.service.node.answers.reserve(0)?;
        let reserve = Box::new(move |bytes| {
            memory.grow_to(bytes);
            Ok(())
        });
        let mut replies = try_join_all(parts.clone().into_iter().map(|part| open(part, None))).await?;
        let times = mixed_times(&replies);
        if times.is_some() {
            replies = try_join_all(parts.into_iter().map(|part| open(part, times.clone()))).await?;
        }
        let parts = replies
            .iter()
            .map(|(part, found)| (ChunkReader::new(&snapshot, *part, stream), found.chunk.clone()))
            .collect();
        let warning = replies.iter_mut().find_map(|(_, found)| found.warning.0.take());
        let (_, first) = replies.pop().ok_or_else(|| Failure::internal("no shard has the table"))?;
        let rows = MergedRows::new(Arc::new(decode_schema(&first.schema).map_err(store_failure)?), parts, reserve)?;
        self.trace.record_search(&rows.table, filters, first.access.clone());
        let id_bounds = IdBounds::new(filters, &rows.table).filter(|_| cursor.is_none());
        let order = order.map(|order| Order::parse(&rows.table, order)).transpose()?.flatten();
        let cursor = cursor.map(|cursor| (first.cursor_id, cursor));
        let plan = Plan {
            has_cursor: true,
            table: rows.table.clone(),
            cursor_id: first.cursor_id,
            order: order.map(|order| with_instants(order, &rows.table, &times.unwrap_or_default(), cursor)),
            columns: first.columns,
            limit,
            explain: explain.then_some(first.access),
            is_sorted: first.is_sorted,
            key_bytes: 0,
            count,
            warning: warning.or_else(|| id_bounds?.warning()),
            checked: Arc::default(),
            revision: snapshot.revision,
        };
        Ok((plan, rows))
    }
}
