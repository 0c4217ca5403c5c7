//! The command line: commands, the shell, completion and contexts.

mod choose_cluster;
mod choose_database;
mod cli_commands;
mod cli_usage;
mod completion;
mod contexts;
mod escaping;
mod lasting_commands;
mod learned_addresses;
mod shell;
mod shell_transactions;
