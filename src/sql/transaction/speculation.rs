//! An open transaction whose draft lies on commits that are proposed, and may yet fail.
//!
//! Its client must not learn anything from those commits. So its snapshot stays the committed one, on which its reads are
//! described as usual. That description is then checked on the view with the commits, as apply will check it. If it holds,
//! both views give the same results. Described on the draft's own view, every read would pass.
//!
//! What is not read may come from the commits: the next id, and whether a constraint holds. Apply checks both again.

use std::sync::atomic::Ordering::Relaxed;

use super::interactive::{InteractiveTransaction, check_of};
use crate::errors::SqlError;
use crate::query::ReadMark;
use ddb_model::{RowKey, Seen};
use ddb_mutants::{Mutant, on};
use ddb_store::{Draft, RowState, StoreError, View, try_nonblocking};

impl InteractiveTransaction {
    /// Begins at `committed`, with its draft on `speculative`, which has the unsettled commits as well.
    pub fn begin_over(committed: View, speculative: View) -> Result<InteractiveTransaction, StoreError> {
        debug_assert_eq!(committed.revision(), speculative.revision());
        let mut transaction = InteractiveTransaction::begin(speculative)?;
        transaction.inner.view = committed;
        Ok(transaction)
    }

    /// Whether its draft has changes of other transactions that its snapshot lacks. `rebase` ends that.
    pub fn is_speculative(&self) -> bool {
        self.inner.workspace.draft.before().is_speculative()
    }

    /// Whether no statement has used a table.
    pub fn is_unused(&self) -> bool {
        self.is_empty() && self.inner.workspace.read_set.table_names().is_empty()
    }

    /// Its reads so far, for `retract`.
    pub fn mark_reads(&self) -> ReadMark {
        self.inner.workspace.read_set.mark()
    }

    /// Undoes a statement that has not answered, together with its reads. After an error the transaction can only be dropped.
    pub fn retract(&mut self, reads: ReadMark) -> Result<(), SqlError> {
        self.inner.workspace.read_set.roll_back(reads);
        self.undo_statement()
    }

    /// Whether the commits under its draft certainly change nothing that it has read after a mark. Earlier reads were
    /// checked on the same commits. It does not block.
    pub fn is_independent(&self, since: &ReadMark) -> bool {
        let read_set = &self.inner.workspace.read_set;
        let has_unchecked_reads =
            self.has_key_work() || read_set.has_catalog.load(Relaxed) || read_set.has_user_version.load(Relaxed);
        !has_unchecked_reads && matches!(try_nonblocking(|| self.are_reads_unchanged(since)), Some(Ok(true)))
    }

    fn are_reads_unchanged(&self, since: &ReadMark) -> Result<bool, StoreError> {
        let (committed, workspace) = (self.snapshot().privileged(), &self.inner.workspace);
        let (mut seen, large_reads, _) = workspace.read_set.since(since).seen(&committed)?;
        // These are compared with the change log, which a draft does not have.
        if !large_reads.is_empty() {
            return Ok(false);
        }
        let speculative = workspace.draft.before().privileged();
        seen.iter_mut().for_each(|seen| apply_mutants(seen, &speculative));
        Draft::new(&speculative)?.apply_whole(&check_of(&committed, seen, Vec::new(), Vec::new()))
    }
}

fn apply_mutants(seen: &mut Seen, speculative: &View) {
    let state = |key: &RowKey| speculative.row_state(&*speculative.table(&seen.table).ok()?, key).ok();
    if on(Mutant::RowInFlightAnswers) {
        seen.there.retain(|key| !matches!(state(key), Some(RowState::InFlight(_))));
    } else if on(Mutant::DeletionInFlightAnswers) {
        seen.there.retain(|key| !matches!(state(key), Some(RowState::Absent)));
    } else if on(Mutant::RangeInFlightAnswers) {
        seen.parts.clear();
    }
}
