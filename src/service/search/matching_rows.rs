//! The rows of this shard that pass the conditions of a search, read in small steps.

use std::sync::Arc;
use std::task::Poll;

use tokio::time::Instant;

use crate::request::{TimeSlice, check_deadline, run_slice, store_failure};
use crate::state::Service;
use ddb_model::{Condition, Failure, Row, RowKey, Table};
use ddb_store::{Examined, StoreError};

/// The rows of an access path.
pub(crate) type Rows = Box<dyn Iterator<Item = Result<Examined, StoreError>> + Send>;

pub(crate) struct MatchingRows {
    rows: Rows,
    conditions: Vec<Condition>,
    /// The number of rows read.
    pub(crate) examined: u64,
    /// Whether a sort has tested and counted the rows already.
    pub(super) is_sorted: bool,
}

impl MatchingRows {
    pub(crate) fn new(rows: Rows, conditions: Vec<Condition>) -> MatchingRows {
        MatchingRows { rows, conditions, examined: 0, is_sorted: false }
    }

    /// The result of a sort that has read `examined` rows.
    pub(crate) fn sorted(rows: Rows, examined: u64) -> MatchingRows {
        MatchingRows { rows, conditions: Vec::new(), examined, is_sorted: true }
    }

    /// Reads a few rows; `Pending` if none of them passes.
    #[inline]
    pub(crate) fn step(&mut self) -> Result<Poll<Option<(RowKey, Row)>>, Failure> {
        let Some(next) = self.rows.next() else { return Ok(Poll::Ready(None)) };
        let Examined { rows, found } = next.map_err(store_failure)?;
        self.examined += if self.is_sorted { 0 } else { rows };
        let found = found.filter(|(_, row)| Condition::all_pass(&self.conditions, row));
        Ok(if found.is_some() { Poll::Ready(found) } else { Poll::Pending })
    }

    /// The ids of the first `limit` rows, and the number of rows read.
    pub(crate) async fn first_ids(
        mut self,
        service: &Service,
        table: &Arc<Table>,
        limit: usize,
        deadline: Instant,
    ) -> Result<(Vec<String>, u64), Failure> {
        let (mut keys, mut is_done) = (Vec::new(), false);
        while !is_done {
            check_deadline(deadline)?;
            let slice = move || Ok((self.collect_keys(&mut keys, limit)?, self, keys));
            (is_done, self, keys) = run_slice(&service.node.answers.scan_permits, slice).await?;
        }
        Ok((keys.iter().map(|key| key.text(table)).collect(), self.examined))
    }

    /// Runs for one time slice; returns whether it has all keys.
    fn collect_keys(&mut self, keys: &mut Vec<RowKey>, limit: usize) -> Result<bool, Failure> {
        for _ in TimeSlice::new().steps() {
            match if keys.len() < limit { self.step()? } else { Poll::Ready(None) } {
                Poll::Ready(None) => return Ok(true),
                Poll::Ready(Some((key, _))) => keys.push(key),
                Poll::Pending => {}
            }
        }
        Ok(false)
    }
}
