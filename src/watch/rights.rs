//! Keeps a feed from beginning before the right of its watcher. All later changes are open, so only its start is checked.

use super::selection::Selection;
use super::shared::unreadable;
use ddb_model::Failure;
use ddb_replication::Group;
use ddb_store::View;

/// Refuses a feed after this revision if it would have a change that is hidden from the reader of the view.
pub(super) async fn check_readable(
    group: &Group,
    view: &View,
    selection: &Selection,
    after: u64,
) -> Result<(), Failure> {
    if after >= view.revision() || after >= view.readable_past().map_err(unreadable)?.since_for_all(&selection.tables) {
        return Ok(());
    }
    let (view, tables) = (view.clone(), selection.tables.clone());
    group.read_blocking(move || view.check_changes_readable(after, &tables)).await?
}

/// The error of a feed, with the revision after which it could begin if that is the reason.
pub(super) fn with_readable_since(failure: Failure) -> (Failure, Option<u64>) {
    let since = failure.readable_since();
    (failure, since)
}
