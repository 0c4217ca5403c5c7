//! `ddb import`: imports the rows of a file into a table, piece by piece.
//!
//! `args` has the arguments, `source` opens and decompresses the file, `create` creates a table for it, `send` sends the
//! pieces, `replace` makes them replace a table's rows, and `run` puts these together. `add_columns` extends a table for
//! a file, and `follow` reads a pipe that stays open.

mod add_columns;
mod args;
mod create;
mod dump;
mod follow;
mod formats;
mod id_column;
mod replace;
mod run;
mod send;
mod source;

pub(crate) use args::Args;
pub(crate) use run::run;
pub(crate) use source::decompressed;
