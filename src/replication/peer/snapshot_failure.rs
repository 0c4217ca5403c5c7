//! Logs why this node cannot receive a snapshot. The leader begins again and again, so each cause is logged only once.

use parking_lot::Mutex;

use crate::group_state::GroupState;

/// The last cause that was logged, and this node's applied index at that time.
#[derive(Default)]
pub(crate) struct SnapshotFailure(Mutex<Option<(String, u64)>>);

impl GroupState {
    /// Logs the error that has ended a transfer, and returns it as the answer for the leader.
    pub(super) fn snapshot_failed(&self, error: impl std::fmt::Display) -> String {
        let why = error.to_string();
        // Each attempt has other numbers in the names of its files.
        let cause = (why.replace(|character: char| character.is_ascii_digit(), ""), *self.applied.borrow());
        let mut last = self.findings.snapshot_failure.0.lock();
        if last.replace(cause.clone()) != Some(cause) {
            tracing::error!("cannot receive a snapshot: {why}");
        }
        why
    }
}
