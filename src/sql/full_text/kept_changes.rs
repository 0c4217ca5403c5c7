//! Keeps a draft's changes in the indexes from one search of a request to the next, so that each is indexed once.
//!
//! The changes stay in an open SQLite transaction, with the locks of their indexes. A request that writes has several connections,
//! all on one thread. Only one of them keeps changes, and it rolls back before any lock is awaited, so there is no deadlock.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::{Rc, Weak};

use super::index::IndexLock;
use crate::query::Session;
use ddb_model::{RowKey, ScriptStep, Write};
use ddb_store::View;

thread_local! {
    /// The connections that read a draft.
    static SESSIONS: RefCell<Vec<Weak<Session>>> = const { RefCell::new(Vec::new()) };
}

/// A locked index, and what it lacks for the next search.
pub(super) struct Difference {
    pub(super) lock: IndexLock,
    /// The view whose rows the index has.
    pub(super) indexed: View,
    /// The rows that may have changed since.
    pub(super) keys: BTreeSet<RowKey>,
}

/// Lets a connection keep changes. All writes to its draft have to be passed to `note_writes`.
pub(crate) fn register(session: &Rc<Session>) {
    SESSIONS.with_borrow_mut(|sessions| {
        sessions.retain(|known| known.strong_count() > 0);
        sessions.push(Rc::downgrade(session));
    });
}

pub(super) fn is_registered(session: &Session) -> bool {
    SESSIONS.with_borrow(|sessions| sessions.iter().any(|known| std::ptr::eq(known.as_ptr(), session)))
}

/// The connection that keeps changes.
pub(crate) fn owner() -> Option<Rc<Session>> {
    let is_owner = |session: &Rc<Session>| !session.connection.attachments.kept.borrow().is_empty();
    SESSIONS.with_borrow(|sessions| sessions.iter().filter_map(Weak::upgrade).find(is_owner))
}

/// Rolls back the kept changes of any connection.
pub(crate) fn release() {
    if let Some(session) = owner() {
        session.release_indexes();
    }
}

/// Records the documents that writes to the draft may change.
pub(crate) fn note_writes(writes: &[Write]) {
    let Some(session) = owner() else { return };
    let mut has_unknown_rows = false;
    for Difference { lock, keys, .. } in session.connection.attachments.kept.borrow_mut().iter_mut() {
        let table = &lock.index.table;
        for write in writes {
            if matches!(write, Write::Put { .. } | Write::Delete { .. } | Write::Step(ScriptStep::MoveRow { .. })) {
                write.each_row(&mut |name, id| match (name == table.name).then(|| RowKey::new(table, id)) {
                    Some(Ok(key)) => _ = keys.insert(key),
                    Some(Err(_)) => has_unknown_rows = true,
                    None => {}
                });
            } else {
                write.each_table(|_, name| has_unknown_rows |= name == table.name);
            }
        }
    }
    if has_unknown_rows {
        session.release_indexes();
    }
}

impl Session {
    /// Rolls back the changes that this connection keeps, and then unlocks their indexes.
    pub(crate) fn release_indexes(&self) {
        let kept = self.connection.attachments.kept.take();
        if !kept.is_empty() {
            self.roll_back();
        }
    }
}
