//! `ddb lock`: runs a command while it holds a lock, which is a row that expires unless it is renewed.
//!
//! `lease` takes, renews and releases the row, and `run` stops the command before the row can expire.

mod backoff;
mod lease;
mod run;

pub(crate) use run::{Args, run};
