//! The scripts that this node has proposed and not yet applied. The next transaction reads the tables as these will
//! probably leave them, so it need not wait for them, nor conflict with them.
//!
//! That is only a guess. A script lists what it has read of such writes as `Guard`s, and apply checks them.

use std::collections::BTreeMap;

use crate::tables::{digest_if_later, keys};
use crate::{Draft, StoreError, View};
use ddb_model::{Guard, IdempotencyKey, RowKey, Table, Write};

/// The most scripts; they are all applied to a new draft after each batch.
const MAX_SCRIPTS: usize = 512;

/// The position of a script in a pipeline.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ticket(u64);

/// Scripts in the order in which they were proposed.
#[derive(Default)]
pub struct Pipeline {
    scripts: BTreeMap<Ticket, Proposed>,
    next: Ticket,
    guess: Option<Guess>,
}

struct Proposed {
    write: Write,
    /// Tells whether the store has applied it already, before its answer has come. Otherwise it conflicts with itself.
    key: Option<IdempotencyKey>,
    /// Once it is committed.
    revision: Option<u64>,
}

/// The scripts before `next`, applied to the batch of the store with the sequence number `seq`.
struct Guess {
    draft: Draft,
    seq: u64,
    next: Ticket,
    /// Whether the draft has refused none of them.
    is_complete: bool,
}

impl Pipeline {
    /// The `latest` view of the store with the changes of the scripts, under its own revision.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn view(&mut self, latest: View) -> Result<View, StoreError> {
        self.guess(latest).map(|(view, _)| view)
    }

    /// As `view`, for a transaction that cannot run again. `None` if the changes of a script may be missing.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn complete_view(&mut self, latest: View) -> Result<Option<View>, StoreError> {
        self.guess(latest).map(|(view, is_complete)| is_complete.then_some(view))
    }

    fn guess(&mut self, latest: View) -> Result<(View, bool), StoreError> {
        let seq = latest.snapshot().seq;
        let mut guess = match self.guess.take().filter(|guess| guess.seq == seq) {
            Some(guess) => guess,
            None => {
                self.scripts.retain(|_, script| script.revision.is_none_or(|own| own > latest.revision()));
                if self.scripts.is_empty() {
                    return Ok((latest, true));
                }
                Guess { draft: Draft::for_log(&latest)?, seq, next: Ticket::default(), is_complete: true }
            }
        };
        for (_, Proposed { write, key, .. }) in self.scripts.range(guess.next..) {
            let stored_answer = key.as_ref().map(|key| guess.draft.recall(key)).transpose()?.flatten();
            if stored_answer.is_none() {
                guess.is_complete &= guess.draft.apply_whole(write)?;
            }
        }
        guess.next = self.next;
        let result = (guess.draft.view(), guess.is_complete);
        self.guess = self.awaits_answers().then_some(guess);
        Ok(result)
    }

    /// Adds a script that is about to be proposed, if there is room.
    pub fn push(&mut self, write: &Write, key: Option<&IdempotencyKey>) -> Ticket {
        let ticket = self.next;
        self.next.0 += 1;
        if self.scripts.len() < MAX_SCRIPTS {
            self.scripts.insert(ticket, Proposed { write: write.clone(), key: key.cloned(), revision: None });
        }
        ticket
    }

    /// Records the revision of a script, or that it has failed or was given up. `applied` is the store's revision.
    pub fn finish(&mut self, ticket: Ticket, revision: Option<u64>, applied: u64) {
        match (revision, self.scripts.get_mut(&ticket)) {
            (Some(revision), Some(script)) if revision > applied => script.revision = Some(revision),
            _ => _ = self.scripts.remove(&ticket),
        }
        if revision.is_none() || !self.awaits_answers() {
            self.guess = None;
        }
    }

    /// Whether `finish` will be called again. If not, no draft is kept, as it keeps its snapshot from being freed.
    fn awaits_answers(&self) -> bool {
        self.scripts.values().rev().any(|script| script.revision.is_none())
    }
}

/// What a view has under a key.
pub enum RowState {
    /// No row.
    Absent,
    /// A row of the store.
    Committed,
    /// A row that a script of a pipeline has written.
    InFlight(Guard),
}

impl View {
    /// Whether it may have changes of a pipeline.
    pub fn is_speculative(&self) -> bool {
        self.snapshot().draft.is_some()
    }

    /// The guard that all its schemas are unchanged.
    pub fn schema_guard(&self) -> Guard {
        Guard::Schemas(self.snapshot().summary.fingerprint)
    }

    /// Whether a row exists, and where it comes from.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn row_state(&self, table: &Table, key: &RowKey) -> Result<RowState, StoreError> {
        let digest = |record: &[u8]| digest_if_later(self.snapshot().file(), record, self.revision());
        Ok(match self.snapshot().look(&keys::row(table.id, key), digest)? {
            None => RowState::Absent,
            Some(None) => RowState::Committed,
            Some(Some(digest)) => {
                RowState::InFlight(Guard::Row { table: table.name.clone(), key: key.clone(), digest })
            }
        })
    }
}
