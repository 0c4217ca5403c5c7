//! The latest lines, which one watcher encodes for all watchers with the same selection.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::Mutex;

use super::memory::{FeedMemory, UNCOUNTED_BYTES};
use super::read_changes::{Piece, encode_changes};
use super::selection::Selection;
use ddb_memory::{Priority, budget, with_guard};
use ddb_model::Failure;
use ddb_store::{StoreError, View};

/// The most bytes of lines that a node caches for its watchers, over all selections.
const CACHE_BYTES: usize = 8 << 20;

/// All selections in use, by their text.
#[derive(Default)]
pub(super) struct Selections(Mutex<BTreeMap<String, Weak<Shared>>>);

impl Selections {
    /// The shared lines of a selection.
    pub(super) fn share(&self, selection: Selection) -> Arc<Shared> {
        let mut all = self.0.lock();
        let name = format!("{selection:?}");
        if let Some(known) = all.get(&name).and_then(Weak::upgrade) {
            return known;
        }
        all.retain(|_, shared| shared.strong_count() > 0);
        let shared = Arc::new(Shared { selection: Arc::new(selection), last: tokio::sync::Mutex::default() });
        all.insert(name, Arc::downgrade(&shared));
        shared
    }

    /// How many bytes of lines each selection may cache.
    fn room(&self) -> usize {
        CACHE_BYTES / self.0.lock().len().max(1)
    }
}

/// The shared lines of one selection.
pub(super) struct Shared {
    pub(super) selection: Arc<Selection>,
    /// The latest pieces, each of which begins at the end of the previous one.
    last: tokio::sync::Mutex<VecDeque<Piece>>,
}

impl Shared {
    /// The changes after a position. A watcher that is behind, or within a piece, gets the changes up to the beginning
    /// of the next piece.
    pub(super) async fn after(
        &self,
        all: &Selections,
        memory: &FeedMemory,
        position: u64,
        view: View,
    ) -> Result<Piece, Failure> {
        let mut last = self.last.lock().await;
        let next = last.partition_point(|piece| piece.after < position);
        if let Some(piece) = last.get(next) {
            if piece.after == position {
                return Ok(piece.clone());
            }
            let upto = piece.after;
            drop(last);
            return self.read(memory, view, position, upto).await;
        }
        if let Some(end) = last.back().map(|piece| piece.through).filter(|end| *end > position) {
            drop(last);
            return self.read(memory, view, position, end).await;
        }
        let upto = view.revision();
        let piece = self.read(memory, view, position, upto).await?;
        if piece.through == position {
            return Ok(piece);
        }
        if last.back().is_some_and(|before| before.through != position) {
            last.clear();
        }
        // The cache has a limit of its own, and must not keep a reservation that others wait for.
        let is_cached = piece.lines.len() <= all.room();
        let piece = if is_cached && piece.lines.len() > UNCOUNTED_BYTES {
            Piece { lines: Bytes::copy_from_slice(&piece.lines), ..piece }
        } else {
            piece
        };
        last.push_back(piece.clone());
        let (mut bytes, room) = (last.iter().map(|piece| piece.lines.len()).sum::<usize>(), all.room());
        while bytes > room
            && let Some(first) = last.pop_front()
        {
            bytes -= first.lines.len();
        }
        Ok(piece)
    }

    async fn read(&self, memory: &FeedMemory, view: View, after: u64, upto: u64) -> Result<Piece, Failure> {
        read(memory, view, self.selection.clone(), after, upto, u64::MAX).await
    }
}

/// Encodes a piece, on another thread if it may have to wait for the disk.
pub(super) async fn read(
    memory: &FeedMemory,
    view: View,
    selection: Arc<Selection>,
    after: u64,
    upto: u64,
    most: u64,
) -> Result<Piece, Failure> {
    let encode = async |upto| {
        let (view, selection, _encoder) = (view.clone(), selection.clone(), memory.encoders.acquire().await);
        let work = move || encode_changes(&view, &selection, after..upto, most, |_, _| ());
        let encoded = ddb_world::spawn_blocking(work).await;
        encoded.map_err(|error| Failure::internal(format!("the read was interrupted: {error}")))?.map_err(unreadable)
    };
    let mut piece = encode(upto).await?;
    if let Some(bytes) = piece.missing_memory
        && budget().is_some_and(|budget| bytes < budget.ceiling(Priority::High))
        && let Ok(_permit) = memory.reserve(bytes).await
    {
        piece = encode(upto).await?;
    }
    let bytes = piece.lines.len();
    if bytes <= UNCOUNTED_BYTES {
        return Ok(piece);
    }
    let permit = match memory.try_reserve(bytes) {
        Some(permit) => permit,
        None => {
            piece.lines = Bytes::new();
            let permit = memory.reserve(bytes).await?;
            piece = encode(piece.through).await?;
            permit
        }
    };
    Ok(Piece { lines: with_guard(piece.lines, permit), ..piece })
}

pub(super) fn unreadable(error: StoreError) -> Failure {
    tracing::error!(%error, "the history could not be read");
    Failure::internal(format!("the history could not be read: {error}"))
}
