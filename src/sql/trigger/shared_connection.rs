//! Lets the statements of triggers that search share a connection, as only one has the draft's changes in its full-text indexes.
//!
//! The sender's statements never take part, because they have fewer rights.

use std::collections::HashSet;
use std::rc::Rc;

use super::program::Program;
use crate::full_text::kept_changes;
use crate::query::Session;
use crate::transaction::Executor;

impl Executor<'_> {
    /// The connection of another step, if the one with the connection `own` has searched before, and means the same there.
    pub(super) fn shared_connection(&self, program: &Program, own: Option<&Rc<Session>>) -> Option<Rc<Session>> {
        let own = own.filter(|own| !own.connection.attachments.is_empty())?;
        kept_changes::owner().filter(|other| {
            !Rc::ptr_eq(own, other)
                && other.env.is_trigger
                && other.env.audit.is_none()
                && other.env.has_own_row == own.env.has_own_row
                && other.env.allows_quoted_text == own.env.allows_quoted_text
                && other.connection.attachments.has_room_for(&own.connection.attachments)
                && program.trigger.tables.iter().all(|name| self.is_unambiguous(name))
        })
    }

    /// Whether neither a table nor its columns have namesakes in another case, among which each trigger's spelling chooses.
    fn is_unambiguous(&self, name: &str) -> bool {
        let tables = self.draft.view().named_ignoring_case(name);
        let [table] = &tables[..] else { return false };
        let mut seen = HashSet::new();
        table.columns.iter().all(|column| seen.insert(column.name.to_ascii_lowercase()))
    }
}
