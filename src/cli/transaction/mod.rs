//! Open transactions, those of `ddb txn -- COMMAND` and of `BEGIN;` in the shell.
//!
//! The `owner` begins and ends a transaction, and each `participant` sends statements to it. A statement without an
//! answer may or may not have run, so its transaction is never committed; `in_flight` tracks such statements across
//! processes. `allowed_commands` refuses what would run outside of the transaction.

mod allowed_commands;
mod in_flight;
mod owner;
mod participant;

pub(crate) use allowed_commands::check_allowed;
pub(crate) use in_flight::InFlightDirectory;
pub(crate) use owner::OwnedTransaction;
pub(crate) use participant::{ID_VARIABLE, Transaction, lost};
