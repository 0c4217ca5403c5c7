//! The options that all commands accept.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::{BoolishValueParser, FalseyValueParser, Resettable};
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, FromArgMatches as _, ValueEnum};

use crate::print::Format;
use ddb_ingest::decimal;
use ddb_model::Level;
use ddb_protocol::{parse_duration, parse_level};

/// When to use colours.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ColorChoice {
    /// On a terminal, unless `NO_COLOR` is set or `TERM` is dumb.
    Auto,
    /// Everywhere.
    Always,
    /// Nowhere.
    Never,
}

/// The options of all commands.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Global options")]
pub(crate) struct Global {
    /// The nodes to connect to, separated by commas: http://host:port [default: those in the config file, else
    /// http://127.0.0.1:8080]
    #[arg(short, long, global = true, env = "DDB_ENDPOINTS", hide_env_values = true)]
    #[arg(value_name = "URL", value_delimiter = ',')]
    pub(crate) endpoints: Vec<String>,

    /// Talk to a node on this machine by its local socket, which needs no login; only for the node's user and root
    #[arg(long, global = true, env = "DDB_LOCAL", hide_env_values = true)]
    #[arg(value_parser = FalseyValueParser::new())]
    pub(crate) local: bool,

    /// The cluster with this name, from ddb context add
    #[arg(long, global = true, env = "DDB_CONTEXT", hide_env_values = true, value_name = "NAME")]
    pub(crate) context: Option<String>,

    /// The database to use [default: the one in the addresses, else default]
    #[arg(long, global = true, env = "DDB_DATABASE", hide_env_values = true, value_name = "NAME")]
    pub(crate) database: Option<String>,

    /// The file with the token to log in with [default: DDB_TOKEN, else the login stored by ddb login]
    #[arg(long, global = true, env = "DDB_TOKEN_FILE", hide_env_values = true, value_name = "FILE")]
    pub(crate) token_file: Option<PathBuf>,

    /// The certificates to trust, PEM: the cluster's cluster.crt, or an authority's [default: cluster.crt beside the config file]
    #[arg(long, global = true, env = "DDB_CA", hide_env_values = true, value_name = "FILE")]
    pub(crate) ca: Option<String>,

    /// For a network that is protected otherwise: send tokens without TLS, and serve other machines without a key and logins
    #[arg(long, global = true, env = "DDB_INSECURE", hide_env_values = true)]
    #[arg(value_parser = BoolishValueParser::new())]
    pub(crate) insecure: bool,

    /// How results are written: table, json, jsonl, csv, excel, tsv, raw, line or markdown
    #[arg(short, long, global = true, env = "DDB_OUTPUT", hide_env_values = true)]
    #[arg(value_name = "FORMAT", value_enum, default_value = "table", hide_possible_values = true)]
    pub(crate) output: Format,

    /// Leave out the header of -o csv and -o tsv
    #[arg(long, global = true)]
    pub(crate) no_header: bool,

    /// The decimal separator of -o excel: . or ,; with a comma, fields are separated by ; [default: .]
    #[arg(long, global = true, value_name = "CHAR", value_parser = decimal)]
    pub(crate) decimal: Option<u8>,

    /// The timeout of the whole command: 500ms, 5s, 2m [default: 5s; 30s for wait and migrate; longer for bulk work]
    #[arg(long, global = true, env = "DDB_TIMEOUT", hide_env_values = true)]
    #[arg(value_name = "TIME", value_parser = timeout)]
    pub(crate) timeout: Option<Duration>,

    /// How fresh reads are: linearizable (they see every acknowledged write), leader or stale
    #[arg(long, global = true, env = "DDB_LEVEL", hide_env_values = true)]
    #[arg(value_name = "LEVEL", value_parser = level, default_value = "linearizable")]
    pub(crate) level: Level,

    /// The configuration file [default: ./config.json; for client commands then /etc/ddb/config.json]
    #[arg(long, global = true, env = "DDB_CONFIG", hide_env_values = true, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,

    /// When to use colours: auto, always or never
    #[arg(long, global = true, env = "DDB_COLOR", hide_env_values = true)]
    #[arg(value_name = "WHEN", value_enum, default_value = "auto", hide_possible_values = true)]
    pub(crate) color: ColorChoice,

    /// Do not report what was done
    #[arg(short, long, global = true, env = "DDB_QUIET", hide_env_values = true)]
    #[arg(value_parser = FalseyValueParser::new())]
    pub(crate) quiet: bool,

    /// Print more to stderr
    #[arg(short, long, global = true, env = "DDB_VERBOSE", hide_env_values = true)]
    #[arg(value_parser = FalseyValueParser::new(), conflicts_with = "quiet")]
    pub(crate) verbose: bool,

    /// Show long results without a pager
    #[arg(long, global = true, env = "DDB_NO_PAGER", hide_env_values = true)]
    #[arg(value_parser = FalseyValueParser::new())]
    pub(crate) no_pager: bool,

    /// Accept values and parameters that begin with @, and read none from a file
    #[arg(long, global = true, env = "DDB_LITERAL", hide_env_values = true)]
    #[arg(value_parser = FalseyValueParser::new())]
    pub(crate) literal: bool,

    /// Whether the options are those of a line that is being completed, which is typed on a terminal.
    #[arg(skip)]
    pub(crate) is_completing: bool,

    /// Whether they are those of a command that concerns the cluster, whichever database is selected.
    #[arg(skip)]
    pub(crate) is_of_cluster: bool,

    /// Which options were typed.
    #[arg(skip)]
    pub(crate) explicit: Explicit,

    /// How many words come after `--`, where they are taken literally.
    #[arg(skip)]
    pub(crate) trailing_words: usize,
}

impl Global {
    /// Parses these words; options that are not given come from the variables.
    ///
    /// # Errors
    /// The invalid option.
    pub(crate) fn read(words: impl IntoIterator<Item = String>) -> Result<Global, clap::Error> {
        let command = Global::augment_args(clap::Command::new("ddb")).no_binary_name(true);
        let matches = passing_over_empty(command).try_get_matches_from(words)?;
        Ok(Global { explicit: Explicit::of(&matches), ..Global::from_arg_matches(&matches)? })
    }
}

/// For each option whose variable counts for less, whether it is on the command line.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Explicit {
    pub(crate) endpoints: bool,
    pub(crate) local: bool,
    pub(crate) context: bool,
    pub(crate) database: bool,
    pub(crate) config: bool,
    pub(crate) ca: bool,
    pub(crate) insecure: bool,
    pub(crate) token_file: bool,
    pub(crate) output: bool,
}

impl Explicit {
    /// Reads it from the matches of the innermost command.
    pub(crate) fn of(matches: &ArgMatches) -> Explicit {
        let is_typed = |id: &str| matches.value_source(id) == Some(ValueSource::CommandLine);
        Explicit {
            endpoints: is_typed("endpoints"),
            local: is_typed("local"),
            context: is_typed("context"),
            database: is_typed("database"),
            config: is_typed("config"),
            ca: is_typed("ca"),
            insecure: is_typed("insecure"),
            token_file: is_typed("token_file"),
            output: is_typed("output"),
        }
    }

    /// Whether the option with this name is one of them, and was not typed.
    pub(crate) fn lacks(self, name: &str) -> bool {
        match name {
            "endpoints" => !self.endpoints,
            "local" => !self.local,
            "context" => !self.context,
            "database" => !self.database,
            "config" => !self.config,
            "ca" => !self.ca,
            "token-file" => !self.token_file,
            "output" => !self.output,
            _ => false,
        }
    }
}

/// An empty variable counts as not set.
pub(crate) fn passing_over_empty(command: clap::Command) -> clap::Command {
    // No other subcommand has variables of its own.
    let command = command.mut_subcommands(|sub| if sub.get_name() == "serve" { passing_over_empty(sub) } else { sub });
    command.mut_args(|arg| {
        let empty = arg.get_env().and_then(std::env::var_os).is_some_and(|value| value.is_empty());
        if empty { arg.env(Resettable::Reset) } else { arg }
    })
}

fn level(text: &str) -> Result<Level, String> {
    parse_level(text).map_err(|failure| failure.hint.unwrap_or(failure.message))
}

/// Parses a duration, also in hours or days.
pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    parse_duration(text).or_else(|failure| {
        ddb_model::span_ms(text).map(Duration::from_millis).ok_or(failure.hint.unwrap_or(failure.message))
    })
}

/// Parses a duration greater than zero.
pub(crate) fn timeout(text: &str) -> Result<Duration, String> {
    Some(duration(text)?).filter(|time| !time.is_zero()).ok_or_else(|| "it must be more than 0".into())
}
