//! Completion: the possible next words of a command line.
//!
//! The scripts in `completions/` call the program with `DDB_COMPLETE` set to the name of the shell. `shell` is the
//! protocol with the scripts, `line` splits the command line, `cursor_context` finds the position in the grammar,
//! `candidates` has the candidates, and `cluster_names` asks the cluster for names. On any error there are no
//! candidates and no message, which would disturb the command line.
//!
//! `ddb shell` uses the same code within its own process.
//!
//! Commands are taken from clap's grammar, so new ones are completed automatically.

mod candidates;
mod cluster_names;
mod cursor_context;
mod databases;
mod line;
mod shell;
pub(crate) mod sql;

#[cfg(test)]
mod tests;

pub(crate) use candidates::{Candidate, starts_with_any_case};
pub(crate) use cursor_context::CursorContext;
pub(crate) use line::{escape, escape_quoted, split};
pub(crate) use shell::{Shell, answer, candidates, script};
