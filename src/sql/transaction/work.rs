//! What a transaction is asked to run, and what comes of it. Locks, routes and the audit log ask a `Work` about its tables,
//! and need not know its kind.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::command::{Command, CommandResult};
use super::executor::DriverCounts;
use crate::parse::{Statement, Statements};
use ddb_model::{SqlAction, SqlResult, Value};
use ddb_store::{StoreError, View};

/// The most names of tables to lock that are kept with a text.
const MAX_KEPT_TABLES: usize = 32;

/// What a transaction runs in one turn. It is cheap to clone.
#[derive(Clone)]
pub enum Work {
    /// The statements of one text.
    Sql(Arc<Statements>),
    /// Operations on rows, in an open transaction.
    Command(Arc<Command>),
    /// A driver's whole transaction: single statements, each with its own parameters.
    Batch(Arc<[Statements]>),
    /// A driver's `executemany`, in an open transaction.
    Repeated {
        /// A single write of rows.
        statement: Arc<Statements>,
        /// A list of arguments for each step.
        arguments: Arc<[Vec<Value>]>,
    },
}

/// The result of a `Work`.
#[derive(Debug, Default)]
pub struct WorkResult {
    /// The result of each statement or step.
    pub results: Vec<SqlResult>,
    /// For a batch or repeated steps, the counts that belong to each result.
    pub counts: Vec<DriverCounts>,
    /// For a command, its result.
    pub command: Option<CommandResult>,
}

impl From<Statements> for Work {
    fn from(statements: Statements) -> Work {
        Work::Sql(Arc::new(statements))
    }
}

impl From<Vec<SqlResult>> for WorkResult {
    fn from(results: Vec<SqlResult>) -> WorkResult {
        WorkResult { results, ..WorkResult::default() }
    }
}

impl Work {
    /// A batch of these statements; `None` unless they write rows, perhaps read some, and do nothing else.
    pub fn batch(parts: Vec<Statements>) -> Option<Work> {
        let only_use_rows = parts.iter().all(|part| part.count() == 1 && !part.declare());
        let batch = Work::Batch(parts.into());
        (only_use_rows && !batch.writes_nothing()).then_some(batch)
    }

    /// Its SQL, of which a command has none.
    pub(super) fn statements(&self) -> &[Statements] {
        match self {
            Work::Sql(statements) | Work::Repeated { statement: statements, .. } => std::slice::from_ref(statements),
            Work::Batch(parts) => parts,
            Work::Command(_) => &[],
        }
    }

    /// What it does to which table; empty if everything is rolled back at the end.
    pub fn actions(&self) -> Vec<SqlAction> {
        match self {
            Work::Command(command) => command.actions(),
            _ => self.statements().iter().flat_map(|part| part.actions()).collect(),
        }
    }

    /// The tables whose rows or schemas it changes, also by the names that it gives them.
    pub fn written_tables(&self) -> Vec<String> {
        match self {
            Work::Command(command) => command.written_tables().map(String::from).collect(),
            _ => self.statements().iter().flat_map(|part| part.written_tables()).collect(),
        }
    }

    /// Whether it may reach the tables that refer to those which it writes, or that their triggers use.
    ///
    /// # Errors
    /// The store cannot be read.
    pub fn may_cascade(&self, view: &View) -> Result<bool, StoreError> {
        if let Work::Command(command) = self {
            return Ok(!command.writes_nothing());
        }
        for statement in self.statements().iter().flat_map(|part| &part.all) {
            if !matches!(statement, Statement::Read(_)) && statement.may_cascade(view)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The tables that it has to lock, as `find` has last given them for the same text, schemas and rights.
    ///
    /// # Errors
    /// That of `find`.
    pub fn tables_to_lock<E>(
        &self,
        view: &View,
        find: impl FnOnce() -> Result<BTreeSet<String>, E>,
    ) -> Result<Arc<BTreeSet<String>>, E> {
        let [statements] = self.statements() else { return find().map(Arc::new) };
        if let Some(tables) = statements.locked_tables.get(view) {
            return Ok(tables);
        }
        let tables = Arc::new(find()?);
        if tables.len() <= MAX_KEPT_TABLES {
            statements.locked_tables.set(view, tables.clone());
        }
        Ok(tables)
    }

    /// The tables whose rows it changes, in lower case, sorted, each once.
    pub fn changed_tables(&self) -> Vec<String> {
        let mut names: Vec<String> = match self {
            Work::Command(command) => command.written_tables().map(str::to_lowercase).collect(),
            _ => self.statements().iter().flat_map(|part| part.changed_tables()).collect(),
        };
        names.sort_unstable();
        names.dedup();
        names
    }

    /// Whether it only reads, or everything is rolled back at the end.
    pub fn writes_nothing(&self) -> bool {
        match self {
            Work::Command(command) => command.writes_nothing(),
            _ => self.statements().iter().all(|part| part.writes_nothing()),
        }
    }

    /// Whether it changes a schema.
    pub fn changes_schema(&self) -> bool {
        matches!(self, Work::Sql(statements) if statements.declare())
    }

    /// Whether it is a single statement, which takes the next row of a queue.
    pub fn takes_next(&self) -> bool {
        matches!(self, Work::Sql(statements) if statements.takes_next())
    }

    /// Whether it ends with ROLLBACK.
    pub(super) fn rolls_back(&self) -> bool {
        matches!(self, Work::Sql(statements) if statements.rolls_back)
    }

    /// The length of its longest text.
    pub fn text_bytes(&self) -> usize {
        self.statements().iter().map(|part| part.text_bytes()).max().unwrap_or(0)
    }
}
