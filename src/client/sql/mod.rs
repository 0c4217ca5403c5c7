//! SQL queries and transactions.

mod large_transaction;
mod open_transaction;
mod sql;

pub use sql::SqlAnswer;
pub(crate) use sql::late;
