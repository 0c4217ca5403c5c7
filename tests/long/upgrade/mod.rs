//! Upgrades with the real programs: clusters of the last release are upgraded to this program node by node, and
//! downgraded again; and clusters of this one to a program with another edition.
//!
//! `make upgrade` and `upgrade-next` build the other programs and run this.
//! `DDB_BEFORE=path` and `DDB_AFTER=path` name existing ones.

#![allow(clippy::print_stdout, reason = "the run reports its progress")]

mod bulk_writes;
mod changeover;
mod commands;
mod exposed;
mod finish;
mod mixture;
mod next;
mod refusals;
mod shards;
mod snapshots;
