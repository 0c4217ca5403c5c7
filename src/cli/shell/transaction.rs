//! `BEGIN;`, `COMMIT;` and `ROLLBACK;` at the prompt, and around the commands of a script.

use super::session::{After, Session};
use super::statement::{Statement, split_transaction};
use crate::error::{CliError, exit, usage};
use crate::print::{Layout, View, number};
use crate::transaction::OwnedTransaction;
use ddb_model::{Code, TransactionMode};
use ddb_sql::Control;

impl Statement {
    pub(super) fn control(&self) -> Option<Control> {
        if let Statement::Sql(text) = self { Control::parse(text).ok()? } else { None }
    }
}

impl Session {
    /// Runs a whole transaction that has commands. Its first failure rolls it back.
    pub(super) fn run_transaction(&mut self, text: &str) -> After {
        let (statements, context) = (split_transaction(text), self.context());
        let ends = [statements.first(), statements.last()].map(|statement| statement?.control());
        let [Some(Control::Begin(mode)), Some(Control::Commit | Control::Rollback)] = ends else {
            return self
                .refuse(usage("the transaction is not complete", "begin it with BEGIN; and end it with COMMIT;"));
        };
        if context.transaction.is_some() {
            return self.refuse(usage("a transaction is already open", "use SAVEPOINT"));
        }
        match self.wait(OwnedTransaction::begin(mode, &context)) {
            Ok(owner) => self.owned = Some(owner),
            Err(error) => return self.refuse(error),
        }
        let done = After::Goes(exit::DONE);
        let failure = statements.into_iter().skip(1).map(|statement| self.run(statement)).find(|after| *after != done);
        if self.roll_back() {
            context.note("rolled back");
        }
        failure.unwrap_or(done)
    }

    /// Opens a transaction, and returns whether one is open now.
    pub(super) fn begin(&mut self, mode: TransactionMode) -> bool {
        let context = self.context();
        if context.transaction.is_some() {
            self.refuse(usage("a transaction is already open", "use SAVEPOINT"));
            return true;
        }
        match self.wait(OwnedTransaction::begin(mode, &context)) {
            Ok(owner) => self.owned = Some(owner),
            Err(error) => context.print_error(&error),
        }
        self.owned.is_some()
    }

    /// Runs a statement that ends a transaction or needs one. `None` if it is for the cluster.
    pub(super) fn control(&mut self, control: &Control) -> Option<After> {
        let result = match control {
            Control::Begin(_) | Control::Pragma(..) | Control::Empty => return None,
            Control::Commit if self.owned.is_some() => self.commit(),
            Control::Rollback if self.owned.is_some() => {
                self.roll_back();
                self.context().note("rolled back");
                Ok(())
            }
            _ if self.context().transaction.is_some() => return None,
            Control::Rollback if self.is_at_prompt() => {
                self.context().warn("no transaction is open");
                Ok(())
            }
            _ => Err(usage("no transaction is open", "begin one with BEGIN;")),
        };
        Some(self.finish(result))
    }

    fn commit(&mut self) -> Result<(), CliError> {
        let Some(owner) = &self.owned else { return Ok(()) };
        let commit = async {
            owner.check_open().await?;
            owner.commit().await
        };
        match self.wait(commit) {
            Ok(revision) => {
                self.owned = None;
                let sentence = Layout::Sentence(format!("committed (revision {revision})"));
                self.context().done(&View::single(&["revision"], vec![number(revision)]).layout(sentence))
            }
            Err(error) => {
                // A deferred foreign key, or a lock that is not free in time, leaves it open.
                let may_have_committed = matches!(error.exit(), exit::UNKNOWN | exit::INTERRUPTED);
                if may_have_committed || error.has_code(Code::TransactionLost) || self.wait(owner.check_open()).is_err()
                {
                    self.roll_back();
                }
                Err(error)
            }
        }
    }

    /// Rolls back the transaction of `BEGIN;`, and returns whether there was one.
    pub(super) fn roll_back(&mut self) -> bool {
        let Some(owner) = self.owned.take() else { return false };
        // If this is interrupted, the transaction expires.
        let _ = self.wait(async {
            owner.roll_back().await;
            Ok(())
        });
        true
    }

    /// Runs a shortcut that describes tables. Their definitions are read outside of an open transaction.
    pub(super) fn describe(&mut self, show: impl FnOnce(&mut Session) -> After) -> After {
        if self.context().transaction.is_some() {
            self.context().note("without the changes of the open transaction:");
        }
        let open = (self.owned.take(), self.inherited.take());
        let after = show(self);
        (self.owned, self.inherited) = open;
        after
    }
}
