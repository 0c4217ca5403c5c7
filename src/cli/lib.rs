//! The command line: arguments (`args`, and each command's own), commands (`commands`), output (`print`), and errors
//! with their exit codes (`error`).
//!
//! A command makes a few calls on `client`, puts the answer into a `View` and shows it. Results go to stdout,
//! everything else to stderr. Only this module prints, and only it uses clap and comfy-table.
//!
//! `complete` answers the shells' completion scripts before anything else runs. `help` has the help topics and
//! generates the man pages.
//!
//! `usage` explains invalid command lines, `filter_hints` invalid filters.
//!
//! `shell` runs the same commands line by line; `pager` shows results longer than the screen.
//!
//! `transaction` has the open transactions of scripts and the shell; `supervisor` runs a user's command under a lock.

mod args;
mod assertions;
mod child_process;
mod choose_cluster;
mod commands;
mod complete;
mod confirm;
mod context;
mod ctrl_c;
mod error;
mod filter_hints;
mod global;
mod help;
mod learned_endpoints;
mod local_socket;
mod local_time;
mod log;
mod logins;
mod offline_backup;
mod output;
mod pager;
mod password;
mod pasted;
mod print;
mod progress;
mod row_output;
mod rows;
mod run;
mod runtime;
mod saved_contexts;
mod session_options;
mod shell;
mod signals;
mod sql_settings;
mod supervisor;
mod text_file;
mod transaction;
mod usage;
mod values;

pub use run::run;
