//! The help of `-h`, in which everyday options come first, and one line stands for the global options.

use clap::{Arg, Command};

/// The everyday options of the commands that have many, in the order in which `-h` lists them.
const EVERYDAY_OPTIONS: [(&str, &[&str]); 10] = [
    ("search", &["columns", "order", "limit", "count", "match", "at"]),
    ("update", &["where", "all", "if", "upsert", "dry-run", "yes"]),
    ("delete", &["where", "all", "if", "if-exists", "dry-run", "yes"]),
    ("sql", &["write", "file", "param", "explain", "dry-run", "yes"]),
    ("import", &["create", "append", "on-conflict", "replace-table", "all", "dry-run", "yes"]),
    ("restore", &["archive", "at", "table", "as", "replace", "drop-others", "dry-run", "yes"]),
    ("demo", &["load", "env", "detach", "stop"]),
    ("migrate", &["dry-run", "check", "baseline"]),
    ("watch", &["since", "initial", "no-follow", "all", "exec", "cursor"]),
    ("bench", &["connections", "duration", "rate"]),
];

/// The grammar for `-h`. Only `ddb -h` itself lists the global options.
pub(crate) fn with_short_help(root: Command) -> Command {
    let mut root = root.mut_subcommands(group_options);
    // Building copies the global options into each command.
    root.build();
    root.mut_subcommands(hide_global_options)
}

/// Leaves the everyday options under clap's first heading, and gives the others a later one.
fn group_options(command: Command) -> Command {
    let Some((_, everyday)) = EVERYDAY_OPTIONS.into_iter().find(|(name, _)| *name == command.get_name()) else {
        return command;
    };
    command.mut_args(|arg: Arg| {
        let position = everyday.iter().position(|name| arg.get_long() == Some(*name));
        match position {
            Some(position) => arg.help_heading(None::<&'static str>).display_order(position),
            None if arg.is_positional() || arg.get_help_heading().is_some() => arg,
            None => arg.help_heading("More options"),
        }
    })
}

fn hide_global_options(command: Command) -> Command {
    let examples = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    command
        .mut_args(|arg| if arg.is_global_set() { arg.hide(true) } else { arg })
        .after_help(format!("Global options, such as -e, -o and -q, are listed by --help.\n\n{examples}"))
        .mut_subcommands(hide_global_options)
}
