//! A driver's connection, which behaves like one to SQLite although each of its requests may reach another node.
//!
//! Between requests the client keeps its state, as a `baton`. `connection` resumes and suspends it, `execute` runs one
//! statement by the state of its transaction, and `autocommit` one outside of any. The wire format is not known here.

mod autocommit;
mod baton;
pub(crate) mod connection;
mod describe;
pub(crate) mod execute;
