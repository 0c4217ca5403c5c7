//! Upgrades with the real programs: clusters of an earlier release are upgraded to this program node by node, and
//! downgraded again; and clusters of this one to a program with another edition.
//!
//! `make upgrade`, `upgrade-old` and `upgrade-next` build the other programs and run this.
//! `DDB_BEFORE=path` and `DDB_AFTER=path` name existing ones.

#![allow(clippy::print_stdout, reason = "the run reports its progress")]

mod bulk_writes;
mod changeover;
mod commands;
mod databases;
mod exposed;
mod finish;
mod lost_writes;
mod mixture;
mod next;
mod refusals;
mod shards;
mod snapshots;
mod write_cost;
