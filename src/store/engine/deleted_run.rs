//! Remembers a run of keys that a draft has deleted, so that draining a queue in one transaction takes linear time.

/// A shorter run is quicker to pass than to remember.
pub(super) const MIN_RUN: usize = 16;

/// A range in which a draft has no existing key.
pub(super) struct DeletedRun {
    pub(super) from: Vec<u8>,
    /// Exclusive.
    pub(super) to: Vec<u8>,
    /// The batch of the draft from which on it holds, and the batch of the store below it.
    pub(super) draft_seq: u64,
    pub(super) store_seq: u64,
}

#[derive(Default)]
pub(super) struct RunCache {
    pub(super) newest_seq: u64,
    pub(super) run: Option<DeletedRun>,
}

impl RunCache {
    /// Ends the run before a key that is written.
    pub(super) fn exclude(&mut self, key: &[u8]) {
        if let Some(run) = self.run.as_mut().filter(|run| *run.from <= *key && *key < *run.to) {
            run.to = key.to_vec();
        }
    }

    /// Extends an empty run at the start of a scan as far as is known.
    pub(super) fn extend(&self, new: &mut DeletedRun) {
        let applies = |run: &&DeletedRun| {
            run.draft_seq <= new.draft_seq
                && run.store_seq == new.store_seq
                && (&run.from..&run.to).contains(&&new.from)
        };
        if let Some(run) = self.run.as_ref().filter(applies) {
            new.to.clone_from(&run.to);
        }
    }

    /// Keeps a run, unless later batches may have written into it.
    pub(super) fn insert(&mut self, run: DeletedRun) {
        if run.draft_seq >= self.newest_seq {
            self.run = Some(run);
        }
    }
}
