//! `ddb shell`: runs commands line by line, at a prompt or from a script.

use std::io::{IsTerminal as _, stdin};

use crate::arguments::{Global, SqliteTypes};
use crate::error::CliError;
use crate::process::signals::{self, Interrupts};
use crate::shell::{Session, Source, interact, play};

const AFTER: &str = "\
Statements are commands without ddb, each on its own line or ended by a
semicolon. # begins a comment, and quoting works as in a shell. A query (SELECT
...) continues until its semicolon. Options given here apply to every statement
that does not set its own. At the prompt TAB completes, Ctrl-C cancels the
running statement, and help lists the commands of the shell itself: \\timing,
\\set, \\d, \\e, \\i, \\q, .tables, .schema.

At the prompt, BEGIN; opens a transaction until COMMIT; or ROLLBACK;. Leaving
the shell rolls it back. A transaction in a script, or one that is pasted whole,
is sent as one request, unless it contains commands.

If stdin is not a terminal, it is read as a script. A script stops at its first
failure, with the exit code of the statement, and reports the line. It cannot
ask for confirmation, so SQL that drops a table or changes all of its rows needs
--yes here. Commands such as table drop have this option themselves.

Examples:
  ddb shell
  ddb shell -c 'table list' -c 'search students grade=A' -o json
  ddb shell -f setup.ddb
  ddb shell --yes < migration.sql
  ddb shell --keep-going -f statements.ddb";

/// Run commands line by line, at a prompt or from a script.
#[derive(Debug, clap::Args)]
#[command(after_help = AFTER)]
pub(crate) struct Args {
    /// Run only these statements; may be repeated
    #[arg(short, value_name = "STATEMENTS")]
    commands: Vec<String>,
    /// Run the statements in a file, or from stdin for -
    #[arg(short, long, value_name = "FILE", conflicts_with = "commands")]
    file: Option<String>,
    /// Continue after a failure; the exit code is that of the first one
    #[arg(short, long)]
    keep_going: bool,
    /// Do not ask before SQL drops a table, or changes all of its rows
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    types: SqliteTypes,
}

pub(crate) fn run(args: &Args, global: &Global) -> Result<(), CliError> {
    let sources: Vec<Source> = match &args.file {
        Some(file) => vec![Source::File(file.clone())],
        None if !args.commands.is_empty() => args.commands.iter().cloned().map(Source::Text).collect(),
        None if !stdin().is_terminal() => vec![Source::File("-".into())],
        None => {
            let result = interact(&mut Session::new(
                global,
                args.yes,
                args.types.sqlite_types,
                Some(Interrupts::listen()),
                true,
            )?);
            crate::process::ctrl_c::mark_handled();
            return result;
        }
    };
    signals::end_on_signal();
    let lasting = args.commands.is_empty();
    play(&mut Session::new(global, args.yes, args.types.sqlite_types, None, lasting)?, &sources, args.keep_going)
}
