//! Tests with real nodes and the real program: a folder for each part of the manual, in one test program.

#[path = "../harness/archiver.rs"]
mod archiver;
#[path = "../harness/feed.rs"]
mod feed;
#[path = "../harness/mod.rs"]
mod harness;
#[path = "../harness/raw.rs"]
mod raw;
#[path = "../harness/proxy.rs"]
mod running_proxy;
#[path = "../harness/terminal.rs"]
mod terminal;
#[path = "../workload/mod.rs"]
mod workload;

mod api;
mod applications;
mod archive;
mod changes;
mod crash;
mod databases;
mod drivers;
mod files;
mod operating;
mod overload;
mod project;
mod proxy;
mod rows;
mod scripts;
mod security;
mod shards;
mod shell;
mod sql;
mod start;
mod tables;
mod upgrading;
