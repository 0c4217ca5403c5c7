//! Tests with real nodes and the real program: one file per subject, all in one test program.

#[path = "../harness/feed.rs"]
mod feed;
#[path = "../harness/mod.rs"]
mod harness;
#[path = "../harness/raw.rs"]
mod raw;
#[path = "../harness/terminal.rs"]
mod terminal;

mod access;
mod airports;
mod audit;
mod backup;
mod bench;
mod care;
mod changes;
mod choose_cluster;
mod cli_commands;
mod completion;
mod damage;
mod dashboard;
mod demo;
mod divergence;
mod doctor;
mod drain;
mod escaping;
mod expiry;
mod files;
mod formation;
mod formats;
mod guarantees;
mod health;
mod history;
mod http_data;
mod http_rules;
mod identity;
mod import;
mod lasting_commands;
mod leadership;
mod logins;
mod members;
mod mistakes;
mod past;
mod recipes;
mod recover;
mod row_ids;
mod schema;
mod search;
mod shell;
mod sql;
mod sql_writes;
mod start;
mod tls;
mod tokens;
mod transactions;
mod undo;
mod watchers;
