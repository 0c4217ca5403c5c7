//! Runs the triggers of a changed row.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::mem::replace;
use std::rc::Rc;
use std::sync::Arc;

use super::program::{Program, Step, with_row_names};
use crate::SqlError;
use crate::dml::Layout;
use crate::errors::bad;
use crate::limits::supervise;
use crate::parse::{OnClash, Statement};
use crate::query::{PoolKey, Purpose, Session};
use crate::text::{Timing, Tokens, TriggerParts, alike};
use crate::transaction::{Executor, Input, open};
use crate::values::RowParameter;
use ddb_model::{Code, ColumnType, Failure, Reason, Row, ScriptStep, Table, Trigger, TriggerEvent, Write};

/// The most triggers that run within each other.
const MAX_DEPTH: usize = 32;

/// The change of a row, as its triggers see it.
#[derive(Clone)]
pub(super) struct RowEvent {
    pub(super) table: Arc<Table>,
    pub(super) old: Option<Row>,
    pub(super) new: Option<Row>,
    /// The columns that an update sets.
    pub(super) columns: Vec<String>,
    /// The `OR …` of its statement, which overrides those in the triggers.
    pub(super) on_clash: Option<OnClash>,
}

/// The state of the triggers of some statements.
#[derive(Default)]
pub(crate) struct Firing {
    /// By the id of their table, and their position there.
    programs: BTreeMap<(u32, usize), Rc<Program>>,
    /// The running triggers with their rows, the innermost last.
    stack: Vec<(Rc<Program>, Rc<RowEvent>)>,
    /// The `OR …` that holds for the current statement.
    pub(crate) on_clash: Option<OnClash>,
    /// Whether a trigger has chosen it, rather than the sender.
    is_clash_trusted: bool,
    /// The row whose AFTER triggers wait for RETURNING to read it.
    pub(super) pending: Option<Rc<RowEvent>>,
    pub(super) action_depth: usize,
    /// The number of rows that triggers have changed, and the actions that had to run as steps.
    pub(crate) changed_rows: u64,
    /// Whether the last error came from a trigger.
    pub(super) has_failed: bool,
    /// Whether a step has run in the connection of another, which then no longer suits its key in the pool.
    has_shared_connection: bool,
}

impl Firing {
    /// The value of a `RowParameter`.
    pub(crate) fn input(&self, name: &str) -> Option<Input<'_>> {
        let (RowParameter { is_new, place, .. }, (_, event)) = (RowParameter::parse(name)?, self.stack.last()?);
        let row = if is_new { &event.new } else { &event.old }.as_ref()?;
        place.map_or(Some((ColumnType::Text, &row.id)), |place| {
            Some((event.table.columns.get(place)?.kind, row.values.get(place)?))
        })
    }

    /// Must follow each change of a schema.
    pub(crate) fn forget_programs(&mut self) {
        self.programs.clear();
    }

    /// Keeps the connections for later requests.
    pub(crate) fn finish(self) {
        if self.has_shared_connection {
            return;
        }
        let sessions = self.programs.into_values().filter_map(Rc::into_inner).flat_map(|program| program.sessions);
        sessions.filter_map(|session| Rc::into_inner(session.into_inner()?)).for_each(Session::finish);
    }
}

impl Executor<'_> {
    /// Decides for a statement of the sender whether it runs triggers and actions itself.
    pub(crate) fn begin_statement(&mut self, statement: &Statement) -> Result<(), SqlError> {
        self.firing.on_clash = statement.dml().and_then(|dml| dml.on_clash);
        let Some(dml) = statement.dml() else { return Ok(()) };
        dml.is_temporary.then(|| self.check_temporary(&dml.table)).transpose()?;
        let (view, mut fires) = (self.draft.view(), false);
        for table in view.has_triggers().then(|| view.named_ignoring_case(&dml.table)).into_iter().flatten() {
            fires |= table.has_triggers() || statement.may_cascade(&view)? && view.reaches_triggers(&table.name)?;
        }
        self.set_triggers_handled(fires)
    }

    pub(crate) fn set_triggers_handled(&mut self, is_handled: bool) -> Result<(), SqlError> {
        self.steps.is_privileged |= is_handled;
        if self.draft.handles_triggers() == is_handled {
            Ok(())
        } else {
            self.step("", Write::Step(ScriptStep::SetTriggersHandled(is_handled)))
        }
    }

    /// What the current statement does about conflicts.
    pub(crate) fn on_clash(&self, table: &Table) -> OnClash {
        OnClash::of(self.firing.on_clash, table)
    }

    /// Whether the table has a trigger for an UPDATE that sets these columns.
    pub(crate) fn has_update_trigger(&self, table: &Table, set: &[String]) -> Result<bool, SqlError> {
        for trigger in table.triggers().filter(|trigger| trigger.event == TriggerEvent::Update) {
            let tokens = Tokens::new(&trigger.sql, &self.env.budget)?;
            let columns = TriggerParts::parse(&tokens, tokens.indexes())?.columns;
            if columns.is_empty() || columns.iter().any(|column| set.iter().any(|name| alike(name, column))) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Runs the AFTER triggers of the row that was just inserted or updated.
    pub(crate) fn fire_after(&mut self) -> Result<(), SqlError> {
        self.firing.pending.take().map_or(Ok(()), |event| self.fire(&event, Timing::After).map(drop))
    }

    /// The program of the trigger at this position among those of its table, from the newest.
    fn program(&mut self, table: &Table, position: usize, trigger: &Arc<Trigger>) -> Result<Rc<Program>, SqlError> {
        if let Some(known) = self.firing.programs.get(&(table.id, position)) {
            return Ok(known.clone());
        }
        let program = Program::new(table, trigger, self)?;
        Ok(self.firing.programs.entry((table.id, position)).or_insert(Rc::new(program)).clone())
    }

    /// Whether the table has a trigger for this event and timing, whatever its columns and condition.
    pub(crate) fn has_trigger(&mut self, table: &Table, event: TriggerEvent, timing: Timing) -> Result<bool, SqlError> {
        for (position, trigger) in table.triggers().rev().enumerate().filter(|(_, trigger)| trigger.event == event) {
            if self.program(table, position, trigger)?.parsed.timing == timing {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Runs triggers, the newest first. False after `RAISE(IGNORE)`.
    pub(super) fn fire(&mut self, event: &Rc<RowEvent>, timing: Timing) -> Result<bool, SqlError> {
        let (table, kind) = (&event.table, TriggerEvent::of(event.old.is_some(), event.new.is_some()));
        for (position, trigger) in table.triggers().rev().enumerate().filter(|(_, trigger)| trigger.event == kind) {
            let program = self.program(table, position, trigger)?;
            let is_set = |column: &String| event.columns.iter().any(|set| alike(set, column));
            let is_running = self.firing.stack.iter().any(|(running, _)| Rc::ptr_eq(running, &program));
            let columns = &program.parsed.columns;
            if program.parsed.timing != timing || is_running || !columns.is_empty() && !columns.iter().any(is_set) {
                continue;
            }
            self.require_right(table, kind)?;
            match self.run_program(&program, event) {
                Err(SqlError::Refused(failure)) if matches!(failure.reason(), Some(Reason::TriggerIgnored {})) => {
                    return Ok(false);
                }
                Err(SqlError::Refused(failure)) => return Err(self.trigger_error(&program, table, failure).into()),
                result => result?,
            }
        }
        Ok(true)
    }

    /// The error of a trigger, without what it may tell about rows that the sender may not read.
    fn trigger_error(&mut self, program: &Program, table: &Table, mut failure: Failure) -> Failure {
        if failure.code == Code::TypeMismatch {
            failure.message = with_row_names(&failure.message, table);
            failure.hint = failure.hint.map(|hint| with_row_names(&hint, table));
        }
        let (name, is_first) = (&program.trigger.name, !replace(&mut self.firing.has_failed, true));
        match failure.code {
            Code::TriggerViolation => failure,
            _ if failure.retryable || failure.needs_large_transaction() => failure,
            code if !self.is_visible(program) => {
                Failure::new(code, format!("trigger \"{name}\" has failed; nothing was written"))
                    .hint("a user who may read its tables is told why")
            }
            _ if is_first && !self.settings.is_driver => {
                let cause = format!("trigger \"{name}\": {}", failure.cause());
                failure.with_cause(&cause)
            }
            _ => failure,
        }
    }

    /// Runs a trigger with all rights, and then returns to the statement that has fired it.
    fn run_program(&mut self, program: &Rc<Program>, event: &Rc<RowEvent>) -> Result<(), SqlError> {
        if self.firing.stack.len() == MAX_DEPTH {
            return Err(bad("too many levels of trigger recursion").into());
        }
        let (steps, restore_last) = (program.parsed.steps.as_ref().map_err(Failure::clone)?, self.last.checkpoint());
        let outer = (self.session.clone(), replace(&mut self.env, program.env.clone()), self.firing.on_clash);
        let (was_privileged, answer_bytes) = (self.draft.set_privileged(true), self.answers.bytes());
        let is_trusted = self.firing.is_clash_trusted;
        self.firing.stack.push((program.clone(), event.clone()));
        let result = supervise(program.trigger.sql.len(), self.cancellation, &program.env.budget, || {
            steps.iter().zip(&program.sessions).try_fold(true, |goes_on, step| {
                Ok::<_, SqlError>(goes_on && self.run_step(program, step, event, is_trusted)?)
            })
        });
        self.firing.stack.pop();
        self.firing.is_clash_trusted = is_trusted;
        self.draft.set_privileged(was_privileged);
        (self.session, self.env, self.firing.on_clash) = outer;
        self.session.set_view(self.draft.view());
        self.answers.shrink_to(answer_bytes);
        restore_last();
        program
            .env
            .report
            .take_warnings()
            .into_iter()
            .filter(|_| self.is_visible(program))
            .for_each(|warning| self.env.report.warn(with_row_names(&warning, &event.table)));
        result.map(drop)
    }

    /// False if it is a condition that does not hold.
    fn run_step(
        &mut self,
        program: &Program,
        (step, session): (&Step, &OnceCell<Rc<Session>>),
        event: &RowEvent,
        is_clash_trusted: bool,
    ) -> Result<bool, SqlError> {
        if let Some(shared) = self.shared_connection(program, session.get()) {
            self.firing.has_shared_connection = true;
            self.env = shared.env.clone();
            // Warnings stay with their trigger, whose tables decide who may see them.
            let earlier = shared.env.report.take_warnings();
            let result = self.run_step_in(&shared, step, event, is_clash_trusted);
            shared.env.report.take_warnings().into_iter().for_each(|warning| program.env.report.warn(warning));
            earlier.into_iter().for_each(|warning| shared.env.report.warn(warning));
            self.env = program.env.clone();
            return result;
        }
        let session = match session.get() {
            Some(session) => session,
            None => {
                let key = PoolKey::new(&step.text, Purpose::Trigger, self.env.parameters);
                let opened = open(self.draft, self.cancellation, &self.env, key)?;
                session.get_or_init(|| opened)
            }
        };
        self.run_step_in(session, step, event, is_clash_trusted)
    }

    fn run_step_in(
        &mut self,
        session: &Rc<Session>,
        step: &Step,
        event: &RowEvent,
        is_clash_trusted: bool,
    ) -> Result<bool, SqlError> {
        session.set_view(self.draft.view());
        session.position.set(replace(&mut self.session, session.clone()).position.get());
        let dml = step.statement.dml();
        // The sender's `OR …` replaces and skips rows only where they could do that themselves.
        let inherited = event.on_clash.filter(|on_clash| {
            is_clash_trusted
                || matches!(on_clash, OnClash::Refuse | OnClash::Rollback)
                || dml.is_some_and(|dml| self.sender_may_write(&dml.table))
        });
        self.firing.on_clash = inherited.or(dml.and_then(|dml| dml.on_clash));
        self.firing.is_clash_trusted = is_clash_trusted || inherited.is_none();
        let result = match &*step.statement {
            Statement::Insert(insert) => self.insert(insert)?,
            Statement::Update(update) => self.update(update)?,
            Statement::Delete(delete) => self.delete(delete)?,
            _ => {
                self.env.set_exact(true);
                let (mut query, mut has_row) = (session.prepare(&step.text)?, false);
                self.bind(&mut query, &[])?;
                query.for_each(|_, _| {
                    has_row = true;
                    Ok(())
                })?;
                (step.is_condition && has_row)
                    .then(|| self.check_comparisons(&mut query, Layout::Keyed, &[]))
                    .transpose()?;
                return Ok(has_row || !step.is_condition);
            }
        };
        result.changed.iter().for_each(|rows| self.last.changed(*rows));
        self.firing.changed_rows += result.changed.unwrap_or(0);
        Ok(true)
    }
}
