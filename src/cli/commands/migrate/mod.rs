//! `ddb migrate`: applies the SQL files of a directory, each once.
//!
//! `files` finds and reads them, `apply` applies one together with its row in `ddb_migrations`, and `run` decides which.

mod apply;
mod files;
mod run;

pub(crate) use run::{Args, run};
