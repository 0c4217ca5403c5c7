//! Merges the rows of several shards by their order. It holds one chunk of each.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};

use ddb_model::{Failure, Row, RowKey, SortPosition, Table, Value};
use ddb_shards::{ChunkReader, Trailing};

/// A row whose unneeded values are null.
#[derive(Serialize, Deserialize)]
pub(crate) struct SentRow {
    /// Its place in the order of a search.
    pub(crate) position: Option<SortPosition>,
    pub(crate) key: RowKey,
    pub(crate) revision: u64,
    pub(crate) values: Vec<Value>,
}

impl SentRow {
    /// Its memory besides its texts.
    fn overhead(&self) -> usize {
        size_of::<SentRow>() + size_of_val(&self.values[..])
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct RowChunk {
    pub(crate) rows: Vec<SentRow>,
    /// How many rows were looked at, and how many were found but only counted.
    pub(crate) examined: u64,
    pub(crate) counted: u64,
    pub(crate) is_last: bool,
    /// The warning about the rows so far. Since protocol 9.
    pub(crate) warning: Trailing<String>,
}

struct Input {
    rows: VecDeque<SentRow>,
    /// The memory of its last chunk.
    bytes: usize,
    /// `None` after the last chunk.
    reader: Option<ChunkReader>,
}

/// A row, and its place in the order of a search.
pub(crate) type Placed = (RowKey, Row, Option<SortPosition>);

/// Makes a reservation grow to this many bytes.
type Reserve = Box<dyn FnMut(usize) -> Result<(), Failure> + Send + Sync>;

pub(crate) struct MergedRows {
    pub(crate) table: Arc<Table>,
    inputs: Vec<Input>,
    reserve: Reserve,
    /// How many rows the shards have looked at so far, and how many they have only counted.
    pub(crate) examined: u64,
    pub(crate) counted: u64,
    /// The first warning about their rows.
    pub(crate) warning: Option<String>,
}

impl MergedRows {
    /// Takes the first chunk of each shard.
    pub(crate) fn new(
        table: Arc<Table>,
        parts: Vec<(ChunkReader, Bytes)>,
        reserve: Reserve,
    ) -> Result<MergedRows, Failure> {
        let mut merged = MergedRows { table, inputs: Vec::new(), reserve, examined: 0, counted: 0, warning: None };
        for (input, (reader, chunk)) in parts.into_iter().enumerate() {
            merged.inputs.push(Input { rows: VecDeque::new(), bytes: 0, reader: Some(reader) });
            merged.add(input, &chunk)?;
        }
        Ok(merged)
    }

    fn add(&mut self, input: usize, encoded: &[u8]) -> Result<(), Failure> {
        let chunk: RowChunk = postcard::from_bytes(encoded)
            .map_err(|error| Failure::internal(format!("a shard sent invalid rows: {error}")))?;
        metrics::counter!("ddb_shard_rows_received_total").increment(chunk.rows.len() as u64);
        (self.examined, self.counted) = (self.examined + chunk.examined, self.counted + chunk.counted);
        self.warning = self.warning.take().or(chunk.warning.0);
        self.inputs[input].bytes = encoded.len() + chunk.rows.iter().map(SentRow::overhead).sum::<usize>();
        self.inputs[input].rows = chunk.rows.into();
        self.inputs[input].reader.take_if(|_| chunk.is_last);
        (self.reserve)(self.inputs.iter().map(|input| input.bytes).sum())
    }

    /// Whether `fill` has to come before `pop`.
    pub(crate) fn is_waiting(&self) -> bool {
        self.inputs.iter().any(|input| input.rows.is_empty() && input.reader.is_some())
    }

    /// Fetches the next chunk of each shard whose rows are used up. That may have no rows either.
    pub(crate) async fn fill(&mut self) -> Result<(), Failure> {
        let empty = self.inputs.iter_mut().enumerate().filter(|(_, input)| input.rows.is_empty());
        let reads = empty.filter_map(|(at, input)| {
            input.reader.as_mut().map(|reader| async move { Ok::<_, Failure>((at, reader.next_required().await?)) })
        });
        let reads: Vec<_> = reads.collect();
        try_join_all(reads).await?.into_iter().try_for_each(|(input, chunk)| self.add(input, &chunk))
    }

    /// The next row; `None` at the end.
    pub(crate) fn pop(&mut self) -> Option<Placed> {
        let queues = self.inputs.iter_mut().map(|input| &mut input.rows).filter(|rows| !rows.is_empty());
        let first = queues.min_by(|a, b| (&a[0].position, &a[0].key).cmp(&(&b[0].position, &b[0].key)))?;
        let SentRow { position, key, revision, values } = first.pop_front()?;
        let row = Row { id: key.id(&self.table), values, revision };
        Some((key, row, position))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunk_keeps_its_bytes() {
        let protocol_8: &[u8] = &[0, 7, 2, 1];
        let protocol_9 = [protocol_8, &[1, 1, b'w']].concat();
        let mut chunk: RowChunk = postcard::from_bytes(protocol_8).unwrap();
        assert_eq!((chunk.examined, chunk.counted, chunk.is_last, &chunk.warning), (7, 2, true, &Trailing(None)));

        chunk.warning = Trailing(Some("w".into()));
        assert_eq!(postcard::to_vec(&chunk).unwrap(), protocol_9);
    }
}
