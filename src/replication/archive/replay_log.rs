//! Applies archived log entries to a store, up to an index, a revision or a time.

use std::io;

use futures::{FutureExt as _, stream};
use openraft::EntryPayload;
use openraft::storage::RaftStateMachine as _;
use tokio::sync::watch;

use crate::consistency::ReplicaHashes;
use crate::log::io_error;
use crate::raft::encoding::Encoded;
use crate::raft::{Entry, read_marks};
use crate::write::Applier;
use ddb_store::{RaftMetadata, Store, StoreError, Stores};
use ddb_world::BlockingHandle;

/// The most entries between two checks whether a checkpoint is due.
const STEP_ENTRIES: usize = 256;

/// Where a replay stops.
#[derive(Clone, Copy)]
pub enum ReplayTarget {
    /// After the write with this revision.
    Revision(u64),
    /// Before the first entry with a later time, in milliseconds since 1970.
    Time(u64),
}

/// Continues a store from a snapshot.
pub struct LogReplayer {
    store: Store,
    applier: Applier,
    checkpoint: Option<BlockingHandle<Result<RaftMetadata, StoreError>>>,
    /// The last applied entry.
    pub index: u64,
    /// Its time, if it was replayed.
    pub time_ms: Option<u64>,
    /// The revision before that entry, in a replay up to a revision.
    pub previous_revision: u64,
}

impl LogReplayer {
    /// Begins after the last entry that the store has applied.
    pub fn new(store: Store) -> io::Result<LogReplayer> {
        let index = read_marks(&store.marks())?.0.map_or(0, |applied| applied.index);
        let mut applier = Applier::new(0, Stores::new(store.clone()), watch::Sender::new(0), ReplicaHashes::default());
        applier.is_offline = true;
        Ok(LogReplayer { store, applier, checkpoint: None, index, time_ms: None, previous_revision: 0 })
    }

    /// Applies the entries of pages up to index `to`, and skips those that it has. Returns whether it has reached `stop`.
    #[crate::boxed]
    pub async fn apply(&mut self, mut pages: &[u8], to: u64, stop: Option<ReplayTarget>) -> io::Result<bool> {
        let (mut step, mut has_stopped) = (Vec::new(), false);
        while !pages.is_empty() && self.index < to && !has_stopped {
            let (Encoded(entry), rest): (Encoded<Entry>, _) = postcard::take_from_bytes(pages).map_err(io_error)?;
            pages = rest;
            let time_ms = if let EntryPayload::Normal(batch) = &entry.payload { batch.at_ms } else { None };
            if entry.log_id.index != self.index + 1 {
                continue;
            } else if matches!(stop, Some(ReplayTarget::Time(last)) if time_ms > Some(last)) {
                return self.flush(&mut step).await.map(|()| true);
            }
            (self.index, self.time_ms) = (self.index + 1, time_ms.or(self.time_ms));
            step.push(entry);
            if let Some(ReplayTarget::Revision(last)) = stop {
                self.previous_revision = self.store.view().revision();
                self.store.stop_at(last);
                self.flush(&mut step).await?;
                has_stopped = self.store.view().revision() >= last;
            } else if step.len() == STEP_ENTRIES {
                self.flush(&mut step).await?;
            }
        }
        self.flush(&mut step).await.map(|()| has_stopped)
    }

    async fn flush(&mut self, step: &mut Vec<Entry>) -> io::Result<()> {
        if let Some(mut running) = self.checkpoint.take() {
            let result = if self.store.checkpoint_pressure() >= 2.0 {
                Some((&mut running).await)
            } else {
                (&mut running).now_or_never()
            };
            match result {
                Some(result) => drop(result.map_err(io_error)?.map_err(io_error)?),
                None => self.checkpoint = Some(running),
            }
        } else if self.store.checkpoint_pressure() >= 1.0 {
            let store = self.store.clone();
            self.checkpoint = Some(ddb_world::spawn_blocking(move || store.checkpoint()));
        }
        let entries: Vec<_> = step.drain(..).map(|entry| Ok((entry, None))).collect();
        self.applier.apply(stream::iter(entries)).await
    }
}
