//! The rows that one shard has for a search or a query, read from the view of a snapshot in chunks.

use std::sync::Arc;
use std::task::Poll;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::request::{TimeSlice, blocking, store_failure};
use crate::search::{MatchingRows, RowChunk, Search, SentRow, TimeSamples, sample_times};
use crate::session::Session;
use ddb_model::{Actor, CheckedFilters, Failure, Filter, Order, Requester, SortPosition, Value};
use ddb_protocol::RowShape;
use ddb_shards::{Trailing, calls};
use ddb_sql::Fetch;
use ddb_store::{View, encode_schema};

/// The most rows in the first chunk, which may be all that a query with a limit needs. It doubles from chunk to chunk.
const FIRST_ROWS: usize = 128;
const CHUNK_BYTES: usize = 128 << 10;

calls! {
    /// Begins a search in a snapshot.
    pub(crate) SearchRows = "search-rows" { source: Source, query: PartSearch } -> Found;
    /// Begins to read the rows for a cursor of SQL; the reply is the first chunk.
    pub(crate) FetchRows = "fetch-rows" { source: Source, request: Fetch } -> Bytes;
}

/// Who reads which table from which view, and the stream for the rest of the rows.
#[derive(Serialize, Deserialize)]
pub(crate) struct Source {
    pub(super) token: u64,
    pub(super) stream: u64,
    pub(super) actor: Actor,
    pub(super) table: String,
}

/// A `Search`, of which a shard finds up to one row more than the limit.
#[derive(Serialize, Deserialize)]
pub(crate) struct PartSearch {
    pub(super) filters: Vec<Filter>,
    pub(super) columns: Option<String>,
    pub(super) order: Option<String>,
    pub(super) limit: Option<u64>,
    pub(super) cursor: Option<String>,
    pub(super) count: bool,
    /// The samples of all shards. Without them, times sort as they are stored.
    pub(super) times: Trailing<TimeSamples>,
}

/// The beginning of a search in one shard.
#[derive(Serialize, Deserialize)]
pub(crate) struct Found {
    pub(super) schema: Bytes,
    pub(super) cursor_id: u32,
    /// The positions of the requested columns.
    pub(super) columns: Option<Vec<usize>>,
    /// How the rows are found, and whether they were sorted.
    pub(super) access: String,
    pub(super) is_sorted: bool,
    pub(super) chunk: Bytes,
    /// The warning about the filters.
    pub(super) warning: Trailing<String>,
    /// This shard's samples, for a first page.
    pub(super) times: Trailing<TimeSamples>,
}

struct PartRows {
    rows: MatchingRows,
    checked: Arc<CheckedFilters>,
    order: Option<Order>,
    columns: Option<Vec<usize>>,
    /// How many rows may still be sent; `None` if they are only counted.
    left: Option<u64>,
    chunk_rows: usize,
}

impl PartRows {
    /// The next chunk, and whether it is the last.
    fn chunk(&mut self) -> Result<(Vec<u8>, bool), Failure> {
        let (mut chunk, mut bytes) = (RowChunk::default(), 0);
        for _ in TimeSlice::new().steps() {
            let next = if self.left == Some(0) { Poll::Ready(None) } else { self.rows.step()? };
            match (next, &mut self.left) {
                (Poll::Pending, _) => {}
                (Poll::Ready(None), _) => chunk.is_last = true,
                (Poll::Ready(Some(_)), None) => chunk.counted += 1,
                (Poll::Ready(Some((key, mut row))), Some(left)) => {
                    *left -= 1;
                    let position = self.order.as_ref().map(|order| order.standing(&key, &row));
                    let is_unneeded = |place: &usize| self.columns.as_ref().is_some_and(|all| !all.contains(place));
                    (0..row.values.len()).filter(is_unneeded).for_each(|place| row.values[place] = Value::Null);
                    bytes += key.0.len() + row.values.iter().map(Value::size).sum::<usize>();
                    bytes += position.as_ref().map_or(0, SortPosition::bytes);
                    chunk.rows.push(SentRow { position, key, revision: row.revision, values: row.values });
                }
            }
            if chunk.rows.len() >= self.chunk_rows || bytes >= CHUNK_BYTES || chunk.is_last {
                break;
            }
        }
        self.checked.failure().map_or(Ok(()), Err)?;
        chunk.examined = std::mem::take(&mut self.rows.examined);
        chunk.warning = Trailing(self.checked.warning());
        self.chunk_rows = self.chunk_rows.saturating_mul(2);
        Ok((postcard::to_vec(&chunk).map_err(|error| Failure::internal(error.to_string()))?, chunk.is_last))
    }
}

impl Session {
    /// The view of a snapshot, as a client of another node may see it.
    pub(super) fn kept_view(&self, token: u64, actor: Actor) -> Result<View, Failure> {
        self.service.shards.kept_view(token)?.seen_by(&Requester { actor, trial: None })
    }

    /// Returns the first chunk, and keeps the rest, which has `key_bytes` if it was sorted.
    async fn send_rows(&self, source: &Source, mut rows: PartRows, key_bytes: usize) -> Result<Bytes, Failure> {
        let ((first, is_last), mut rows) = blocking(move || Ok((rows.chunk()?, rows))).await?;
        if !is_last {
            let memory = self.service.node.answers.reserve(key_bytes + first.len())?;
            let chunks = std::iter::repeat_with(move || {
                rows.chunk().map(|(chunk, _)| chunk).inspect(|chunk| memory.grow_to(key_bytes + chunk.len()))
            });
            self.service.shards.keep_stream(source.token, source.stream, Box::new(chunks))?;
        }
        Ok(first.into())
    }

    pub(crate) async fn search_part(
        &self,
        SearchRows { source, query }: SearchRows,
        deadline: Instant,
    ) -> Result<Found, Failure> {
        let PartSearch { filters, columns, order, limit, cursor, count, times } = query;
        let (columns, order, cursor) = (columns.as_deref(), order.as_deref(), cursor.as_deref());
        let search = Search {
            words: None,
            table: &source.table,
            filters,
            columns,
            order,
            limit,
            cursor,
            explain: true,
            count,
            shape: RowShape::Page,
        };
        let view = self.kept_view(source.token, source.actor.clone())?;
        let (plan, rows) = self.open_rows(&view, &search, Some(times.0.unwrap_or_default()), deadline).await?;
        let times = match &plan.order {
            Some(order) if cursor.is_none() => Some(sample_times(&self.service, &view, &plan.table, order).await?),
            _ => None,
        };
        let rows = PartRows {
            rows,
            checked: plan.checked.clone(),
            order: plan.order,
            columns: if count { Some(Vec::new()) } else { plan.columns.clone() },
            left: limit.map(|limit| limit.saturating_add(1)).or((!count).then_some(u64::MAX)),
            chunk_rows: limit
                .map_or(FIRST_ROWS, |limit| usize::try_from(limit).unwrap_or(usize::MAX).saturating_add(2)),
        };
        Ok(Found {
            schema: encode_schema(&plan.table).map_err(store_failure)?,
            cursor_id: plan.cursor_id,
            columns: plan.columns,
            access: plan.explain.unwrap_or_default(),
            is_sorted: plan.is_sorted,
            chunk: self.send_rows(&source, rows, plan.key_bytes).await?,
            warning: Trailing(plan.warning),
            times: Trailing(times),
        })
    }

    pub(crate) async fn fetch_part(&self, FetchRows { source, request }: FetchRows) -> Result<Bytes, Failure> {
        let view = self.kept_view(source.token, source.actor.clone())?;
        let (table, columns) = (view.table(&source.table)?, Some(request.columns.clone()));
        let rows = Box::new(blocking(move || request.read(&view, &table).map_err(store_failure)).await?);
        let (rows, left) = (MatchingRows::new(rows, Vec::new()), Some(u64::MAX));
        self.send_rows(
            &source,
            PartRows { rows, checked: Arc::default(), order: None, columns, left, chunk_rows: FIRST_ROWS },
            0,
        )
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn times() -> Trailing<TimeSamples> {
        Trailing(Some(vec![vec![Value::Int(7)]]))
    }

    #[test]
    fn search_keeps_its_bytes() {
        let protocol_7: &[u8] = &[0, 0, 1, 1, b'a', 1, 9, 0, 1];
        let protocol_8 = [protocol_7, &[1, 1, 1, 2, 14]].concat();
        let mut search: PartSearch = postcard::from_bytes(protocol_7).unwrap();
        assert_eq!((search.order.as_deref(), search.limit, search.count), (Some("a"), Some(9), true));
        assert!(search.times.0.is_none());

        search.times = times();
        assert_eq!(postcard::to_vec(&search).unwrap(), protocol_8);
        assert_eq!(postcard::from_bytes::<PartSearch>(&protocol_8).unwrap().times, times());
    }

    #[test]
    fn reply_to_a_search_keeps_its_bytes() {
        let protocol_7: &[u8] = &[1, b's', 3, 0, 1, b'a', 1, 1, b'c'];
        let protocol_8 = [protocol_7, &[1, 1, b'w'], &[1, 1, 1, 2, 14]].concat();
        let mut found: Found = postcard::from_bytes(protocol_7).unwrap();
        assert_eq!((found.cursor_id, found.access.as_str(), found.is_sorted), (3, "a", true));
        assert!(found.warning.0.is_none() && found.times.0.is_none());

        found.warning = Trailing(Some("w".into()));
        found.times = times();
        assert_eq!(postcard::to_vec(&found).unwrap(), protocol_8);
        assert_eq!(postcard::from_bytes::<Found>(&protocol_8).unwrap().times, times());
    }
}
