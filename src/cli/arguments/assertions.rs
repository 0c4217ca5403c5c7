//! `--fail-empty` and `--fail-found`: exit codes that depend on whether there are rows.

use crate::error::{CliError, exit};
use crate::print::plural;

/// What a script expects of the rows.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct Assertions {
    /// Exit with 4 if there is no row
    #[arg(long)]
    fail_empty: bool,
    /// Exit with 5 if there are rows, after printing them
    #[arg(long, conflicts_with = "fail_empty")]
    fail_found: bool,
}

impl Assertions {
    /// The result of a command that has shown this many rows.
    pub(crate) fn check(self, rows: Result<u64, CliError>) -> Result<(), CliError> {
        let failed = |exit, message| Err(CliError::Result { exit, message });
        match rows {
            Ok(0) if self.fail_empty => failed(exit::NOT_FOUND, "no row found".into()),
            Ok(rows @ 1..) if self.fail_found => failed(exit::CONFLICT, format!("{} found", plural(rows, "row"))),
            // As after `| head`: an assertion must not pass because nobody read its rows.
            Err(CliError::ReaderGone) if self.fail_found => Err(CliError::Said(exit::CONFLICT)),
            rows => rows.map(drop),
        }
    }
}
