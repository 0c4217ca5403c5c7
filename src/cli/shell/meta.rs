//! The shell's own commands, such as `\q`, `\timing` and `\set`, and their list.

use super::session::{After, Session};
use crate::args::grammar;
use crate::error::{exit, usage};
use crate::output;
use crate::print::{View, text};
use crate::session_options::Options;
use ddb_model::nearest;

/// The commands and their descriptions.
pub(super) const WORDS: [(&str, &str); 6] = [
    ("\\q", "leave; so do exit, quit and Ctrl-D"),
    ("\\d", "list the tables; \\d TABLE shows one"),
    ("\\x", "on|off: show results one column a line"),
    ("\\timing", "on|off: tell how long each statement takes"),
    ("\\set", "show the options that hold for all statements; NAME VALUE sets one: \\set output json"),
    ("\\?", "this list; so does help"),
];

impl Session {
    /// Runs a command that begins with a backslash.
    pub(super) fn meta(&mut self, words: &[String]) -> After {
        let words: Vec<&str> = words.iter().map(|word| word.trim_end_matches(';')).collect();
        match words.as_slice() {
            ["q"] => After::Ends,
            ["?"] => self.say(&help()),
            ["d" | "dt"] => self.words(vec!["table".into(), "list".into()]),
            ["d", table] => self.words(vec!["table".into(), "show".into(), (*table).into()]),
            ["x"] => self.lines(self.options.get("output") != Some("line")),
            ["x", "on"] => self.lines(true),
            ["x", "off"] => self.lines(false),
            ["timing"] => self.time(!self.timing),
            ["timing", "on"] => self.time(true),
            ["timing", "off"] => self.time(false),
            ["set"] => self.settings(),
            ["set", name, value @ ..] if !value.is_empty() => match self.options.set(name, &value.join(" ")) {
                Ok(()) => After::Goes(exit::DONE),
                Err(error) => self.refuse(error),
            },
            [] => self.refuse(usage("a command is missing after \\", "\\? lists them")),
            [word, ..] => {
                // A single letter is similar to every other.
                let names = WORDS.iter().map(|(name, _)| &name[1..]).filter(|name| name.len() > 1);
                let near = nearest(word, names);
                let hint = near.map_or("\\? lists what there is".into(), |near| {
                    format!("did you mean \\{near}? \\? lists what there is")
                });
                self.refuse(usage(format!("unknown command \"\\{}\"", words.join(" ")), hint))
            }
        }
    }

    fn say(&self, text: &str) -> After {
        match output::result(text) {
            Ok(()) => After::Goes(exit::DONE),
            Err(_) => After::Ends,
        }
    }

    fn time(&mut self, on: bool) -> After {
        self.timing = on;
        self.context().note(if on { "timing is on" } else { "timing is off" });
        After::Goes(exit::DONE)
    }

    fn lines(&mut self, on: bool) -> After {
        match self.options.set("output", if on { "line" } else { "table" }) {
            Ok(()) => {
                self.context().note(if on { "output is line" } else { "output is table" });
                After::Goes(exit::DONE)
            }
            Err(error) => self.refuse(error),
        }
    }

    fn settings(&self) -> After {
        let rows =
            Options::NAMES.iter().map(|name| vec![text(*name), text(self.options.get(name).unwrap_or_default())]);
        let view = View::list(&["name", "value"], rows.collect());
        match self.context().show(&view) {
            Ok(()) => After::Goes(exit::DONE),
            Err(error) => self.refuse(error),
        }
    }
}

/// The list of all commands, including the shell's own.
fn help() -> String {
    let root = grammar();
    let about = |command: &clap::Command| command.get_about().map(ToString::to_string).unwrap_or_default();
    let mut lines = vec!["Commands, as after ddb (NAME --help tells all):".to_string()];
    let shown = root.get_subcommands().filter(|command| !command.is_hide_set());
    let usable = shown.filter(|command| !matches!(command.get_name(), "serve" | "demo" | "shell" | "lock"));
    lines.extend(usable.map(|command| format!("  {:<12} {}", command.get_name(), about(command))));
    lines.push("A query (SELECT …) ends with a semicolon and may have many lines.".into());
    lines.push("Of the shell:".into());
    lines.extend(WORDS.iter().map(|(word, about)| format!("  {word:<12} {about}")));
    lines.join("\n") + "\n"
}
