//! The archiver. `run` is its loop, and `archiver` one interval of it.

mod archiver;
mod full_copy;
mod history;
mod log_cursor;
mod maintenance;
mod policy;
mod retention;
mod run;
mod survey;

pub use archiver::{Event, Settings};
