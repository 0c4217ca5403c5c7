//! `ddb archive`: runs an archiver, and reads its archive.

mod args;
mod extract;
mod read;
mod run;

pub(crate) use args::{Command, run};
pub(crate) use extract::Extraction;
pub(crate) use run::run_archiver;
