//! Makes a command that a message tells the user to run name the cluster and the database that the message is about.
//!
//! Hints are written all over the program and the nodes, by code that knows of neither. So the options are added here,
//! just before a message is printed.

use std::cell::RefCell;

use parking_lot::Mutex;

/// What precedes the arguments of any command, and those of one that is suggested for a cluster.
const PROGRAM: &str = "ddb ";
const LEAD: &str = "run: ddb ";

/// The commands that act on the selected database.
const DATABASE_COMMANDS: [&str; 19] = [
    "table",
    "insert",
    "get",
    "search",
    "update",
    "delete",
    "sql",
    "shell",
    "txn",
    "watch",
    "history",
    "undo",
    "import",
    "export",
    "dump",
    "migrate",
    "backup",
    "restore",
    "archive extract",
];

/// The options that chose the cluster last used, each followed by a space. Nodes' warnings arrive without a context.
static OPTIONS: Mutex<String> = Mutex::new(String::new());

thread_local! {
    /// The database of the command that this thread runs. A shell's prompt has another thread, and may have another one.
    static DATABASE: RefCell<Option<String>> = const { RefCell::new(None) };
}

pub(super) fn set_cluster_options(options: &[String]) {
    let text = options.iter().flat_map(|option| [option.as_str(), " "]).collect();
    *OPTIONS.lock() = text;
}

pub(crate) fn set_database(name: Option<String>) {
    DATABASE.set(name);
}

pub(crate) fn hints_name_a_database() -> bool {
    DATABASE.with_borrow(Option::is_some)
}

/// Adds those options to the commands in a message, which would otherwise change the default cluster.
pub(crate) fn with_cluster_options(message: &str) -> String {
    let Some((reason, commands)) = message.split_once(LEAD) else { return message.into() };
    let options = OPTIONS.lock().clone();
    let mut commands = commands.to_string();
    for next in [" && ddb ", ", then ddb "] {
        commands = commands.replace(next, &format!("{next}{options}"));
    }
    format!("{reason}{LEAD}{options}{commands}")
}

/// Adds `--database` to the commands in a hint, which would otherwise act on `default`.
pub(crate) fn with_database_option(hint: &str) -> String {
    match DATABASE.with_borrow(Clone::clone).filter(|_| !hint.contains("--all-databases")) {
        Some(name) => insert_option(hint, &format!("--database {name} ")),
        None => hint.into(),
    }
}

/// Inserts an option into each of the `DATABASE_COMMANDS`. Text in quotes is the user's data, and stays as it is.
fn insert_option(hint: &str, option: &str) -> String {
    let (mut result, mut copied) = (String::new(), 0);
    let (mut quote, mut previous) = (None, ' ');
    for (at, character) in hint.char_indices() {
        match (quote, character) {
            (Some(open), _) if open == character => quote = None,
            // An apostrophe follows a letter.
            (None, '\'' | '"') if !previous.is_alphanumeric() && previous != '\\' => quote = Some(character),
            (None, _) if matches!(previous, ' ' | '(') && is_database_command(&hint[at..]) => {
                result += &hint[copied..at + PROGRAM.len()];
                result += option;
                copied = at + PROGRAM.len();
            }
            _ => {}
        }
        previous = character;
    }
    result + &hint[copied..]
}

/// Whether a text begins with such a command. Punctuation after its name shows that it is only mentioned.
fn is_database_command(text: &str) -> bool {
    let Some(words) = text.strip_prefix(PROGRAM) else { return false };
    let mut arguments = DATABASE_COMMANDS.iter().filter_map(|name| words.strip_prefix(name));
    arguments.any(|rest| rest.is_empty() || rest.starts_with(' '))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_commands_on_a_database_get_the_option() {
        for wanted in [
            "to bring it back: ddb -D undo 4",
            "the table's rows: ddb -D export t -o csv | ddb -D import t - (ddb -D table list shows it)",
            "ddb -D archive extract DEST, or ddb archive list; copy it with: ddb -D backup",
            r"ddb -D insert t 1 'job=it'\''s ddb get t 1', then ddb -D get t 1",
            "did you mean \"a ddb get b\"? list them with: ddb -D table list",
            "ddb user grant sara shop/read, ddb database undrop shop, ddb status, ddb tables",
            "run it outside of ddb txn, or see node-1.ddb backup",
        ] {
            assert_eq!(insert_option(&wanted.replace("-D ", ""), "-D "), wanted);
        }
    }
}
