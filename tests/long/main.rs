//! Long tests and measurements on real nodes. All are ignored; targets of the Makefile select them by module.

#[path = "../harness/archiver.rs"]
mod archiver;
#[path = "../history/mod.rs"]
mod check;
#[path = "../harness/feed.rs"]
mod feed;
#[path = "../harness/mod.rs"]
mod harness;
#[path = "../harness/raw.rs"]
mod raw;
#[path = "../harness/proxy.rs"]
mod running_proxy;
#[path = "../workload/mod.rs"]
mod workload;

mod chaos;
mod comparison;
mod failover;
mod flights;
mod full_disk;
mod sql_limits;
mod upgrade;
