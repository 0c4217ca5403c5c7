//! `ddb archive`: runs an archiver, and reads its archive.

mod args;
mod read;
mod run;

pub(crate) use args::{Command, run};
pub(crate) use read::extract;
pub(crate) use run::run_archiver;
