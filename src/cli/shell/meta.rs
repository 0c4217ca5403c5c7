//! The shell's own commands, such as `\q`, `\timing` and `\set`, and their list.

use super::catalog;
use super::script::{Source, play};
use super::session::{After, Session};
use crate::arguments::{Options, grammar};
use crate::error::{exit, usage};
use crate::print::{View, text};
use crate::terminal::output;
use ddb_model::nearest;

/// How deeply files may include each other.
const MAX_INCLUDE_DEPTH: usize = 16;

const END_TRANSACTION: &str = "end it first with COMMIT; or ROLLBACK;";

/// The commands and their descriptions.
pub(super) const WORDS: [(&str, &str); 15] = [
    ("\\q", "leave; so do exit, quit and Ctrl-D"),
    ("\\d", "list the tables; \\d NAME shows a table or view"),
    ("\\e", "edit the current or last statement, or a FILE, in $VISUAL or $EDITOR, and run it"),
    ("\\i", "FILE: run a script"),
    ("\\x", "on|off: show results one column a line"),
    ("\\timing", "on|off: tell how long each statement takes"),
    ("\\set", "show the options that hold for all statements; NAME VALUE sets one: \\set output json"),
    ("\\?", "this list; so does help"),
    (".tables", "list the names of tables and views"),
    (".schema", "show the SQL that creates all tables, triggers and views; .schema NAME that of one"),
    (".read", "FILE: as \\i"),
    (".mode", "FORMAT: as \\set output FORMAT"),
    (".headers", "on|off: show the header of csv and tsv"),
    (".import", "FILE TABLE: as import TABLE FILE --create --append"),
    (".dump", "as dump; .dump TABLE… writes only these tables"),
];

impl Session {
    /// Runs a command that begins with a backslash or a dot.
    pub(super) fn meta(&mut self, words: &[String]) -> After {
        let words: Vec<&str> = words.iter().map(|word| word.trim_end_matches(';')).collect();
        match words.as_slice() {
            ["q" | ".quit" | ".exit"] => After::Ends,
            ["?" | ".help"] => self.say(&help()),
            ["d" | "dt"] => self.describe(|session| session.words(vec!["table".into(), "list".into()])),
            ["d" | "d+", table] => {
                self.describe(|session| session.words(vec!["table".into(), "show".into(), (*table).into()]))
            }
            [".tables"] => {
                self.describe(|session| session.finish(session.wait(catalog::show_names(&session.context()))))
            }
            [".schema", name @ ..] if name.len() < 2 => self.describe(|session| {
                session.finish(session.wait(catalog::show_schema(name.first().copied(), &session.context())))
            }),
            ["i" | "include" | ".read", ..] if self.owned.is_some() => {
                self.refuse(usage("a file cannot run within a transaction", END_TRANSACTION))
            }
            ["set", "endpoints" | "local" | "context" | "database" | "config" | "token-file", _, ..]
                if self.owned.is_some() =>
            {
                self.refuse(usage(
                    "the cluster, database and login cannot change within a transaction",
                    END_TRANSACTION,
                ))
            }
            ["i" | "include" | ".read", file] => self.include(file),
            ["i" | "include" | ".read", ..] => self.refuse(usage("one file is required", "write: \\i FILE")),
            ["e" | "edit", ..] => {
                self.refuse(usage("\\e works only at the prompt", "type \\e or \\e FILE on a line of its own"))
            }
            ["x"] => self.lines(self.options.get("output") != Some("line")),
            ["x", "on"] => self.lines(true),
            ["x", "off"] => self.lines(false),
            ["timing"] => self.time(!self.timing),
            ["timing", "on"] => self.time(true),
            ["timing", "off"] => self.time(false),
            ["set"] => self.settings(),
            ["set", name, value @ ..] if !value.is_empty() => self.set_option(name, &value.join(" ")),
            [".mode"] => self.say(&format!("output is {}\n", self.options.get("output").unwrap_or_default())),
            [".mode", "box" | "column"] => self.set_option("output", "table"),
            [".mode", "tabs"] => self.set_option("output", "tsv"),
            [".mode", "list"] => {
                self.refuse(usage("there is no mode list", "for plain lines write .mode tabs or .mode csv"))
            }
            [".mode", format] => self.set_option("output", format),
            [".mode", ..] => self.refuse(usage("one format is required", "write: .mode FORMAT")),
            [".headers" | ".header", "on"] => self.set_option("no-header", "off"),
            [".headers" | ".header", "off"] => self.set_option("no-header", "on"),
            [".headers" | ".header", ..] => self.refuse(usage("on or off is required", "write: .headers on")),
            [".import", arguments @ ..] => self.import(arguments),
            [".dump"] => self.words(vec!["dump".into()]),
            [".dump", tables @ ..] => self.words(vec!["dump".into(), format!("--table={}", tables.join(","))]),
            [] => self.refuse(usage("a command is missing after \\", "\\? lists them")),
            [word, ..] => {
                let sign = if word.starts_with('.') { "" } else { "\\" };
                // A single letter is similar to every other.
                let names = WORDS.iter().map(|(name, _)| *name).filter(|name| name.len() > 2);
                let hint = nearest(&format!("{sign}{word}"), names).map_or("\\? lists what there is".into(), |near| {
                    format!("did you mean {near}? \\? lists what there is")
                });
                self.refuse(usage(format!("unknown command \"{sign}{}\"", words.join(" ")), hint))
            }
        }
    }

    fn set_option(&mut self, name: &str, value: &str) -> After {
        let result = self.options.set(name, value);
        self.finish(result)
    }

    fn import(&mut self, arguments: &[&str]) -> After {
        // The format is detected.
        let arguments: Vec<&str> = arguments.iter().copied().filter(|word| *word != "--csv").collect();
        let [file, table] = arguments[..] else {
            return self.refuse(usage(".import takes only FILE TABLE", "for options, see: import --help"));
        };
        self.words(["import", "--create", "--append", "--", table, expand_home(file).as_str()].map(String::from).into())
    }

    fn include(&mut self, file: &str) -> After {
        if self.include_depth == MAX_INCLUDE_DEPTH {
            let message = format!("files are nested more than {MAX_INCLUDE_DEPTH} deep");
            return self.refuse(usage(message, "does one include itself?"));
        }
        self.include_depth += 1;
        let result = play(self, &[Source::File(expand_home(file))], self.keep_going);
        self.include_depth -= 1;
        self.finish(result)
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

/// The name of a file, with the home directory for `~`.
pub(super) fn expand_home(file: &str) -> String {
    let in_home = file.strip_prefix("~/").zip(std::env::home_dir());
    in_home.map_or(file.into(), |(rest, home)| home.join(rest).display().to_string())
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
    lines.push("BEGIN; opens a transaction, and COMMIT; or ROLLBACK; ends it.".into());
    lines.push("Of the shell:".into());
    lines.extend(WORDS.iter().map(|(word, about)| format!("  {word:<12} {about}")));
    lines.join("\n") + "\n"
}
