//! `ddb import`: imports the rows of a file into a table, piece by piece.
//!
//! `args` has the arguments, `source` opens and decompresses the file, `create` creates a table for it, `send` sends the
//! pieces, `replace` makes them replace a table's rows, and `run` puts these together.

mod args;
mod create;
mod dump;
mod replace;
mod run;
mod send;
mod source;

pub(crate) use args::Args;
pub(crate) use run::run;
