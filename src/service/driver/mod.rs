//! A driver's connection, which behaves like one to SQLite although each of its requests may reach another node.
//!
//! Between requests the client keeps its state, as a `baton`. `connection` resumes and suspends it, `execute` runs one
//! statement by the state of its transaction, and `autocommit` one outside of any. `attempts` lets a proxy repeat a request.
//! The wire format is not known here.

mod attempt_state;
mod attempts;
mod autocommit;
mod batch;
mod baton;
mod connection;
mod describe;
mod execute;
mod open_streams;
mod repeated_steps;

pub use attempt_state::{Attempt, MAX_EXAMINED_BYTES};
pub use batch::BatchResult;
pub use connection::Connection;
pub use execute::{DriverQuery, StatementOutput};

pub(crate) use connection::CallStream;
pub(crate) use open_streams::OpenStreams;
