//! `ddb shell`: the commands without `ddb`, line by line, at a prompt or from a script.
//!
//! `statement` splits the input into statements. `session` runs a statement and keeps the options, connections and
//! timing. `meta` has the shell's own commands, `prompt` shows the leader, `editor` is the interactive input with
//! history and completion, and `script` runs a file, a pipe or `-c`. `catalog` lists tables and their SQL, and
//! `external_editor` is `\e`. `transaction` has `BEGIN;` at the prompt, and `typeahead` tells it from a pasted one.
//!
//! A failed statement never ends an interactive session. A script ends at its first failure, unless it is told to
//! continue.

mod catalog;
mod editor;
mod external_editor;
mod ignored_arguments;
mod meta;
mod prompt;
mod script;
mod session;
mod statement;
mod transaction;
mod typeahead;

pub(crate) use editor::interact;
pub(crate) use script::{Source, play};
pub(crate) use session::Session;
