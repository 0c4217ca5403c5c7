//! Commands on rows within an open transaction. They run by their own rules, not as SQL.

use std::sync::Arc;

use super::executor::{Executor, check_keys};
use crate::{SqlError, TableReferences, add_defaults};
use ddb_model::{Effect, Failure, Operation, PutMode, SqlAction, SqlContext, Write};
use ddb_store::RemoteFormats;

/// Operations on rows, and the checks that must pass before them.
pub struct Command {
    write: Arc<Write>,
    /// The settings of the transaction.
    pub(super) context: SqlContext,
    /// How it uses which table, in order, without immediate repetitions.
    uses: Vec<(Access, String)>,
}

#[derive(Clone, Copy, PartialEq)]
enum Access {
    Read,
    Insert,
    Update,
    Delete,
}

/// What a command has done.
#[derive(Debug)]
pub struct CommandResult {
    /// The effects of its operations.
    pub effect: Effect,
    /// The remarks on its input.
    pub remarks: Vec<String>,
}

impl Command {
    /// The command for a write.
    ///
    /// # Errors
    /// The write is no transaction of operations.
    pub fn new(write: Arc<Write>, context: SqlContext) -> Result<Command, Failure> {
        let (Write::Transaction { checks, operations } | Write::KeyedTransaction { checks, operations, .. }) = &*write
        else {
            return Err(Failure::internal("this write cannot be part of an open transaction"));
        };
        let operations = operations.iter().map(|operation| match operation {
            Operation::Put { table, mode: PutMode::Insert, .. } => (Access::Insert, table.clone()),
            Operation::Put { table, .. } => (Access::Update, table.clone()),
            Operation::Delete { table, .. } => (Access::Delete, table.clone()),
            Operation::Get { table, .. } => (Access::Read, table.clone()),
        });
        let checks = checks.iter().map(|check| (Access::Read, check.table.clone()));
        let mut uses: Vec<_> = operations.chain(checks).collect();
        uses.dedup();
        Ok(Command { write, context, uses })
    }

    /// The tables that it uses. It is routed like one of several statements.
    pub fn references(&self) -> TableReferences {
        let mut references = TableReferences::default();
        references.tables = self.uses.iter().map(|(_, table)| table.clone()).collect();
        references.writes = !self.writes_nothing();
        references.statements = self.uses.len() + 1;
        references
    }

    pub(super) fn written_tables(&self) -> impl Iterator<Item = &str> {
        self.uses.iter().filter(|(access, _)| *access != Access::Read).map(|(_, table)| table.as_str())
    }

    pub(super) fn writes_nothing(&self) -> bool {
        self.written_tables().next().is_none()
    }

    pub(super) fn actions(&self) -> Vec<SqlAction> {
        let action = |(access, table): &(Access, String)| {
            let (action, name) = match access {
                Access::Read => ("select", None),
                Access::Insert => ("insert", Some(table.clone())),
                Access::Update => ("update", Some(table.clone())),
                Access::Delete => ("delete", Some(table.clone())),
            };
            SqlAction { action, name, ..SqlAction::default() }
        };
        self.uses.iter().map(action).collect()
    }
}

impl Executor<'_> {
    pub(super) fn command(&mut self, command: &Command) -> Result<CommandResult, SqlError> {
        let mut write = Write::clone(&command.write);
        let view = self.draft.view();
        let now_ms = self.env.now_ms;
        self.draft.check(std::slice::from_ref(&write))?;
        let mut warnings = view.prepare_input(&mut write, now_ms, &RemoteFormats::new(), &self.ids.text)??;
        if let Some(refusal) = warnings.refusal.take() {
            return Err(refusal.into());
        }
        let remarks = std::mem::take(&mut warnings.remarks);
        add_defaults(&view, &mut write, self.cancellation, now_ms)?;

        self.use_settings(command.context)?;
        if !command.writes_nothing() {
            self.set_triggers_handled(true)?;
        }
        let effect = self.run_command(&write)?;
        check_keys(self.draft)?;
        for warning in warnings.into_vec() {
            self.env.report.warn(warning);
        }
        Ok(CommandResult { effect, remarks })
    }
}
