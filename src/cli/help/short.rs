//! The help of `-h`, in which one line stands for the global options.

use clap::Command;

/// The grammar for `-h`. Only `ddb -h` itself lists the global options.
pub(crate) fn with_short_help(mut root: Command) -> Command {
    // Building copies the global options into each command.
    root.build();
    root.mut_subcommands(hide_global_options)
}

fn hide_global_options(command: Command) -> Command {
    let examples = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    command
        .mut_args(|arg| if arg.is_global_set() { arg.hide(true) } else { arg })
        .after_help(format!("Global options, such as -e, -o and -q, are listed by --help.\n\n{examples}"))
        .mut_subcommands(hide_global_options)
}
