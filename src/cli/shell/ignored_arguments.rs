//! Tells whether the comment after a command's `--` could also be read as more arguments, as it is outside the shell.

use crate::arguments::{ClientCommand, Command, parse};
use ddb_model::Filter;

/// The warning about such a comment.
pub(super) const IGNORED_ARGUMENTS: &str = "the words after -- are a comment, although they look like arguments; remove the dashes, or begin the comment with #";

/// Whether each word of a comment would be a valid argument of its command.
pub(super) fn are_arguments(command: &[String], comment: &[String]) -> bool {
    let command = command.iter().map(String::as_str).skip_while(|word| *word == "ddb");
    let words = ["ddb"].into_iter().chain(command).chain(["--"]).chain(comment.iter().map(String::as_str));
    let Some(cli) = parse(words.map(String::from)).ok().filter(|_| !comment.is_empty()) else { return false };
    let is_integer = |word: &String| word.parse::<i64>().is_ok();
    match cli.command {
        Command::Client(ClientCommand::Insert(_) | ClientCommand::Update(_)) => {
            comment.iter().all(|word| word.find('=').is_some_and(|at| at > 0))
        }
        Command::Client(ClientCommand::Search(_) | ClientCommand::Export(_) | ClientCommand::Watch(_)) => {
            comment.iter().all(|word| Filter::parse(word).is_ok())
        }
        // Any word can be an id, but not beside integers.
        Command::Client(ClientCommand::Delete(args)) => {
            !args.row_ids.first().is_some_and(is_integer) || comment.iter().all(is_integer)
        }
        _ => true,
    }
}
