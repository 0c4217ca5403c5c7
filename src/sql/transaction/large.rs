//! Large transactions, which only memory limits. Statements first run within the small limits. If they fail with
//! `Failure::needs_large_transaction`, the service takes the write lock and runs them again.

use super::executor::Executor;
use super::open_transaction::Transaction;
use super::write_set::too_large;
use crate::{SqlError, transaction_too_large};
use ddb_model::{Failure, IndexState, MAX_TRANSACTION_BYTES, Reason, Refusal, ScriptStep, Table, Write, WriteCost};

/// The most memory for the draft, or for the new rows, of a small transaction.
const SMALL_BYTES: usize = 64 << 20;

/// What a large transaction gets from its node.
#[derive(Clone, Copy, Debug)]
pub struct LargeLimits {
    /// The most memory on any node.
    pub bytes: usize,
    /// A random id for its pieces.
    pub transaction: u64,
}

impl Transaction {
    /// Makes it large, before or between statements.
    pub fn make_large(&mut self, limits: LargeLimits) {
        self.budget.set_limit(limits.bytes);
        self.workspace.draft.set_action_limit(Some(limits.bytes));
        self.workspace.write_set.large = Some(limits);
    }
}

impl Executor<'_> {
    /// Refuses more memory than a small transaction needs, if it can become large.
    pub(crate) fn check_small(&self, bytes: usize) -> Result<(), SqlError> {
        let is_exceeded = bytes > SMALL_BYTES && self.steps.large.is_none();
        if is_exceeded { Err(too_large()) } else { Ok(()) }
    }

    /// Refuses a draft beyond the limits of SQL. The draft itself enforces those of all writes.
    pub(super) fn check_draft_size(&self) -> Result<(), SqlError> {
        let (cost, limits) = self.draft.cost();
        let checked = match self.steps.large {
            Some(LargeLimits { bytes, .. }) if cost.memory() > bytes as u64 => {
                return Err(transaction_too_large(bytes).into());
            }
            // Its pieces are stored as well.
            Some(_) => {
                limits.check(cost + WriteCost { pages: self.steps.staged_bytes() as u64, ..WriteCost::default() })
            }
            // Only a low `transaction_mb` gets here.
            None if cost.old_rows > limits.memory.max(MAX_TRANSACTION_BYTES as u64) => {
                Err(Reason::ExceedsMemory { mib: limits.memory >> 20 })
            }
            None => Ok(()),
        };
        checked.map_err(|reason| Failure::from(Refusal::from(reason)))?;
        self.check_small(self.draft.bytes())
    }

    /// Builds all new indexes of a table and checks its rows. The draft does it in steps, between which limits apply.
    pub(crate) fn validate_rows(&mut self, name: &str) -> Result<(), SqlError> {
        let step = |steps| Write::Step(ScriptStep::ValidateRows { table: name.into(), steps });
        let is_unfinished = |table: &Table| {
            table.unchecked().next().is_some() || table.indexes.iter().any(|index| index.state == IndexState::Building)
        };
        if !is_unfinished(&*self.altered(name)?) {
            return Ok(());
        }
        while is_unfinished(&*self.altered(name)?) {
            self.apply(name, &[step(1)])?.pop().transpose().map_err(|refusal| self.refused(&refusal))?;
        }
        self.step(name, step(u32::MAX))
    }
}
