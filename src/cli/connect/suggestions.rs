//! Makes a command that a hint or a warning suggests name the cluster and the database that it is about.
//!
//! Hints are written all over the program and the nodes, by code that knows of neither. So the options are added here,
//! just before a hint is printed. An error's message may quote the user's data, and is never changed.

use std::cell::RefCell;

use parking_lot::Mutex;

/// What precedes the arguments of any command.
const PROGRAM: &str = "ddb ";

/// What precedes a command that is suggested for a cluster, and those that follow it.
const LEAD: &str = "run: ";
const CONTINUATIONS: [&str; 2] = [" && ", ", then "];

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

/// Adds options to the commands in a hint, which would otherwise act on the default cluster and database.
pub(crate) fn with_options(hint: &str) -> String {
    let database = DATABASE.with_borrow(Clone::clone).filter(|_| !hint.contains("--all-databases"));
    insert_options(hint, &OPTIONS.lock(), &database.map_or(String::new(), |name| format!("--database {name} ")))
}

/// Inserts the options for the cluster and for the database into each command that needs them. Text in quotes is the
/// user's data, and stays as it is.
fn insert_options(hint: &str, cluster: &str, database: &str) -> String {
    let (mut result, mut copied) = (String::new(), 0);
    let (mut quote, mut previous) = (None, ' ');
    for (at, character) in hint.char_indices() {
        match (quote, character) {
            (Some(open), _) if open == character => quote = None,
            // An apostrophe follows a letter.
            (None, '\'' | '"') if !previous.is_alphanumeric() && previous != '\\' => quote = Some(character),
            (None, _)
                if matches!(previous, ' ' | '(')
                    && let Some(arguments) = hint[at..].strip_prefix(PROGRAM) =>
            {
                result += &hint[copied..at + PROGRAM.len()];
                if is_cluster_command(&hint[..at], arguments) {
                    result += cluster;
                }
                if is_database_command(arguments) {
                    result += database;
                }
                copied = at + PROGRAM.len();
            }
            _ => {}
        }
        previous = character;
    }
    result + &hint[copied..]
}

/// Whether it acts on a database, or the user is told to run it, and it names no node itself.
fn is_cluster_command(before: &str, arguments: &str) -> bool {
    let continues = before.contains(LEAD) && CONTINUATIONS.iter().any(|word| before.ends_with(word));
    let acts_on_database = arguments.starts_with("database undrop ") || is_database_command(arguments);
    let is_suggested = before.ends_with(LEAD) || continues || acts_on_database;
    is_suggested && !arguments.starts_with("-e ")
}

/// Whether it is one of the `DATABASE_COMMANDS`. Punctuation after its name shows that it is only mentioned.
fn is_database_command(arguments: &str) -> bool {
    let mut rests = DATABASE_COMMANDS.iter().filter_map(|name| arguments.strip_prefix(name));
    rests.any(|rest| rest.is_empty() || rest.starts_with(' '))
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
            assert_eq!(insert_options(&wanted.replace("-D ", ""), "", "-D "), wanted);
        }
    }

    #[test]
    fn only_commands_to_run_name_the_cluster() {
        for wanted in [
            "first run: ddb -C table move a && ddb -C table move b, then ddb -C status; ddb help says more",
            "did you mean \"run: ddb status\"?",
            "to bring it back: ddb -C undo 2, or ddb -C database undrop h",
            "on its machine run: ddb -e node-2 config pull",
        ] {
            assert_eq!(insert_options(&wanted.replace("-C ", ""), "-C ", ""), wanted);
        }
    }

    #[test]
    fn a_command_gets_the_cluster_before_the_database() {
        let hint = insert_options("first run: ddb undo 2, then ddb status", "-C ", "-D ");
        assert_eq!(hint, "first run: ddb -C -D undo 2, then ddb -C status");
    }
}
