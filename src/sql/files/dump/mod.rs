//! Dumps: tables, rows, constraints, views and triggers as SQL, which both ddb and SQLite load.
//!
//! `write` makes one from a view. To import one, the client first runs it in a temporary SQLite database (`stage`, with
//! `split`). Then `load` puts that, or any SQLite file, into a temporary store, where the rules of the cluster check
//! every row and key. A backup of that store is what the cluster restores, at one revision.
//!
//! `unsupported` finds the statements that `--skip-unsupported` leaves out of migrations.

mod column_types;
mod documents;
mod load;
mod references;
mod shell_text;
mod split;
mod stage;
mod unsupported;
mod untyped_json;
mod write;

#[cfg(test)]
mod application_tests;
#[cfg(test)]
mod tests;

pub use stage::{Skip, StagedDump};
pub use write::Dump;
