//! Reads the changes after a position, as lines of a feed.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use tokio::time::{Duration, Instant};

use super::selection::{Selection, Stop, Writer};
use ddb_memory::{Priority, budget, reserve};
use ddb_model::{Changed, Code, Failure, SchemaChange};
use ddb_store::{OversizedRevision, StoreError, View};

/// The most bytes of lines encoded at a time, and the longest time for it.
const MAX_PIECE: usize = 64 << 10;
const SLICE: Duration = Duration::from_millis(10);

/// After how many revisions the clock is checked.
const REVISIONS_PER_CHECK: u64 = 64;

/// Under a memory limit, a revision that needs more than this has to reserve it.
const UNRESERVED_BYTES: usize = 8 << 20;

/// Consecutive lines of a feed.
#[derive(Clone)]
pub(super) struct Piece {
    /// The piece begins after this revision.
    pub(super) after: u64,
    /// The last revision that it covers.
    pub(super) through: u64,
    pub(super) lines: Bytes,
    /// The number of lines.
    pub(super) count: u64,
    /// Why the feed ends after it, if it does.
    pub(super) end: Option<End>,
    /// The memory that the next revision needs, if the feed ends for lack of it.
    pub(super) missing_memory: Option<usize>,
}

/// Why a feed ends.
#[derive(Clone, serde::Serialize, serde::Deserialize)]
pub(super) enum End {
    /// Its table was dropped.
    Dropped,
    /// An error, which is the last line.
    Failed(Failure),
    /// The next changes are no longer in the history, which begins after this revision.
    Compacted(Failure, u64),
}

/// The error for a position before the history, which begins after `oldest`.
pub(super) fn compacted(after: u64, oldest: u64) -> End {
    let message = format!("the history begins after revision {oldest}, and revision {after} is older");
    let hint = "initial=true begins with the current rows";
    End::Compacted(Failure::new(Code::Compacted, message).hint(hint), oldest)
}

/// The changes in `view` after one revision, up to another: at most one piece or `most` lines. `on_line` gets the
/// revision and the end of each.
pub(super) fn encode_changes(
    view: &View,
    selection: &Arc<Selection>,
    Range { start: after, end: upto }: Range<u64>,
    most: u64,
    mut on_line: impl FnMut(u64, usize),
) -> Result<Piece, StoreError> {
    let mut piece = Piece { after, through: after, lines: Bytes::new(), count: 0, end: None, missing_memory: None };
    let history = view.history().map_or(view.revision(), |history| history.oldest);
    if after < history {
        piece.end = Some(compacted(after, history));
        return Ok(piece);
    }
    let (until, mut lines) = (Instant::now() + SLICE, Vec::new());
    let changes_within = |memory_limit| {
        let names = selection.clone();
        view.changes(after, move |table| names.has(table)).map(|changes| changes.with_memory_limit(memory_limit))
    };
    let (mut changes, mut writer) = (changes_within(budget().map(|_| UNRESERVED_BYTES))?, Writer::new(selection));
    let mut _reservation;
    for looked in 1.. {
        if lines.len() >= MAX_PIECE
            || piece.count == most
            || (looked % REVISIONS_PER_CHECK == 0 && Instant::now() >= until)
        {
            break;
        }
        let Some(mut revision) = changes.next().transpose()?.filter(|revision| revision.revision <= upto) else {
            match changes.oversized().filter(|oversized| oversized.revision <= upto) {
                None => piece.through = upto.max(after),
                // The revision will begin the next piece.
                Some(_) if piece.through > after => {}
                Some(oversized) => match reserve(Priority::High, oversized.bytes) {
                    Ok(reservation) => {
                        (changes, _reservation) = (changes_within(Some(oversized.bytes))?, reservation);
                        continue;
                    }
                    Err(overloaded) => {
                        piece.end = Some(out_of_memory(oversized, overloaded));
                        piece.missing_memory = Some(oversized.bytes);
                    }
                },
            }
            break;
        };
        let is_dropped = selection.is_single && follow_name(&mut revision.changes, selection);
        if !revision.changes.is_empty() {
            match writer.write(&mut lines, view, &revision) {
                Ok(false) => {}
                Ok(true) => {
                    piece.count += 1;
                    on_line(revision.revision, lines.len());
                }
                Err(stop) => {
                    piece.end = Some(ended(stop, revision.revision));
                    break;
                }
            }
        }
        piece.through = revision.revision;
        if is_dropped {
            piece.end = Some(End::Dropped);
            break;
        }
    }
    piece.lines = lines.into();
    Ok(piece)
}

/// Whether the changes of a revision end the feed of one table. A feed that reports replacements stays with the name: a
/// table that takes it in the same revision is a replacement, and its rows are left out.
fn follow_name(changes: &mut Vec<Changed>, selection: &Selection) -> bool {
    let Some(dropped) = changes.iter().position(|change| matches!(change, Changed::Schema(_, SchemaChange::Dropped)))
    else {
        return false;
    };
    if !selection.reports_replaced {
        return true;
    }
    if let Some(Changed::Schema(table, change)) =
        changes.iter().rfind(|change| matches!(change, Changed::Schema(..))).cloned()
        && change != SchemaChange::Dropped
    {
        changes.splice(dropped.., [Changed::Schema(table, SchemaChange::Replaced)]);
    }
    false
}

/// Ends a feed before a revision that does not fit. The watcher is only told to retry if an idle node would have room.
fn out_of_memory(OversizedRevision { revision, bytes }: OversizedRevision, overloaded: Failure) -> End {
    if budget().is_none_or(|budget| bytes <= budget.limit() / 3) {
        return End::Failed(overloaded);
    }
    let message =
        format!("watching revision {revision} needs {} MiB of memory, more than this node has free", bytes >> 20);
    let hint = "initial=true begins with the current rows; or raise the node's memory limit";
    End::Compacted(Failure::new(Code::Compacted, message).hint(hint), revision)
}

fn ended(stop: Stop, revision: u64) -> End {
    match stop {
        Stop::Failed(failure) => End::Failed(failure),
        Stop::Replaced(table) => {
            let message = format!("revision {revision} replaced all rows of table \"{table}\"");
            let hint =
                "report_replaced=true reports such tables and continues; initial=true begins with the current rows";
            End::Compacted(Failure::new(Code::Compacted, message).hint(hint), revision)
        }
    }
}
