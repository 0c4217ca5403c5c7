//! Writes the SQL script that reverts a migration, and keeps what was written since.
//!
//! It compares three states: before the migration, after it, and now. The script reads them as tables of the past, so the
//! plan needs only schemas, and the script is an ordinary transaction that a user can edit.
//!
//! It begins with a `crate::migration`. `reshape` finds the tables that `ALTER TABLE` can take back; the others are copied.
//! `row_match` says in SQL which rows are the same. `rows` checks and writes them, with a `merge` for a table that has all
//! three states. `script` puts all statements in order.

mod merge;
mod reshape;
mod row_match;
mod rows;
mod script;

#[cfg(test)]
mod identity_tests;
#[cfg(test)]
mod law;
#[cfg(test)]
mod tests;

pub use script::{UndoOptions, UndoScript};
