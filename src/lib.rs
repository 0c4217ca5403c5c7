//! ddb: a distributed table database for the command line.
//!
//! ARCHITECTURE.md describes the modules, and `tests/tidy.rs` checks their dependencies.

pub mod backup;
pub mod bench;
pub mod cli;
pub mod client;
pub mod config;
pub mod disk;
#[cfg(test)]
mod fuzz;
pub mod ingest;
pub mod model;
pub mod mutants;
pub mod protocol;
pub mod replication;
pub mod secrets;
pub mod server;
pub mod service;
mod shards;
pub mod sql;
pub mod store;
pub mod tls;
pub mod watch;
pub mod world;
