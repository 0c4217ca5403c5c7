//! Turns a write that is not SQL into a script that includes what its triggers do, and has the write's own answer.
//!
//! The write is divided into writes of one row. The store says what each would do, so its rules are not repeated here.

use std::sync::Arc;

use crate::dml::{RowUpdate, delete, put};
use crate::transaction::Executor;
use crate::{NewIds, QueryCancellation, SqlError, Statements, Transaction};
use ddb_model::{
    Cell, Change, Code, Counts, Effect, Failure, Ids, MAX_SCRIPT_ROWS, MAX_TRANSACTION_BYTES, OnConflict, Operation,
    OperationEffect, Part, PutMode, PutRow, Reason, Refusal, RowKey, RowLocator, Script, ScriptHeader, ScriptStep,
    SqlContext, Table, TableRight, Value, Write,
};
use ddb_store::{IntendedRow, KeyedExecutor, View};

/// A command as a script.
pub struct CommandOutput {
    /// The script, which has no other steps than its header if the command is refused.
    pub write: Write,
    /// The command's answer, if the script is applied.
    pub answer: Result<Effect, Refusal>,
    /// For an expiry, the rows that triggers have refused.
    pub overdue: Vec<String>,
}

/// Why a command ends early.
#[derive(Debug, thiserror::Error)]
enum Stop {
    /// That is its answer.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// Another attempt may succeed.
    #[error(transparent)]
    Failed(SqlError),
}

impl Stop {
    fn new(error: SqlError, is_of_trigger: bool) -> Stop {
        let failure = match error {
            SqlError::Refused(failure) if !failure.retryable && failure.code != Code::Forbidden => failure,
            error => return Stop::Failed(error),
        };
        let reason = failure
            .reason()
            .filter(|reason| !is_of_trigger || failure.needs_large_transaction() || reason.is_over_budget())
            .cloned();
        // Clients take `row_exists` for the command's own row.
        let code = if failure.code == Code::RowExists { Code::UniqueViolation } else { failure.code };
        let failure = Box::new(Failure { code, detail: None, position: None, ..failure });
        Stop::Refused(reason.unwrap_or(Reason::TriggerFailed { failure }).into())
    }
}

/// Runs a write with its triggers on `view`, at the time `now_ms`.
///
/// # Errors
/// Those that are no answer: there is no time or memory left, a right is missing, or the write has a conflict.
pub fn run_with_triggers(
    view: &View,
    write: &Write,
    (now_ms, ids): (u64, NewIds),
    remote_schemas: Option<Arc<crate::RemoteSchemas>>,
    cancellation: &Arc<QueryCancellation>,
) -> Result<CommandOutput, SqlError> {
    let (command, write) =
        if let Write::Continue { command, write } = write { (Some(*command), &**write) } else { (None, write) };
    let mut statements = Statements::empty(SqlContext::default());
    statements.remote_schemas = remote_schemas;
    let mut transaction = Transaction::begin(view.clone(), ids, now_ms)?;
    transaction.workspace.write_set.max_rows = MAX_SCRIPT_ROWS;
    let (answer, overdue) = transaction.with_executor(&statements, cancellation, |executor| {
        executor.draft.check(std::slice::from_ref(write))?;
        executor.set_triggers_handled(true)?;
        let mut runner = Runner { executor, command, done: 0, overdue: Vec::new(), has_generated_id: false };
        match runner.run(write).and_then(|effect| runner.check_keys().map(|()| effect)) {
            Err(Stop::Failed(error)) => Err(error),
            Err(Stop::Refused(refusal)) if refusal.is_conflict() || refusal.reason().is_over_budget() => {
                Err(Failure::from(refusal).into())
            }
            Err(Stop::Refused(refusal)) => Ok((Err(refusal), runner.overdue)),
            Ok(effect) => Ok((Ok(effect), runner.overdue)),
        }
    })?;
    let mut header = ScriptHeader { command, answer: Some(answer.clone()), ..ScriptHeader::default() };
    header.rights.add_write(write);
    let write = if answer.is_ok() {
        let (mut output, _) = transaction.into_output(Vec::new(), Default::default())?;
        output.script.steps.splice(..1, [header.into_step()]);
        output.script.into_checked_write(Vec::new(), output.reads, output.guards)
    } else {
        Script::of_steps(view.revision(), vec![header.into_step()]).into_write(Vec::new())
    };
    Ok(CommandOutput { write, answer, overdue })
}

struct Runner<'r, 'e> {
    executor: &'r mut Executor<'e>,
    command: Option<u64>,
    /// The number of rows that `if_room` has done.
    done: usize,
    /// Whether the next row has an integer id that was generated.
    has_generated_id: bool,
    overdue: Vec<String>,
}

/// The columns that an update sets; `None` for a whole row.
type Columns<'c> = Option<Vec<&'c String>>;

fn names<'c>(cells: impl IntoIterator<Item = (&'c String, &'c Cell)>) -> Vec<&'c String> {
    cells.into_iter().filter(|(_, cell)| !cell.is_default()).map(|(name, _)| name).collect()
}

fn set_columns(write: &Write) -> Columns<'_> {
    let cells = match write {
        Write::Put { cells, mode: PutMode::Update, .. }
        | Write::ChangeRows { change: Change::Update(cells), .. }
        | Write::TakeRows { change: Change::Update(cells), .. } => cells,
        Write::Transaction { operations, .. }
            if let [Operation::Put { cells, mode: PutMode::Update, .. }] = &operations[..] =>
        {
            cells
        }
        Write::PutRows { columns, rows, on_conflict: OnConflict::Update, .. }
        | Write::AppendRows { columns, rows, on_conflict: OnConflict::Update, .. } => {
            return Some(names(rows.first()?.named_cells(columns)));
        }
        _ => return None,
    };
    Some(names(cells.iter().map(|(name, cell)| (name, cell))))
}

/// Whether the store has chosen the id of a row.
fn gets_next_id(write: &Write, IntendedRow { table, exists, .. }: &IntendedRow) -> bool {
    match write {
        _ if table.has_named_rows() => !exists,
        Write::InsertNew { cells, .. } if table.is_exact() => table.given_id(cells).is_none(),
        Write::InsertNew { .. } => table.computed_defaults().all(|(place, _)| Some(place) != table.id_column()),
        _ => false,
    }
}

impl<'e> Runner<'_, 'e> {
    fn with<T>(&mut self, work: impl FnOnce(&mut Executor<'e>) -> Result<T, SqlError>) -> Result<T, Stop> {
        work(self.executor).map_err(|error| Stop::new(error, std::mem::take(&mut self.executor.firing.has_failed)))
    }

    fn check_keys(&mut self) -> Result<(), Stop> {
        Ok(self.with(|executor| Ok(executor.draft.check_keys(true)?))??)
    }

    fn run(&mut self, write: &Write) -> Result<Effect, Stop> {
        match write {
            Write::Put { .. } | Write::Delete { .. } | Write::InsertNew { .. } => self.one_row(write, None),
            Write::Transaction { checks, operations } => {
                self.one_row(&Write::Transaction { checks: checks.clone(), operations: Vec::new() }, None)?;
                self.operations(operations)
            }
            Write::KeyedTransaction { checks, operations, text_ids } => {
                self.transact_by_key(checks, operations, text_ids)
            }
            Write::PutRows { table, columns, rows, on_conflict } => {
                self.import((table, columns), rows, *on_conflict, None)
            }
            Write::AppendRows { table, columns, rows, on_conflict, text_ids } => {
                self.import((table, columns), rows, *on_conflict, Some(text_ids))
            }
            Write::ChangeRows { table, row_ids, filters, change, last } => {
                let (mut rows, mut through) = (0, None);
                for id in row_ids {
                    let (table, filters, change) = (table.clone(), filters.clone(), change.clone());
                    let one = Write::ChangeRows { table, row_ids: vec![id.clone()], filters, change, last: false };
                    let Some(Effect::Changed { rows: changed, .. }) =
                        self.if_room(|runner| runner.one_row(&one, None))?
                    else {
                        break;
                    };
                    (rows, through) = (rows + changed, Some(id.clone()));
                }
                Ok(Effect::Changed { rows, through, last: *last && self.done == row_ids.len() })
            }
            Write::TakeRows { table, row_ids, filters, change, most } => {
                let one = |id: &String| Write::TakeRows {
                    table: table.clone(),
                    row_ids: vec![id.clone()],
                    filters: filters.clone(),
                    change: change.clone(),
                    most: 1,
                };
                self.take(row_ids.iter().map(one), *most as usize)
            }
            Write::Expire { table, row_ids } => self.expire(table, row_ids),
            _ => {
                let name = write.changed_names().ok_or(Refusal::from(Reason::ReadChanged {}))?;
                let effect = self.with(|executor| executor.change_names(&*executor.altered(name)?, write.clone()))?;
                Ok(effect.unwrap_or(Effect::Built))
            }
        }
    }

    fn operations(&mut self, operations: &[Operation]) -> Result<Effect, Stop> {
        let (mut results, mut bytes) = (Vec::new(), 0);
        for (index, operation) in operations.iter().enumerate() {
            let one = Write::Transaction { checks: Vec::new(), operations: vec![operation.clone()] };
            if let Effect::Transacted(result) = self.one_row(&one, Some(Part::Operation(index)))? {
                results.extend(result);
            }
            if let Some(OperationEffect::Read(Some(row))) = results.last().map(|result| &result.done) {
                bytes += row.data.iter().map(|(_, value)| value.size()).sum::<usize>();
            }
            if bytes > MAX_TRANSACTION_BYTES {
                return Err(Refusal::from(Reason::TransactionTooLarge { most: MAX_TRANSACTION_BYTES as u64 })
                    .of(Part::Operation(index))
                    .into());
            }
        }
        Ok(Effect::Transacted(results))
    }

    fn import(
        &mut self,
        (name, columns): (&String, &[String]),
        rows: &[PutRow],
        on_conflict: OnConflict,
        text_ids: Option<&[String]>,
    ) -> Result<Effect, Stop> {
        let table = self.with(|executor| executor.table(TableRight::Insert, name))?;
        let (mut counts, mut text_ids) = (Counts::default(), text_ids.map(<[String]>::iter));
        // Generated integers follow those that the batch has.
        let least_id =
            rows.iter().filter_map(|row| row.row_id.parse::<i64>().ok()?.checked_add(1)).max().unwrap_or(i64::MIN);
        for mut row in rows.iter().cloned() {
            let (part, text_id) =
                (Part::Line(row.line), text_ids.as_mut().filter(|_| row.row_id.is_empty()).and_then(Iterator::next));
            if text_id.is_some()
                && table.ids() == Ids::Int
                && !table.has_named_rows()
                && table.computed_id(row.named_cells(columns))?.is_none()
            {
                let id = self
                    .with(|executor| Ok(executor.draft.next_id(&table)?))?
                    .map_err(|refusal| refusal.of(part))?
                    .max(least_id);
                self.executor.ids.unreserved.entry(name.clone()).or_insert(id);
                (row.row_id, self.has_generated_id) = (id.to_string(), true);
            }
            let (table, columns, rows) = (name.clone(), columns.to_vec(), vec![row]);
            let one = match text_ids {
                Some(_) => {
                    Write::AppendRows { table, columns, rows, on_conflict, text_ids: Vec::from_iter(text_id.cloned()) }
                }
                None => Write::PutRows { table, columns, rows, on_conflict },
            };
            let Some(Effect::Imported(more)) = self.if_room(|runner| runner.one_row(&one, Some(part)))? else { break };
            counts.add(more);
        }
        Ok(Effect::Imported(counts))
    }

    /// Takes the first rows that pass. If a trigger changes one of them first, no later row takes its place.
    fn take(&mut self, candidates: impl Iterator<Item = Write>, most: usize) -> Result<Effect, Stop> {
        let is_gone = |stop: &Stop| matches!(stop, Stop::Refused(refusal) if refusal.is_conflict());
        let (mut chosen, mut taken) = (Vec::new(), Vec::new());
        for write in candidates {
            if chosen.len() < most && !self.intent(&write).is_err_and(|stop| is_gone(&stop)) {
                chosen.push(write);
            }
        }
        for write in &chosen {
            match self.one_row(write, None) {
                Ok(Effect::Taken(rows)) => taken.extend(rows),
                Err(stop) if !is_gone(&stop) => return Err(stop),
                _ => {}
            }
        }
        if taken.is_empty() { Err(Refusal::from(Reason::ReadChanged {}).into()) } else { Ok(Effect::Taken(taken)) }
    }

    fn expire(&mut self, name: &str, row_ids: &[String]) -> Result<Effect, Stop> {
        let table = self.with(|executor| executor.named(name))?;
        for row_id in row_ids {
            let (row, now_ms) = (self.with(|executor| executor.read_row(&table, row_id))?, self.executor.env.now_ms);
            if !row.is_some_and(|row| table.is_expired(&row.values, now_ms)) {
                continue;
            }
            let step = Write::Step(ScriptStep::ExpireRow { table: name.into(), row_id: row_id.clone() });
            let deleted = self.if_room(|runner| {
                let is_deleted = runner.with(|executor| executor.delete_row(&table, row_id, step))?;
                if is_deleted { runner.check_keys() } else { Err(Refusal::from(Reason::TriggerIgnored {}).into()) }
            });
            match deleted {
                Ok(None) => break,
                Ok(Some(())) => {}
                Err(Stop::Refused(refusal)) if matches!(refusal.reason(), Reason::StillReferenced { .. }) => {}
                Err(Stop::Refused(_)) => self.overdue.push(row_id.clone()),
                Err(stop) => return Err(stop),
            }
        }
        Ok(Effect::Changed { rows: self.done as u64, through: None, last: true })
    }

    /// Does one row of a batch, all or nothing. `None` if the batch has to end before it.
    fn if_room<T>(&mut self, work: impl FnOnce(&mut Self) -> Result<T, Stop>) -> Result<Option<T>, Stop> {
        if self.done > 0 && self.with(|executor| Ok(executor.draft.is_full_batch()?))? {
            return Ok(None);
        }
        let (draft, steps) = (self.executor.draft.mark(), self.executor.steps.mark());
        let refusal = match work(self) {
            Err(Stop::Refused(refusal)) => refusal,
            result => return result.inspect(|_| self.done += 1).map(Some),
        };
        self.executor.steps.truncate(steps);
        crate::full_text::kept_changes::release();
        if !self.with(|executor| Ok(executor.draft.roll_back(&draft)?))? {
            return Err(Stop::Failed(Failure::from(refusal).into()));
        }
        if self.done > 0 && matches!(refusal.reason(), Reason::ScriptTooLarge { .. } | Reason::ExceedsMemory { .. }) {
            Ok(None)
        } else {
            Err(refusal.into())
        }
    }

    fn intent(&mut self, write: &Write) -> Result<(Effect, Option<IntendedRow>), Stop> {
        let (view, command) = (self.executor.draft.view(), self.command);
        write.each_row(&mut |name, id| {
            view.schema_for_write(name).into_iter().for_each(|table| self.executor.note_name(table, id))
        });
        Ok(self.with(|executor| Ok(executor.draft.intent(write, command, executor.env.now_ms)?))??)
    }

    fn one_row(&mut self, write: &Write, part: Option<Part>) -> Result<Effect, Stop> {
        let result = self.intent(write).and_then(|(mut effect, row)| {
            let Some(row) = row else { return Ok(effect) };
            self.executor.draft.set_part(part);
            if let Value::Int(id) = row.key.id(&row.table)
                && gets_next_id(write, &row)
            {
                self.executor.ids.unreserved.entry(row.table.name.clone()).or_insert(id);
                self.has_generated_id = true;
            }
            let has_generated_id = std::mem::take(&mut self.has_generated_id);
            let is_written =
                self.with(|executor| executor.write_intended(row, has_generated_id, set_columns(write), &mut effect))?;
            if is_written { Ok(effect) } else { Err(Refusal::from(Reason::TriggerIgnored {}).into()) }
        });
        result.map_err(|stop| match (stop, part) {
            (Stop::Refused(refusal), Some(part)) => refusal.of(part).into(),
            (stop, _) => stop,
        })
    }
}

impl KeyedExecutor for Runner<'_, '_> {
    type Error = Stop;

    fn resolve(&mut self, name: &str, key: Option<&str>, part: Part) -> Result<(Arc<Table>, Option<String>), Stop> {
        // The rights of the whole write are checked.
        let view = self.executor.draft.view().privileged();
        let table =
            view.table(name).map_err(|_| Refusal::from(Reason::TableNotFound { table: name.into() }).of(part))?;
        let Some(key) = key else { return Ok((table, None)) };
        let row_id = self.with(|_| Ok(view.resolve_key(&table, key)?))?.map_err(|refusal| refusal.of(part))?;
        if let (None, Some(reads), Some(index)) = (&row_id, &self.executor.env.reads, table.primary_key()) {
            table.key_entries(key)?.into_iter().for_each(|entry| reads.index_prefix(&table, index.id, entry.key));
        }
        row_id.iter().for_each(|row_id| self.executor.note(&table, row_id, false));
        Ok((table, row_id))
    }

    fn write_row(&mut self, write: &Write, part: Part) -> Result<Effect, Stop> {
        self.one_row(write, Some(part))
    }
}

impl Executor<'_> {
    /// Runs a command whose rights are checked, as a statement of an open transaction.
    pub(crate) fn run_command(&mut self, write: &Write) -> Result<Effect, SqlError> {
        let result =
            Runner { executor: self, command: None, done: 0, overdue: Vec::new(), has_generated_id: false }.run(write);
        self.draft.set_part(None);
        result.map_err(|stop| match stop {
            Stop::Refused(refusal) => self.refused(&refusal),
            Stop::Failed(error) => error,
        })
    }

    /// Records that a command has looked a row up, by its name or by the id that a search has found.
    fn note_name(&self, table: &Arc<Table>, row_id: &str) {
        self.note(table, row_id, false);
        let Some((reads, index)) = self.env.reads.as_ref().zip(table.primary_key()).filter(|_| table.has_named_rows())
        else {
            return;
        };
        match table.parse_row_name(row_id) {
            Ok(RowLocator::Rowid(key)) => reads.row(table, key),
            Ok(RowLocator::Key(values)) => table
                .key_entry(&RowKey::int(0), &values)
                .into_iter()
                .for_each(|entry| reads.index_prefix(table, index.id, entry.key)),
            Err(_) => {}
        }
    }

    /// Writes the row of a command with its triggers; false if they ignore it.
    fn write_intended(
        &mut self,
        row: IntendedRow,
        has_generated_id: bool,
        columns: Columns<'_>,
        effect: &mut Effect,
    ) -> Result<bool, SqlError> {
        let (mut row_id, IntendedRow { table, exists, values, .. }) = (row.key.text(&row.table), row);
        self.note(&table, &row_id, true);
        let Some(values) = values else { return self.delete_row(&table, &row_id, delete(&table, &row_id)) };
        if let Some(&Value::Int(number)) = table.auto_column().map(|place| &values[place])
            && number > self.draft.view().last_number(&table)?
        {
            self.step(&table.name, Write::Step(ScriptStep::ClaimNumber { table: table.name.clone(), number }))?;
        }
        let is_set = |name: &String| {
            !table.is_id_column(name) && columns.as_ref().is_none_or(|set| !exists || set.contains(&name))
        };
        let named = table.columns.iter().zip(values).filter(|(column, _)| is_set(&column.name));
        let cells: Vec<_> = named.map(|(column, value)| (column.name.clone(), Cell::Exact(value))).collect();
        if exists {
            let update = RowUpdate { new_id: columns.is_none().then(|| row_id.clone()), row_id: row_id.clone(), cells };
            if self.update_row(&table, update, None)?.is_none() {
                return Ok(false);
            }
        } else if self.before_insert(&table, (!has_generated_id).then(|| row_id.clone()), cells.clone())? {
            if has_generated_id {
                // The triggers may have taken it.
                let id = self.draft.next_id(&table)?.map_err(Failure::from)?.max(row_id.parse().unwrap_or(0));
                row_id = id.to_string();
                if let Effect::InsertedNew(answered) = effect
                    && !table.has_named_rows()
                {
                    *answered = Value::Int(id);
                }
            }
            self.write_all(&table, vec![put(&table, row_id.clone(), cells, PutMode::Insert)])?;
            self.inserted(&table, &row_id)?;
        } else {
            return Ok(false);
        }
        if let Effect::Taken(taken) = effect
            && let (Some(taken), Some(row)) = (taken.first_mut(), self.read_row(&table, &row_id)?)
        {
            taken.id = table.public_id(&row).into_owned();
            taken.data.iter_mut().zip(row.values).for_each(|((_, old), new)| *old = new);
            taken.revision = row.revision;
        }
        self.fire_after().map(|()| true)
    }
}
