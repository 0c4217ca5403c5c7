//! Triggers. They run here, on the draft, so the log has only the resulting rows.
//!
//! `parse` reads a `CREATE TRIGGER`, and `declare` stores it and makes it follow renames. A `program` is its
//! statements with parameters for `NEW` and `OLD`. `rows` changes one row at a time, with the actions of foreign keys, and
//! has `fire` run the programs. `commands` does that for writes other than SQL.

mod commands;
mod declare;
mod fire;
mod indexing;
mod parse;
mod privileges;
mod program;
mod row_names;
mod rows;
mod shared_connection;

#[cfg(test)]
mod tests;

pub use commands::{CommandOutput, run_with_triggers};
pub use indexing::index_selectively;
pub use privileges::has_raise;

pub(crate) use declare::{alter_statements, alterations, binds_views, outline};
pub(crate) use fire::Firing;
pub(crate) use parse::parse_create;
pub(crate) use program::register_raise;
