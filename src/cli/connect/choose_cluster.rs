//! Chooses the cluster of a command. The first of these counts: an option, a variable, the configuration of the
//! directory, on a terminal the context of `ddb context use`, the configuration of the machine, and a local node.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::io::{IsTerminal as _, stderr};
use std::path::PathBuf;

use parking_lot::Mutex;

use super::choose_database::DatabaseChoice;
use super::saved_contexts::{SavedContext, SavedContexts};
use super::{local_socket, suggestions};
use crate::arguments::{Explicit, Global};
use crate::error::{CliError, usage};
use crate::print::escape;
use crate::terminal::output;
use ddb_client::Endpoint;
use ddb_config::{Config, ConfigError};
use ddb_model::{DEFAULT_DATABASE, shell_word};

/// The endpoint that a failed `ddb demo --detach` prints. HTTP clients refuse its scheme too.
pub(crate) const FAILED_DEMO: &str = "demo-failed://";

/// Everything that may name the cluster of one command.
#[derive(Clone)]
pub(crate) struct ClusterChoice {
    /// From `-e` or `DDB_ENDPOINTS`.
    given: Vec<String>,
    /// From `--local` or `DDB_LOCAL`.
    local: bool,
    /// From `--context` or `DDB_CONTEXT`.
    context_name: Option<String>,
    database: DatabaseChoice,
    /// Whether the command concerns the cluster, whichever database is selected.
    is_of_cluster: bool,
    config: Option<PathBuf>,
    explicit: Explicit,
    /// Whether `-e` was typed without any node, as from a variable that is not set.
    has_empty_endpoints: bool,
    /// Whether a person sees what the command says.
    is_on_terminal: bool,
    /// This is decided once, so that a change goes where its confirmation said, whatever happens in between.
    context: OnceCell<Option<SavedContext>>,
}

impl ClusterChoice {
    pub(crate) fn new(global: &Global) -> ClusterChoice {
        let given: Vec<String> = global.endpoints.iter().filter(|word| !word.trim().is_empty()).cloned().collect();
        let explicit = Explicit { endpoints: global.explicit.endpoints && !given.is_empty(), ..global.explicit };
        // An option overrides the variables of the others.
        let is_overridden = |is_typed: bool| explicit.context && !is_typed;
        let choice = ClusterChoice {
            given: if is_overridden(explicit.endpoints) { Vec::new() } else { given },
            local: global.local && !is_overridden(explicit.local),
            context_name: global.context.clone().filter(|_| explicit.context || !explicit.endpoints && !explicit.local),
            database: DatabaseChoice::new(global),
            is_of_cluster: global.is_of_cluster,
            config: global.config.clone(),
            explicit,
            has_empty_endpoints: global.explicit.endpoints && !explicit.endpoints,
            is_on_terminal: global.is_completing || stderr().is_terminal(),
            context: OnceCell::new(),
        };
        // A usage error may have a hint before the cluster is chosen.
        choice.name_in_hints(choice.given_database());
        choice
    }

    /// The addresses as they were written, which may name a database.
    fn addresses(&self) -> Result<Vec<Endpoint>, CliError> {
        Ok(match self.context()? {
            Some(context) => parse_endpoints(&context.endpoints)?,
            None if self.is_local() => vec![local_socket::socket(self.config.as_deref())?],
            None if self.given.is_empty() => parse_endpoints(&self.configured()?)?,
            None => parse_endpoints(&self.given)?,
        })
    }

    /// The selected database, if anything names one and the command uses it.
    ///
    /// # Errors
    /// A name is invalid, or two differ.
    pub(crate) fn database(&self) -> Result<Option<String>, CliError> {
        // A configuration names none, and a command about one node may lack one.
        let written = self.context()?.map_or(&self.given, |context| &context.endpoints);
        Ok(self.database.select(&parse_endpoints(written)?)?.filter(|_| !self.is_of_cluster))
    }

    /// The same, unless it is `default`. An invalid choice is left for the command's first request to report.
    pub(crate) fn named_database(&self) -> Option<String> {
        self.database().ok()?.filter(|name| name != DEFAULT_DATABASE)
    }

    /// The database that options and variables name, without a context and without regard to invalid addresses.
    ///
    /// # Errors
    /// As `database`.
    pub(crate) fn given_database(&self) -> Result<Option<String>, CliError> {
        let endpoints: Vec<Endpoint> = self.given.iter().filter_map(|word| Endpoint::parse(word.trim()).ok()).collect();
        Ok(self.database.select(&endpoints)?.filter(|_| !self.is_of_cluster))
    }

    /// Makes hints name a database. `default` needs that only if it was typed, perhaps to override another.
    fn name_in_hints(&self, database: Result<Option<String>, CliError>) {
        let is_needed = |name: &String| name != DEFAULT_DATABASE || self.explicit.database;
        suggestions::set_database(database.ok().flatten().filter(is_needed));
    }

    /// The nodes, without a database. Warns, once for each, of options whose nodes are not used.
    pub(crate) fn endpoints(&self) -> Result<Vec<Endpoint>, CliError> {
        let endpoints = self.addresses()?;
        if let Some(warning) = self.overridden_option() {
            say_once(format!("warning: {warning}"));
        }
        if self.has_empty_endpoints {
            let addresses: Vec<&str> = endpoints.iter().map(Endpoint::as_str).collect();
            say_once(format!("warning: -e is empty, so the cluster at {} is used", addresses.join(",")));
        }
        suggestions::set_cluster_options(&self.options(&endpoints));
        self.name_in_hints(self.database());
        Ok(endpoints.iter().map(|endpoint| endpoint.with_database(None)).collect())
    }

    /// The options that another command needs to choose the same cluster.
    fn options(&self, endpoints: &[Endpoint]) -> Vec<String> {
        let addresses: Vec<&str> = endpoints.iter().map(Endpoint::as_str).collect();
        let cluster = match &self.context_name {
            Some(name) => Some(format!("--context {}", shell_word(name))),
            None if self.is_local() => Some("--local".to_string()),
            None => self.explicit.endpoints.then(|| format!("-e {}", shell_word(&addresses.join(",")))),
        };
        let config = self.config.as_ref().filter(|_| self.explicit.config);
        let config = config.map(|path| format!("--config {}", shell_word(&path.to_string_lossy())));
        cluster.into_iter().chain(config).collect()
    }

    /// Selects a database, whatever else names one.
    pub(crate) fn select_database(&mut self, name: &str) {
        self.database = DatabaseChoice::Option(name.into());
    }

    /// The nodes of the configuration, which may belong to another program unless it was named.
    fn configured(&self) -> Result<Vec<String>, CliError> {
        Config::endpoints(self.config.as_deref()).map_err(|error| match error {
            ConfigError::Malformed { .. } if self.config.is_none() => CliError::FoundConfig(error),
            error => error.into(),
        })
    }

    /// The context that the command uses, if any. That of `ddb context use` is printed once, also with `--quiet`.
    ///
    /// # Errors
    /// It does not exist, or something of the same rank names a cluster as well.
    pub(crate) fn context(&self) -> Result<Option<&SavedContext>, CliError> {
        if let Some(context) = self.context.get() {
            return Ok(context.as_ref());
        }
        let context = match &self.context_name {
            Some(_) if self.local || !self.given.is_empty() => return Err(self.ambiguous()),
            Some(name) => Some(SavedContexts::load()?.get(name)?.clone()),
            None if self.is_named() || !self.is_on_terminal || self.has_own_config() => None,
            None => {
                let all = SavedContexts::load()?;
                let current = all.current.as_deref().map(|name| all.get(name)).transpose()?;
                current
                    .inspect(|own| say_once(format!("using context {}: {}", own.name, own.endpoints.join(","))))
                    .cloned()
            }
        };
        Ok(self.context.get_or_init(|| context).as_ref())
    }

    fn ambiguous(&self) -> CliError {
        let names = match (self.explicit.context, self.local) {
            (true, true) => "--context and --local",
            (true, false) => "--context and -e",
            (false, true) => "DDB_CONTEXT and DDB_LOCAL",
            (false, false) => "DDB_CONTEXT and DDB_ENDPOINTS",
        };
        usage(format!("{names} both name a cluster"), "keep only one of them")
    }

    /// Whether a configuration is named, or in the current directory.
    fn has_own_config(&self) -> bool {
        Config::found(self.config.as_deref()).is_some() && (self.config.is_some() || !Config::is_of_the_machine(None))
    }

    /// Whether an option or a variable names the cluster.
    pub(crate) fn is_named(&self) -> bool {
        self.local || !self.given.is_empty() || self.context_name.is_some()
    }

    /// Whether `-e` does.
    pub(crate) fn has_endpoint_option(&self) -> bool {
        self.explicit.endpoints
    }

    /// Whether an option does.
    pub(crate) fn is_typed(&self) -> bool {
        let Explicit { endpoints, local, context, config, .. } = self.explicit;
        endpoints || local || context || config
    }

    /// Whether the command uses the socket of a node on this machine. `-e` with other nodes overrides `DDB_LOCAL`.
    pub(crate) fn is_local(&self) -> bool {
        self.local && (self.explicit.local || !self.explicit.endpoints || !self.are_other_nodes(&self.given))
    }

    /// Whether the cluster comes from an earlier command, so that whoever wrote this one may have meant another.
    pub(crate) fn is_remembered(&self) -> bool {
        self.context_name.is_none() && self.context().is_ok_and(|own| own.is_some())
    }

    /// Whether there are addresses, and none of them is a node of the configuration.
    fn are_other_nodes(&self, addresses: &[String]) -> bool {
        let configured = Config::endpoints(self.config.as_deref()).unwrap_or_default();
        let configured: Vec<Endpoint> = configured.iter().filter_map(|word| Endpoint::parse(word).ok()).collect();
        let is_configured =
            |word: &String| Endpoint::parse(word.trim()).is_ok_and(|own| configured.contains(&own.with_database(None)));
        !addresses.is_empty() && !addresses.iter().any(is_configured)
    }

    /// The warning about a typed option whose nodes are not used.
    fn overridden_option(&self) -> Option<String> {
        let Explicit { endpoints, local, config, .. } = self.explicit;
        let (name, addresses) = match self.context() {
            Ok(Some(context)) => (format!("context {}", context.name), &context.endpoints),
            _ => (if endpoints { "-e" } else { "DDB_ENDPOINTS" }.into(), &self.given),
        };
        // A socket does not say which node it belongs to.
        let has_socket = || addresses.iter().any(|word| Endpoint::parse(word).is_ok_and(|own| own.socket().is_some()));
        let warning = match self.is_local() {
            true if endpoints && local => "-e is ignored, because --local is given".into(),
            false if config && !has_socket() => {
                format!("the nodes in --config are ignored, because {name} names others")
            }
            _ => return None,
        };
        self.are_other_nodes(addresses).then_some(warning)
    }
}

/// Prints a line to stderr, unless this process has printed it before.
fn say_once(line: String) {
    static SAID: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let text = format!("{}\n", escape(&line));
    if SAID.lock().insert(line) {
        output::remark(&text);
    }
}

/// The endpoints that these words name, each once.
///
/// # Errors
/// A word is no address.
pub(crate) fn parse_endpoints(words: &[String]) -> Result<Vec<Endpoint>, CliError> {
    let mut endpoints: Vec<Endpoint> = Vec::with_capacity(words.len());
    for word in words.iter().map(|word| word.trim()).filter(|word| !word.is_empty()) {
        if word == FAILED_DEMO {
            return Err(usage("DDB_ENDPOINTS names a demo that failed to start", "see the error of ddb demo --detach"));
        }
        let endpoint = Endpoint::parse(word).map_err(|bad| CliError::Usage { message: bad.to_string(), hint: None })?;
        if !endpoints.contains(&endpoint) {
            endpoints.push(endpoint);
        }
    }
    Ok(endpoints)
}
