//! A load generator: the workload (`plan`, `keys`), the store (`target`), and the result (`run`, `ledger`, `outcome`).
//!
//! Every key has one writer, and its rows contain an increasing number. After a run the store is checked: a row that is
//! missing, or older than its last acknowledged write, is lost. The target is a trait, so the same loop can drive other
//! stores for comparison.
//!
//! It has its own HTTP client, with a connection per worker, because a generator on the same cores should use little
//! CPU.
//!
//! Not supported: transactions as a workload, and several machines that generate load.

mod check;
mod connection;
mod keys;
mod ledger;
mod nodes;
mod outcome;
mod plan;
mod row;
mod run;
mod target;

#[cfg(test)]
mod tests;

pub use connection::Access;
pub use nodes::{Nodes, Process};
pub use outcome::{Checked, Latency, Outcome};
pub use plan::{Plan, Spread, Stop, Via, Workload};
pub use row::Row;
pub use run::{Progress, fill, run};
pub use target::{Session, Target};
