//! Applies the writes of a statement to the draft, and makes those that succeed steps of the transaction.

use super::Executor;
use crate::errors::SqlError;
use crate::full_text::kept_changes;
use ddb_model::{Effect, Refusal, Table, Write};

impl Executor<'_> {
    /// Applies writes to one table of the draft, without making them steps.
    pub(crate) fn apply(&mut self, table: &str, writes: &[Write]) -> Result<Vec<Result<Effect, Refusal>>, SqlError> {
        let effects = self.apply_to_draft(table, writes)?;
        // No conflict clause may skip such a row.
        if let Some(refusal) =
            effects.iter().filter_map(|effect| effect.as_ref().err()).find(|refusal| refusal.reason().is_over_budget())
        {
            return Err(self.refused(refusal));
        }
        self.follow_draft().map(|()| effects)
    }

    fn apply_to_draft(&mut self, table: &str, writes: &[Write]) -> Result<Vec<Result<Effect, Refusal>>, SqlError> {
        self.session.check_cancelled()?;
        kept_changes::note_writes(writes);
        let effects = self.draft.apply_to(table, writes)?;
        if let Some(reads) = &self.env.reads {
            reads.add_intermediate(self.draft.take_intermediate_tables());
            if effects.iter().any(Result::is_err) {
                // The statement may go on, because an action has deleted the row.
                reads.depend_on_actions();
            }
        }
        self.check_draft_size().map(|()| effects)
    }

    /// Accounts for the memory of the draft, and shows its changes to the next queries.
    fn follow_draft(&mut self) -> Result<(), SqlError> {
        self.draft_memory.grow_to(self.draft.bytes())?;
        self.session.set_view(self.draft.view());
        Ok(())
    }

    /// As `admit`, and records the shards of the rows.
    fn admit_rows(&mut self, table: &Table, writes: &[Write]) -> Result<(), SqlError> {
        if let Some(keys) = self.env.reads.as_ref().and_then(|reads| reads.shard_keys.as_ref()) {
            writes.iter().for_each(|write| write.each_row(&mut |_, id| keys.note_id(table, id)));
        }
        self.admit(&table.name, writes)
    }

    /// Applies one write to several rows of a table. If it is refused, it has no effect and is returned.
    pub(crate) fn write_batch(&mut self, table: &Table, write: Write) -> Result<Option<Write>, SqlError> {
        let writes = std::slice::from_ref(&write);
        self.admit_rows(table, writes)?;
        let is_refused = self.apply_to_draft(&table.name, writes)?.iter().any(Result::is_err);
        self.follow_draft()?;
        if is_refused { Ok(Some(write)) } else { self.steps.push_rows(&table.name, write).map(|()| None) }
    }

    /// Applies a write to one row. If it is refused, it is returned after its refusal.
    pub(crate) fn try_write(&mut self, table: &Table, write: Write) -> Result<Option<(Refusal, Write)>, SqlError> {
        let writes = std::slice::from_ref(&write);
        self.admit_rows(table, writes)?;
        match self.apply(&table.name, writes)?.pop() {
            Some(Err(refusal)) => Ok(Some((without_part(&refusal), write))),
            _ => self.steps.push_rows(&table.name, write).map(|()| None),
        }
    }

    /// Applies writes to rows of one table, which must all succeed.
    pub(crate) fn write_all(&mut self, table: &Table, writes: Vec<Write>) -> Result<(), SqlError> {
        self.admit_rows(table, &writes)?;
        let effects = self.apply(&table.name, &writes)?;
        let mut first_refusal = None;
        for (write, effect) in writes.into_iter().zip(effects) {
            match effect {
                Ok(_) => self.steps.push_rows(&table.name, write)?,
                Err(refusal) => _ = first_refusal.get_or_insert(refusal),
            }
        }
        first_refusal.map_or(Ok(()), |refusal| Err(self.refused(&without_part(&refusal))))
    }
}

/// Statements have no operations that a message could name.
fn without_part(refusal: &Refusal) -> Refusal {
    refusal.reason().clone().into()
}
