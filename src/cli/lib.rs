//! The command line: `arguments` (and each command's own), `commands`, their output (`print`, `terminal`), and errors
//! with their exit codes (`error`).
//!
//! A command makes a few calls on `client`, puts the answer into a `View` and shows it. Results go to stdout,
//! everything else to stderr. Only this module prints, and only it uses clap and comfy-table.
//!
//! `complete` answers the shells' completion scripts before anything else runs. `help` has the help topics and
//! generates the man pages.
//!
//! `connect` chooses the cluster and the login. `shell` runs the same commands line by line.
//!
//! `transaction` has the open transactions of scripts and the shell; `supervisor` runs a user's command under a lock.

mod arguments;
mod commands;
mod complete;
mod connect;
mod context;
mod error;
mod help;
mod offline_backup;
mod print;
mod process;
mod rows;
mod run;
mod shell;
mod supervisor;
mod terminal;
mod transaction;

pub use run::run;
