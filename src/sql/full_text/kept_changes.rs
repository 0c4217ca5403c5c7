//! Keeps a draft's changes in the indexes from one search of a request to the next, so that each is indexed once.
//!
//! The changes stay in an open SQLite transaction, with the locks of their indexes. A request that writes has several connections,
//! all on one thread. Only one of them keeps changes, and it rolls back before any lock is awaited, so there is no deadlock.
//!
//! Another connection can only see the changes once they are committed to the file. The file then states no revision, so other
//! requests wait for its lock, and the changes are reverted before that is released.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::{Rc, Weak};
use std::sync::Arc;

use super::attachment::{Attachment, schema_of};
use super::index::IndexLock;
use super::registry::SearchIndexes;
use crate::limits::{unsupervised, with_background_limit};
use crate::query::Session;
use ddb_model::{RowKey, ScriptStep, Write};
use ddb_store::View;

/// Fewer changed rows are indexed again by the next connection, which keeps no other request from reading.
const MIN_ROWS_TO_COMMIT: usize = if cfg!(test) { 2 } else { 32 };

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
    /// The view whose rows the index had when it was locked, and the rows that were written since.
    base: View,
    pub(super) written: BTreeSet<RowKey>,
    /// The draft whose rows are committed to the file.
    committed: Option<View>,
}

impl Difference {
    pub(super) fn new(lock: IndexLock, base: View, keys: BTreeSet<RowKey>) -> Difference {
        Difference { lock, indexed: base.clone(), keys, base, written: BTreeSet::new(), committed: None }
    }

    pub(super) fn is_for(&self, attachment: &Attachment) -> bool {
        Arc::ptr_eq(&self.lock.index, &attachment.index)
    }
}

impl Drop for Difference {
    fn drop(&mut self) {
        if let Some(draft) = &self.committed
            && with_background_limit(|| self.lock.revert(&self.written, draft, &self.base)).is_err()
        {
            SearchIndexes::of(&self.base).discard(&self.lock.index);
        }
    }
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

/// Takes the locked indexes from the connection that keeps changes, unless these are few and are rolled back.
pub(super) fn take_over() -> Vec<Difference> {
    let Some(session) = owner() else { return Vec::new() };
    let attachments = &session.connection.attachments;
    let rows: usize = attachments.kept.borrow().iter().map(|kept| kept.written.len()).sum();
    if rows < MIN_ROWS_TO_COMMIT || session.connection.sqlite.is_autocommit() {
        session.release_indexes();
        return Vec::new();
    }
    let mut differences = attachments.kept.take();
    let commit = || {
        for kept in differences.iter().filter(|kept| kept.committed.is_none() && !kept.written.is_empty()) {
            session.execute(&format!("UPDATE {}._ddb_state SET revision = NULL", schema_of(&kept.lock.index.table)))?;
        }
        session.execute("COMMIT")
    };
    if unsupervised(commit).is_err() {
        // Some of the files may have the changes.
        session.roll_back();
        for kept in differences.drain(..) {
            SearchIndexes::of(&kept.base).discard(&kept.lock.index);
        }
    }
    for kept in differences.iter_mut().filter(|kept| !kept.written.is_empty()) {
        kept.committed = Some(kept.indexed.clone());
    }
    differences
}

/// Records the documents that writes to the draft may change.
pub(crate) fn note_writes(writes: &[Write]) {
    let Some(session) = owner() else { return };
    let mut has_unknown_rows = false;
    for Difference { lock, keys, .. } in session.connection.attachments.kept.borrow_mut().iter_mut() {
        let table = &lock.index.table;
        for write in writes {
            if matches!(
                write,
                Write::Put { .. }
                    | Write::PutRows { .. }
                    | Write::Delete { .. }
                    | Write::Step(ScriptStep::MoveRow { .. })
            ) {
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
