//! A transaction whose statements arrive one by one. A failed statement undoes only itself, and the transaction can move to
//! a later snapshot as long as nothing that it has read has changed.
//!
//! A rollback keeps the read set, because the client has seen the results.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::open_transaction::{ScriptOutput, Transaction};
use super::work::{Work, WorkResult};
use super::write_set::WriteSetMark;
use crate::dml::NewIds;
use crate::errors::SqlError;
use crate::limits::QueryCancellation;
use ddb_model::{Code, Failure, Guard, Need, RangeRead, Reason, Refusal, Script, Seen, TableRight, Write};
use ddb_mutants::{Mutant, on};
use ddb_store::{Draft, DraftMark, StoreError, View, try_nonblocking};

const SMALL_BYTES: usize = 16 << 10;

pub(super) struct Savepoint {
    draft: DraftMark,
    writes: WriteSetMark,
    first_ids: BTreeMap<String, i64>,
}

/// An open transaction with savepoints. Its methods may block.
pub struct InteractiveTransaction {
    pub(super) inner: Transaction,
    pub(super) savepoints: Vec<Savepoint>,
    /// Whether the last savepoint is that of a statement that is neither kept nor undone yet.
    is_in_statement: bool,
    /// The tables whose writes may have reached their descendants.
    cascading: BTreeSet<String>,
}

fn conflict() -> SqlError {
    Failure::from(Refusal::from(Reason::ReadChanged {})).into()
}

/// A script without steps, which is refused if anything has changed that was read in `view`.
pub(super) fn check_of(view: &View, seen: Vec<Seen>, reads: Vec<RangeRead>, guards: Vec<Guard>) -> Write {
    let script = Script { revision: view.revision(), seen, steps: Vec::new(), choices: Vec::new(), answer: None };
    script.into_checked_write(Vec::new(), reads, guards)
}

impl InteractiveTransaction {
    /// Begins at `view`.
    pub fn begin(view: View) -> Result<InteractiveTransaction, StoreError> {
        // Each statement brings its own time and generator.
        let mut inner = Transaction::begin(view, NewIds::new(String::new), 0)?;
        inner.is_interactive = true;
        Ok(InteractiveTransaction { inner, savepoints: Vec::new(), is_in_statement: false, cascading: BTreeSet::new() })
    }

    /// The snapshot that it reads.
    pub fn snapshot(&self) -> &View {
        &self.inner.view
    }

    /// The snapshot with its own writes.
    pub fn view(&self) -> View {
        self.inner.workspace.draft.view()
    }

    /// About the memory that it keeps between statements.
    pub fn bytes(&self) -> usize {
        (if self.is_large() { 0 } else { self.inner.budget.used() }) + self.inner.workspace.read_set.bytes()
    }

    /// Makes it large. It then has a limit of its own, and `bytes` leaves its draft out.
    pub fn make_large(&mut self, limits: super::large::LargeLimits) {
        self.inner.make_large(limits);
    }

    /// Whether it is large.
    pub fn is_large(&self) -> bool {
        self.inner.budget.limit().is_some()
    }

    /// Whether it has read and written only a few rows.
    pub fn is_small(&self) -> bool {
        !self.is_large() && self.bytes() <= SMALL_BYTES
    }

    /// Whether it has neither writes nor temporary tables.
    pub fn is_empty(&self) -> bool {
        !self.has_writes() && !self.inner.workspace.write_set.has_temporary_tables()
    }

    /// Whether a commit would change anything.
    pub fn has_writes(&self) -> bool {
        self.inner.workspace.write_set.has_effect()
    }

    /// The tables that it has changed, also through `sqlite_sequence`.
    pub fn written_tables(&self) -> BTreeSet<String> {
        self.inner.workspace.write_set.tables_since(WriteSetMark::default())
    }

    /// Continues with the rights of `latest`. It fails if they no longer cover the read set, which then cannot be checked.
    pub fn set_rights(&mut self, latest: &View) -> Result<(), Failure> {
        self.check_rights(latest)?;
        let Transaction { view, workspace, .. } = &mut self.inner;
        *view = view.clone().read_like(latest);
        workspace.draft.read_like(latest);
        Ok(())
    }

    /// Fails if the rights of `latest` do not cover a table that it has read.
    pub fn check_rights(&self, latest: &View) -> Result<(), Failure> {
        let Transaction { view, workspace, .. } = &self.inner;
        let read = workspace.read_set.table_names();
        read.iter()
            .filter(|name| view.may_see(name))
            .try_for_each(|name| latest.check(Need::Table(TableRight::Read, name)))
    }

    /// Runs work at the time `now_ms`. `keep_statement` or `undo_statement` has to follow, whatever the result.
    pub fn execute(
        &mut self,
        work: &Work,
        (now_ms, text_ids): (u64, impl Fn() -> String + Send + 'static),
        cancellation: &Arc<QueryCancellation>,
    ) -> Result<(WorkResult, Vec<String>), SqlError> {
        self.savepoint();
        self.is_in_statement = true;
        (self.inner.workspace.now_ms, self.inner.ids.text) = (now_ms, Box::new(text_ids));
        for statements in work.statements() {
            statements.check_stays_open()?;
        }
        if work.may_cascade(&self.view())? {
            self.cascading.extend(work.written_tables());
        }
        let results = match work {
            Work::Repeated { statement, arguments } => self.run_repeated(statement, arguments, cancellation),
            _ => self.inner.run(work, cancellation),
        };
        let inner = &mut self.inner;
        inner.workspace.result_memory.shrink_to(0);
        inner.workspace.read_set.shard_keys.iter().for_each(|keys| keys.forget_stray());
        let warnings = std::mem::take(&mut inner.warnings);
        use Code::{CheckViolation, ForeignKeyViolation, RowExists, TriggerViolation, UniqueViolation};
        if let Err(SqlError::Refused(Failure { code, .. })) = &results
            && matches!(code, RowExists | UniqueViolation | ForeignKeyViolation | CheckViolation | TriggerViolation)
        {
            self.depend_on(work.actions().into_iter().filter_map(|action| action.name).collect())?;
        }
        Ok((results?, warnings))
    }

    /// Keeps the writes of the last `execute`.
    pub fn keep_statement(&mut self) {
        if std::mem::take(&mut self.is_in_statement) {
            self.savepoints.pop();
        }
    }

    /// Undoes them, unless they were kept. After an error the transaction can only be dropped.
    pub fn undo_statement(&mut self) -> Result<(), SqlError> {
        if self.is_in_statement {
            self.restore(self.savepoints.len() - 1)?;
            self.keep_statement();
        }
        Ok(())
    }

    /// Adds a savepoint. They are numbered from 0.
    pub fn savepoint(&mut self) {
        let Transaction { workspace, ids, .. } = &self.inner;
        let (draft, writes) = (workspace.draft.mark(), workspace.write_set.mark());
        self.savepoints.push(Savepoint { draft, writes, first_ids: ids.unreserved.clone() });
    }

    /// Forgets a savepoint and all later ones.
    pub fn release(&mut self, number: usize) {
        self.savepoints.truncate(number);
    }

    /// Undoes the writes after a savepoint, which stays. After an error the transaction can only be dropped.
    pub fn roll_back_to(&mut self, number: usize) -> Result<(), SqlError> {
        debug_assert!(!self.is_speculative(), "whole tables count as read");
        let write_set = &self.inner.workspace.write_set;
        let tables = write_set.tables_since(self.savepoints[number].writes);
        if on(Mutant::SavepointKeepsWrite) {
            self.savepoints[number].writes = write_set.mark();
        }
        self.depend_on(tables)?;
        self.restore(number)
    }

    /// Apply will not check the constraints of undone writes, whose results the client has seen. So these tables count as read.
    fn depend_on(&self, mut tables: BTreeSet<String>) -> Result<(), StoreError> {
        let view = self.view();
        let mut reachable = self.cascading.clone();
        view.add_descendants(&mut reachable)?;
        let mut descendants = tables.clone();
        view.add_descendants(&mut descendants)?;
        // The lock does not cover the others.
        tables.extend(descendants.intersection(&reachable).cloned());
        view.add_ancestors(&mut tables);
        let tables = tables.iter().flat_map(|name| view.tables_ignoring_case(name));
        tables.for_each(|table| self.inner.workspace.read_set.add_whole(&table));
        Ok(())
    }

    pub(super) fn restore(&mut self, number: usize) -> Result<(), SqlError> {
        self.savepoints.truncate(number + 1);
        let (Transaction { workspace, ids, view, .. }, savepoint) = (&mut self.inner, &self.savepoints[number]);
        workspace.write_set.truncate(savepoint.writes);
        ids.unreserved.clone_from(&savepoint.first_ids);
        let view = view.clone();
        if workspace.draft.roll_back(&savepoint.draft)? { Ok(()) } else { self.replay(view) }
    }

    /// Moves to a later snapshot. With a `conflict`, it stays as it was.
    pub fn rebase(&mut self, latest: View) -> Result<(), SqlError> {
        let Transaction { view, workspace, .. } = &self.inner;
        let changed = workspace.read_set.filtered(|name| latest.has_changed_since(view, name));
        let (seen, reads, _) = changed.seen(&view.privileged())?;
        if !seen.is_empty() && !on(Mutant::LockTrusted) {
            let check = check_of(view, seen, reads, self.inner.id_guards());
            latest.privileged().dry_run_write(&check, workspace.now_ms)?.map_err(|_| conflict())?;
        }
        // The tables that it has created may get other ids.
        workspace.read_set.forget_new_tables(view);
        self.replay(latest)
    }

    /// Applies the write set to a new draft of `view`.
    fn replay(&mut self, view: View) -> Result<(), SqlError> {
        let (workspace, mut draft) = (&mut self.inner.workspace, Draft::new(&view)?);
        draft.set_action_limit(self.inner.budget.limit());
        let (mut marks, mut from) = (Vec::new(), WriteSetMark::default());
        for to in self.savepoints.iter().map(|savepoint| savepoint.writes).chain([workspace.write_set.mark()]) {
            for step in workspace.write_set.between(std::mem::replace(&mut from, to), to) {
                draft.apply_whole(&*step?)?.then_some(()).ok_or_else(conflict)?;
            }
            draft.check_keys(false)?.map_err(|_| conflict())?;
            marks.push(draft.mark());
        }
        self.savepoints.iter_mut().zip(marks).for_each(|(savepoint, mark)| savepoint.draft = mark);
        workspace.draft_memory.shrink_to(draft.bytes());
        (workspace.draft, workspace.index_owners, self.inner.view) = (draft, None, view);
        Ok(())
    }

    /// Whether a deferred foreign key may refuse the commit.
    pub fn has_key_work(&self) -> bool {
        self.inner.workspace.draft.has_key_work()
    }

    /// Checks the deferred foreign keys. The transaction can go on if one does not hold.
    pub fn check_keys(&mut self) -> Result<(), SqlError> {
        self.inner.workspace.check_deferred_keys(true)
    }

    /// Whether `finish` is quick, and finds all that it reads in memory.
    pub fn finishes_quickly(&self) -> bool {
        let Transaction { view, workspace, .. } = &self.inner;
        self.is_small()
            && try_nonblocking(|| workspace.read_set.filtered(|_| true).seen(&view.privileged()).is_ok()) == Some(true)
    }

    /// Ends it with the script that commits it, after `check_keys`.
    pub fn finish(self, latest: &View) -> Result<ScriptOutput, SqlError> {
        let snapshot = self.inner.view.clone();
        let (mut output, _) = self.inner.into_output(Vec::new(), Default::default())?;
        // Apply compares large reads with the changes since this revision, and gives up if other tables had many.
        if !output.script.seen.iter().any(|seen| latest.has_changed_since(&snapshot, &seen.table)) {
            output.script.revision = latest.revision().max(snapshot.revision());
        }
        if on(Mutant::LockTrusted) {
            (output.script.seen, output.reads) = Default::default();
        }
        Ok(output)
    }
}
