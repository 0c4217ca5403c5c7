//! SQL, large transactions and triggers.

mod as_written;
mod driver_parameters;
mod isolation;
mod large_transaction_faults;
pub(crate) mod large_transactions;
mod settings;
mod sql;
mod sql_writes;
mod trigger_rights;
mod triggers;
mod vectors;

pub(crate) use triggers::AUDIT;
pub(crate) use vectors::DOCS;
