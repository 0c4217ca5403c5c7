//! Runs statements over a draft of the tables, and turns their changes into one write for the log. SQLite only reads
//! here as well.
//!
//! An `open_transaction` has its `executor` run its `work`. The draft follows the rules of the store.
//! `write_set` collects the changes. An `interactive` transaction gets its
//! statements one by one, or as `repeated_steps`, and may begin in `speculation`. Any can become `large`.

mod command;
mod deferred_writes;
mod describe;
mod encoded_steps;
mod executor;
mod interactive;
mod large;
mod open_transaction;
mod repeated_steps;
mod settings;
mod speculation;
mod stable_key;
mod work;
mod write_set;

#[cfg(test)]
mod differential;
#[cfg(test)]
mod isolation_tests;
#[cfg(test)]
mod large_tests;
#[cfg(test)]
mod pipeline_tests;
#[cfg(test)]
mod prepared_commit_tests;
#[cfg(test)]
mod tests;

pub use command::{Command, CommandResult};
pub use describe::describe;
pub use executor::DriverCounts;
pub use interactive::InteractiveTransaction;
pub use large::LargeLimits;
pub use open_transaction::{ExecutionContext, ScriptOutput, Transaction};
pub use settings::Overrides;
pub use work::{Work, WorkResult};

pub(crate) use executor::{Executor, Input, by_id, id_of, open, target};

#[cfg(test)]
pub(crate) use tests::{Tables, school, shown};
