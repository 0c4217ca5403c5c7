//! Writes the SQL script that reverts a migration, and keeps what was written since.
//!
//! It compares three states: before the migration, after it, and now. The script reads them as tables of the past, so the
//! plan needs only schemas, and the script is an ordinary transaction that a user can edit.
//!
//! `migration` pairs the tables and columns before the migration with those after it, by their `names` and `definition`s.
//! `preconditions` refuses what later changes of schemas prevent. `reshape` finds the tables that `ALTER TABLE` can take
//! back; the others are copied. `row_match` says in SQL which rows are the same, by their `traces` through the history.
//! `rows` checks and writes them, with a `merge` for a table that has all three states. `script` puts all statements in
//! order. `functions` has what they need beyond ordinary SQL, and `outcome` reads their results.

mod definition;
mod functions;
mod merge;
mod migration;
mod names;
mod outcome;
mod preconditions;
mod reshape;
mod row_match;
mod rows;
mod script;
mod traces;

#[cfg(test)]
mod identity_tests;
#[cfg(test)]
mod law;
#[cfg(test)]
mod tests;

pub use migration::Migration;
pub use outcome::{RevertedRows, UndoCounts, explain_undo_failure};
pub use script::{UndoOptions, UndoScript};

pub(crate) use functions::{DeferredWrites, register};
pub(crate) use outcome::fit_answer;
pub(crate) use traces::Traces;
