//! Tells whether today's table has the rowids of an earlier one.
//!
//! A copy by a user may renumber its rows, in whatever way it took the place of the original. Only the copy that an undo
//! makes is known to keep them. So this goes back from today's table through such copies, until it meets the earlier one.

use super::successions::reverted_by;
use super::tenures::Tenures;
use crate::{StoreError, View};
use ddb_model::Table;

impl View {
    /// The last revision at which the rows of the table `earlier` had the rowids that they have in `present`. It is 0 if
    /// there is none, and `u64::MAX` if no revision is an exception.
    pub fn rowids_kept_until(&self, earlier: u32, present: &Table) -> Result<u64, StoreError> {
        let mut id = present.id;
        let mut until = u64::MAX;
        while id != earlier {
            let tenures = Tenures::of_table(self, id)?;
            let Some(first) = tenures.of(id).first().filter(|first| self.has_in_history(first.since)) else {
                return Ok(0);
            };
            let Some((start, end)) = reverted_by(self, first.since)?.filter(|(start, _)| *start >= self.oldest())
            else {
                return Ok(0);
            };
            debug_assert!(end < first.since);
            let mut changed = self.summarize(start, end)?.tables.into_iter();
            let Some((original_id, original)) =
                changed.find(|(_, table)| table.before.as_ref().is_some_and(|before| before.name == first.name))
            else {
                return Ok(0);
            };
            // The copy has the rowids from before that migration, which may have moved rows to others.
            if original.unnamed_at.is_some() || original.rows.has_inserts && original.rows.has_deletes {
                until = until.min(start);
            }
            id = original_id;
        }
        Ok(until)
    }
}
