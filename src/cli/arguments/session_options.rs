//! The global options as names and values, which a shell session can change.

use clap::ValueEnum;

use super::args::parse;
use super::global::Global;
use crate::error::{CliError, usage};
use ddb_model::suggestion;
use ddb_protocol::format_duration;

/// The options for all statements of a session.
pub(crate) struct Options {
    values: Vec<(&'static str, String)>,
    global: Global,
}

impl Options {
    /// The names, as after `--`.
    pub(crate) const NAMES: [&'static str; 18] = [
        "endpoints",
        "local",
        "context",
        "database",
        "token-file",
        "ca",
        "insecure",
        "output",
        "no-header",
        "decimal",
        "timeout",
        "level",
        "config",
        "color",
        "quiet",
        "verbose",
        "no-pager",
        "literal",
    ];

    /// The given options, with defaults for the rest.
    pub(crate) fn of(global: &Global) -> Options {
        let name = |value: Option<clap::builder::PossibleValue>| value.map(|v| v.get_name().to_string());
        let flag = |on: bool| on.then(|| "on".to_string());
        let endpoints = global.endpoints.join(",");
        let value = |option: &str| match option {
            "endpoints" => Some(endpoints.clone()).filter(|text| !text.is_empty()),
            "local" => flag(global.local),
            "context" => global.context.clone(),
            "database" => global.database.clone(),
            "no-header" => flag(global.no_header),
            "token-file" => global.token_file.as_ref().map(|path| path.display().to_string()),
            "ca" => global.ca.clone(),
            "insecure" => flag(global.insecure),
            "output" => name(global.output.to_possible_value()),
            "decimal" => global.decimal.map(|mark| char::from(mark).to_string()),
            "timeout" => global.timeout.map(format_duration),
            "level" => Some(global.level.name().into()),
            "config" => global.config.as_ref().map(|path| path.display().to_string()),
            "color" => name(global.color.to_possible_value()),
            "quiet" => flag(global.quiet),
            "verbose" => flag(global.verbose),
            "literal" => flag(global.literal),
            _ => flag(global.no_pager),
        };
        let values = Options::NAMES.iter().filter_map(|option| Some((*option, value(option)?))).collect();
        Options { values, global: global.clone() }
    }

    /// The value of an option, if it has one.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.values.iter().find(|(own, _)| *own == name).map(|(_, value)| value.as_str())
    }

    /// Changes an option; a flag is `on` or `off`.
    ///
    /// # Errors
    /// There is no such option, or the value is not valid.
    pub(crate) fn set(&mut self, name: &str, value: &str) -> Result<(), CliError> {
        let Some(known) = Options::NAMES.into_iter().find(|known| *known == name) else {
            let hint = suggestion(name, Options::NAMES);
            let hint = hint.unwrap_or_else(|| format!("there are {}", Options::NAMES.join(", ")));
            return Err(usage(format!("there is no option \"{name}\""), hint));
        };
        // A context takes the place of other names of the cluster, and they take its place.
        let is_replaced = |own: &str| {
            own == known
                || value != "off"
                    && matches!((known, own), ("context", "endpoints" | "local") | ("endpoints" | "local", "context"))
        };
        let mut values: Vec<_> = self.values.iter().filter(|(own, _)| !is_replaced(own)).cloned().collect();
        match (is_flag(known), value) {
            (true, "off") => {}
            (true, "on") | (false, _) => values.push((known, value.into())),
            (true, _) => {
                return Err(usage(format!("{known} is on or off, not \"{value}\""), format!("\\set {known} on")));
            }
        }
        let given = values.iter().filter(|(name, _)| *name == known || !self.global.explicit.lacks(name));
        let global = Global::read(words(given)).map_err(|error| {
            let said = error.render().to_string();
            let first = said.lines().next().unwrap_or_default().trim_start_matches("error: ").to_string();
            usage(first, format!("ddb help lists what --{known} takes"))
        })?;
        *self = Options { values, global };
        Ok(())
    }

    /// The options as words of a command line; not those that would override more as a word than as a variable.
    pub(crate) fn words(&self) -> Vec<String> {
        words(self.values.iter().filter(|(name, _)| !self.global.explicit.lacks(name)))
    }

    /// The words of a statement, after the options of the session.
    pub(crate) fn prepend_to(&self, statement: &[String]) -> Vec<String> {
        // Before the name of a command, `-e` would add to the session's endpoints instead of replacing them, and a second
        // `--database`, as in a pasted hint, would be refused.
        let line = std::iter::once("ddb").chain(statement.iter().map(String::as_str));
        let has_options = statement.first().is_some_and(|word| word.starts_with('-'));
        let own = has_options.then(|| parse(line).ok()).flatten().map(|cli| cli.global.explicit).unwrap_or_default();
        let mut words = self.words();
        words.retain(|word| !(own.endpoints && word.starts_with("--endpoints=")));
        words.retain(|word| !(own.database && word.starts_with("--database=")));
        words.extend_from_slice(statement);
        words
    }

    /// The parsed options.
    pub(crate) fn global(&self) -> &Global {
        &self.global
    }
}

fn is_flag(name: &str) -> bool {
    matches!(name, "local" | "insecure" | "quiet" | "verbose" | "no-pager" | "no-header" | "literal")
}

fn words<'a>(values: impl IntoIterator<Item = &'a (&'static str, String)>) -> Vec<String> {
    let word =
        |(name, value): &(&str, String)| if is_flag(name) { format!("--{name}") } else { format!("--{name}={value}") };
    values.into_iter().map(word).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::print::Format;

    #[test]
    fn options_come_back_as_they_were_given_and_can_be_set() {
        let typed = ["ddb", "-e", "a:1,b:2", "-ojson", "--timeout", "300ms", "-q", "status"];
        let cli = parse(typed).unwrap();
        let mut options = Options::of(&cli.global);
        let words = ["--endpoints=a:1,b:2", "--output=json", "--timeout=300ms", "--level=linearizable", "--color=auto"];
        assert_eq!(options.words(), [&words[..], &["--quiet"]].concat());
        assert!(options.set("output", "xml").is_err() && options.set("quiet", "maybe").is_err());
        let error = options.set("outptu", "csv").unwrap_err();
        assert!(error.report(Format::Table, false).contains("did you mean \"output\"?"));
        options.set("output", "csv").unwrap();
        options.set("quiet", "off").unwrap();
        assert_eq!((options.global().output, options.global().quiet), (Format::Csv, false));
        assert_eq!(options.get("timeout"), Some("300ms"));
    }

    #[test]
    fn the_endpoints_of_a_statement_replace_those_of_its_session() {
        let options = Options::of(&parse(["ddb", "-e", "a:1", "shell"]).unwrap().global);
        for (line, wanted) in [("-e b:2 get t 1", "b:2"), ("get t 1 -e b:2", "b:2"), ("-q get t 1", "a:1")] {
            let statement: Vec<String> = line.split(' ').map(String::from).collect();
            let cli = parse(std::iter::once("ddb".to_string()).chain(options.prepend_to(&statement))).unwrap();
            assert_eq!(cli.global.endpoints, [wanted], "{line}");
        }
    }

    #[test]
    fn a_statement_has_the_options_of_its_session_unless_it_says_otherwise() {
        let words = |line: &[&str]| parse(["ddb", "--output=json", "-e", "a:1"].iter().chain(line)).unwrap().global;
        let global = words(&["get", "t", "1"]);
        assert_eq!((global.output, global.endpoints), (Format::Json, vec!["a:1".to_string()]));
        let global = words(&["get", "t", "1", "-o", "csv", "-e", "b:2"]);
        assert_eq!((global.output, global.endpoints), (Format::Csv, vec!["b:2".to_string()]));
    }
}
