//! A transaction as a value: it owns its draft of the tables, its read set and its write set, from the first statement
//! until it becomes a script for the log. It can move between threads, and stay open between statements.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use super::executor::{DriverCounts, Executor, Workspace};
use super::work::{Work, WorkResult};
use crate::dml::UNGUARDED_ID;
use crate::dml::{NewIds, Taken};
use crate::errors::SqlError;
use crate::limits::{Budget, QueryCancellation, Reservation, supervise};
use crate::parse::Statements;
use crate::remote::ShardKeys;
use ddb_model::{Answer, Filter, Guard, IdempotencyKey, RangeRead, Script, SqlResult, TableRight};
use ddb_store::{SideEffects, StoreError, View};

/// What a transaction has to commit.
#[derive(Debug)]
pub struct ScriptOutput {
    /// The result of each statement, if `execute_all` ran them.
    pub results: Vec<SqlResult>,
    /// For a batch, the counts that belong to each result.
    pub counts: Vec<DriverCounts>,
    /// The script to apply, without its answer.
    pub script: Script,
    /// The results for each of the script's choices.
    pub choices: Vec<Vec<SqlResult>>,
    /// The filters that the rows of a queue pass.
    pub filters: Vec<Filter>,
    /// What it has read beyond what the script lists.
    pub reads: Vec<RangeRead>,
    /// What else has to hold when it is applied.
    pub guards: Vec<Guard>,
    /// Whether it has only read rows by their ids, and not their revisions. Nothing else can be checked if it has run on
    /// the view of a `Pipeline`.
    pub reads_only_by_id: bool,
    /// Warnings about the statements.
    pub warnings: Vec<String>,
    /// The memory for the script and the results.
    pub memory: Reservation,
    /// The pieces of a large script, which have to be in the log before it.
    pub pieces: Option<ddb_store::PieceWriter>,
}

/// What statements need besides their transaction.
pub struct ExecutionContext<'a> {
    /// Ends the statements.
    pub cancellation: &'a Arc<QueryCancellation>,
    /// For a queue, the number of rows to offer.
    pub choices: usize,
}

/// An open transaction. All its methods may block.
pub struct Transaction {
    /// The snapshot that it reads.
    pub(crate) view: View,
    pub(crate) workspace: Workspace,
    pub(crate) ids: NewIds,
    pub(crate) budget: Budget,
    now_ms: u64,
    is_dry_run: bool,
    /// Whether its statements arrive one by one, and so never run again.
    pub(crate) is_interactive: bool,
    pub(crate) warnings: Vec<String>,
}

impl Transaction {
    /// Begins a transaction over `view`, in which `'now'` is `now_ms`.
    ///
    /// # Errors
    /// The store cannot be read.
    pub fn begin(view: View, ids: NewIds, now_ms: u64) -> Result<Transaction, StoreError> {
        let budget = Budget::default();
        let workspace = Workspace::new(&view, &budget, now_ms)?;
        Ok(Transaction {
            view,
            workspace,
            ids,
            budget,
            now_ms,
            is_dry_run: false,
            is_interactive: false,
            warnings: Vec::new(),
        })
    }

    /// Says whether it will be discarded. It then only warns about rows that a comparison has found by mistake.
    pub fn set_dry_run(&mut self, is_dry_run: bool) {
        self.is_dry_run = is_dry_run;
    }

    /// Tells, also after its end, whether it has not reached a row of a hashed table, which decides its shard.
    pub fn lacks_shard_key(&self) -> impl Fn() -> bool + use<> {
        let reads = self.workspace.read_set.clone();
        move || reads.shard_keys.as_ref().is_some_and(ShardKeys::is_undecided)
    }

    /// The answer of the transaction that has used this idempotency key before, if there is one.
    ///
    /// # Errors
    /// The store cannot be read.
    pub fn stored_answer(&mut self, key: &IdempotencyKey) -> Result<Option<Answer>, StoreError> {
        self.workspace.draft.recall(key)
    }

    /// Runs statements, which see the writes of those before them. An error ends the transaction, because a statement
    /// may have done a part of its writes.
    ///
    /// # Errors
    /// A statement is invalid, a write would be refused, a limit was exceeded, or the store cannot be read.
    pub fn execute(
        mut self,
        statements: &Statements,
        cancellation: &Arc<QueryCancellation>,
    ) -> Result<(Transaction, Vec<SqlResult>), SqlError> {
        statements.check_stays_open()?;
        let results = self.with_executor(statements, cancellation, Executor::run)?;
        // The results are the caller's from now on.
        self.workspace.result_memory.shrink_to(0);
        Ok((self, results))
    }

    /// Runs the only work of a new transaction, and finishes it. Returns the generator of ids as well.
    ///
    /// # Errors
    /// As for `execute`.
    pub fn execute_all(
        mut self,
        work: &Work,
        ExecutionContext { cancellation, choices }: ExecutionContext<'_>,
    ) -> Result<(ScriptOutput, NewIds), SqlError> {
        if let Work::Sql(statements) = work
            && statements.takes_next()
            && self.budget.limit().is_none()
            && !statements.rolls_back
            && statements.context.key_mode == Default::default()
        {
            match self
                .with_executor(statements, cancellation, |executor| executor.take_next(&statements.all[0], choices))
            {
                Ok(Some(taken)) => return self.into_output(Vec::new(), taken),
                // The error may be that of a row which would not be taken.
                Ok(None) | Err(SqlError::Refused(_)) => {}
                Err(error) => return Err(error),
            }
            self.workspace = Workspace::new(&self.view, &self.budget, self.now_ms)?;
            self.warnings.clear();
        }
        let WorkResult { results, counts, .. } = self.run(work, cancellation)?;
        if !work.rolls_back() {
            self.workspace.check_deferred_keys(false)?;
        }
        if self.is_dry_run {
            self.warn_of_side_effects(work, &results);
        }
        let (mut output, ids) = self.into_output(results, Taken::default())?;
        output.counts = counts;
        if work.rolls_back() {
            (output.script.steps, output.pieces) = (Vec::new(), None);
        }
        Ok((output, ids))
    }

    /// Runs work over the draft. Repeated steps are refused unless they can be one insert.
    pub(super) fn run(&mut self, work: &Work, cancellation: &Arc<QueryCancellation>) -> Result<WorkResult, SqlError> {
        match work {
            Work::Sql(statements) => self.with_executor(statements, cancellation, |executor| {
                executor.is_single_statement = !executor.is_interactive && statements.count() == 1;
                executor.run().map(WorkResult::from)
            }),
            Work::Command(command) => {
                let statements = Statements::empty(command.context);
                let result = self.with_executor(&statements, cancellation, |executor| executor.command(command))?;
                Ok(WorkResult { command: Some(result), ..WorkResult::default() })
            }
            Work::Batch(parts) => self.run_batch(parts, cancellation),
            Work::Repeated { statement, arguments } => {
                self.with_executor(statement, cancellation, |executor| executor.insert_repeated(arguments))
            }
        }
    }

    fn run_batch(
        &mut self,
        parts: &[Statements],
        cancellation: &Arc<QueryCancellation>,
    ) -> Result<WorkResult, SqlError> {
        let last = self.workspace.last.clone();
        if let Some(first) = parts.first() {
            last.resume(&first.context);
        }
        let mut batch = WorkResult::default();
        for part in parts {
            // An executor begins with the counts that the connection had before the batch.
            let restore = last.checkpoint();
            let (result, counts) = self.with_executor(part, cancellation, |executor| {
                restore();
                executor.run_counted()
            })?;
            batch.results.push(result);
            batch.counts.push(counts);
        }
        Ok(batch)
    }

    fn warn_of_side_effects(&mut self, work: &Work, results: &[SqlResult]) {
        let mut effects = SideEffects::default();
        effects.add_draft(&self.workspace.draft);
        for (action, result) in work.actions().iter().zip(results) {
            action
                .name
                .iter()
                .for_each(|table| effects.subtract(table, action.action == "delete", result.changed.unwrap_or(0)));
        }
        let is_indirect = self.workspace.draft.has_key_work() || self.workspace.write_set.is_privileged;
        self.warnings.extend(effects.warning().filter(|_| is_indirect && !work.changes_schema() && !work.rolls_back()));
    }

    /// Ends the transaction with the script that commits it.
    ///
    /// # Errors
    /// A deferred foreign key does not hold, or the store cannot be read.
    pub fn finish(mut self) -> Result<ScriptOutput, SqlError> {
        self.workspace.check_deferred_keys(false)?;
        self.into_output(Vec::new(), Taken::default()).map(|(output, _)| output)
    }

    pub(crate) fn with_executor<'a, T>(
        &'a mut self,
        statements: &'a Statements,
        cancellation: &'a Arc<QueryCancellation>,
        work: impl FnOnce(&mut Executor<'a>) -> Result<T, SqlError>,
    ) -> Result<T, SqlError> {
        let Transaction { view, workspace, ids, budget, warnings, is_dry_run, is_interactive, .. } = self;
        let reads = workspace.read_set.clone();
        let is_first = !*is_interactive && reads.shard_keys.as_ref().is_some_and(ShardKeys::is_undecided);
        let is_stable = |shards, key: &str| !is_first || statements.is_stable_key(view, shards, key);
        let result = budget.including(&statements.budget, || {
            supervise(statements.longest, cancellation, budget, move || {
                let mut executor = Executor::new(workspace, ids, statements, cancellation)?;
                executor.is_dry_run |= *is_dry_run;
                executor.is_interactive = *is_interactive;
                let result = work(&mut executor).map_err(|error| match error {
                    SqlError::Refused(failure)
                        if let Some(limits) = executor.steps.large
                            && failure.needs_large_transaction() =>
                    {
                        crate::transaction_too_large(limits.bytes).into()
                    }
                    SqlError::Refused(failure) if statements.context.is_driver => {
                        statements.driver_error(failure, &executor.draft.view()).into()
                    }
                    error => error,
                })?;
                warnings.extend(executor.env.report.take_warnings());
                executor.finish();
                Ok(result)
            })
        });
        // A change of the schema is sent alone, and made in all shards.
        reads.shard_keys.iter().filter(|_| !statements.declare()).try_for_each(|keys| keys.check(is_stable))?;
        result
    }

    /// The guards that the ids which it has generated are still unused.
    pub(super) fn id_guards(&self) -> Vec<Guard> {
        let (Transaction { view, workspace, ids, .. }, mut guards) = (self, Vec::new());
        // A table that the script has created or replaced has no earlier ids.
        let table_id = |view: &View, name: &str| view.schema_for_write(name).map(|table| table.id);
        for (table, id) in ids.unreserved.iter().filter(|(_, id)| **id != UNGUARDED_ID) {
            if table_id(view, table).is_some_and(|own| Some(own) == table_id(&workspace.draft.view(), table)) {
                guards.push(Guard::UnusedId { table: table.clone(), id: *id });
            }
        }
        guards
    }

    pub(crate) fn into_output(self, results: Vec<SqlResult>, taken: Taken) -> Result<(ScriptOutput, NewIds), SqlError> {
        let (mut id_guards, read_set) = (self.id_guards(), &self.workspace.read_set);
        let (has_catalog, has_user_version) =
            (read_set.has_catalog.load(Relaxed), read_set.has_user_version.load(Relaxed));
        // The write lock does not keep others from creating tables, and an open transaction cannot run again.
        let uses_schemas = has_catalog || read_set.has_actions.load(Relaxed) && self.budget.limit().is_none();
        id_guards.extend((uses_schemas && !self.is_interactive).then(|| self.view.schema_guard()));
        id_guards.extend(
            has_user_version.then(|| Guard::UserVersion(self.view.header_value(ddb_model::HeaderField::UserVersion))),
        );
        let Transaction { view, mut workspace, ids, warnings, .. } = self;
        drop(workspace.draft);
        let Taken { choices, answers, filters } = taken;
        let has_header = workspace.write_set.is_privileged || workspace.write_set.large.is_some();
        let (seen, reads, mut guards) =
            workspace.read_set.seen(&if has_header { view.privileged() } else { view.clone() })?;
        let header = has_header.then(|| {
            let mut rights = std::mem::take(&mut workspace.write_set.rights);
            seen.iter()
                .filter(|seen| view.may_see(&seen.table))
                .for_each(|seen| rights.insert(TableRight::Read, &seen.table));
            // The draft has counted less for the actions before it was large.
            let action_bytes = workspace.write_set.large.map(|limits| limits.bytes as u64 + (64 << 20));
            ddb_model::ScriptHeader { rights, action_bytes, command: None, answer: None }.into_step()
        });
        let reads_only_by_id = reads.is_empty()
            && !has_catalog
            && seen.iter().all(|seen| seen.parts.is_empty())
            && !workspace.read_set.has_revision.load(Relaxed);
        guards.extend(id_guards);
        let (mut steps, pieces, mut memory) = workspace.write_set.finish()?;
        steps.splice(..0, header);
        if !choices.is_empty() {
            steps = Vec::new();
        }
        // Applying the script needs as much as the draft did.
        memory.merge(workspace.draft_memory);
        memory.merge(workspace.result_memory);
        let script = Script { revision: view.revision(), seen, steps, choices, answer: None };
        let results = answers.first().cloned().unwrap_or(results);
        Ok((
            ScriptOutput {
                results,
                counts: Vec::new(),
                script,
                choices: answers,
                filters,
                reads,
                guards,
                reads_only_by_id,
                warnings,
                memory,
                pieces,
            },
            ids,
        ))
    }
}
