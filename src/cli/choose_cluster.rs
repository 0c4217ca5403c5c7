//! Chooses the cluster of a command from its options, the variables, the configuration and the last login.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::io::{IsTerminal as _, stderr};
use std::net::TcpStream;
use std::path::PathBuf;
use std::sync::{Mutex, Once, PoisonError};

use super::context::warn;
use super::error::CliError;
use super::global::{Explicit, Global};
use super::print::escape;
use super::{local_socket, logins, output};
use crate::client::Endpoint;
use crate::config::{Config, LOCAL};
use crate::model::without_scheme;

/// Everything that may name the cluster of one command.
pub(super) struct ClusterChoice {
    /// From `-e` or `DDB_ENDPOINTS`.
    given: Vec<String>,
    /// From `--local` or `DDB_LOCAL`.
    local: bool,
    config: Option<PathBuf>,
    explicit: Explicit,
    /// Decided once, so that a change goes where its confirmation said, even if the local node stops in between.
    last_login: OnceCell<Option<Vec<String>>>,
}

impl ClusterChoice {
    pub(super) fn new(global: &Global) -> ClusterChoice {
        let given = global.endpoints.iter().map(|word| word.trim()).filter(|word| !word.is_empty());
        ClusterChoice {
            given: given.map(String::from).collect(),
            local: global.local,
            config: global.config.clone(),
            explicit: global.explicit,
            last_login: OnceCell::new(),
        }
    }

    /// The endpoints. Warns, once for each, of options whose nodes are not used.
    pub(super) fn endpoints(&self) -> Result<Vec<Endpoint>, CliError> {
        static WARNED: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
        if let Some(warning) = self.overridden_option()
            && WARNED.lock().unwrap_or_else(PoisonError::into_inner).insert(warning)
        {
            warn(warning);
        }
        if self.is_local() {
            return local_socket::socket(self.config.as_deref()).map(|endpoint| vec![endpoint]);
        }
        match self.last_login() {
            Some(addresses) => parse(addresses),
            None if self.given.is_empty() => parse(&Config::endpoints(self.config.as_deref())?),
            None => parse(&self.given),
        }
    }

    /// Whether an option or a variable names the endpoints.
    pub(super) fn is_named(&self) -> bool {
        self.local || !self.given.is_empty()
    }

    /// Whether the command uses the socket of a node on this machine. `-e` with other nodes overrides `DDB_LOCAL`.
    pub(super) fn is_local(&self) -> bool {
        self.local && (self.explicit.local || !self.explicit.endpoints || !self.names_other_nodes())
    }

    /// The addresses of the last login, if the command goes there: for a person on a machine without a configuration
    /// and without a node. They are printed once, also with `--quiet`.
    pub(super) fn last_login(&self) -> Option<&[String]> {
        static TOLD: Once = Once::new();
        let find = || {
            if self.is_named() || !stderr().is_terminal() || Config::found(self.config.as_deref()).is_some() {
                return None;
            }
            let login = logins::last().filter(|_| TcpStream::connect(without_scheme(LOCAL)).is_err())?;
            let addresses = escape(&login.endpoints.join(",")).to_string();
            TOLD.call_once(|| output::remark(&format!("using the cluster of the last login: {addresses}\n")));
            Some(login.endpoints)
        };
        self.last_login.get_or_init(find).as_deref()
    }

    /// Whether there are given endpoints, and none of them is a node of the configuration.
    fn names_other_nodes(&self) -> bool {
        let configured = Config::endpoints(self.config.as_deref()).unwrap_or_default();
        let configured: Vec<Endpoint> = configured.iter().filter_map(|word| Endpoint::parse(word).ok()).collect();
        let is_configured = |word: &String| Endpoint::parse(word).is_ok_and(|endpoint| configured.contains(&endpoint));
        !self.given.is_empty() && !self.given.iter().any(is_configured)
    }

    /// The warning about a typed option whose nodes are not used.
    fn overridden_option(&self) -> Option<&'static str> {
        let Explicit { endpoints, local, config } = self.explicit;
        // A socket does not say which node it belongs to.
        let has_socket = || self.given.iter().any(|word| Endpoint::parse(word).is_ok_and(|own| own.socket().is_some()));
        let warning = match (self.is_local(), endpoints) {
            (true, true) if local => "-e is ignored, because --local is given",
            (false, true) if config && !has_socket() => "the nodes in --config are ignored, because -e names others",
            (false, false) if config && !has_socket() => {
                "the nodes in --config are ignored, because DDB_ENDPOINTS names others"
            }
            _ => return None,
        };
        self.names_other_nodes().then_some(warning)
    }
}

/// The endpoints that these words name, each once.
fn parse(words: &[String]) -> Result<Vec<Endpoint>, CliError> {
    let mut endpoints: Vec<Endpoint> = Vec::with_capacity(words.len());
    for word in words {
        let endpoint = Endpoint::parse(word).map_err(|bad| CliError::Usage { message: bad.to_string(), hint: None })?;
        if !endpoints.contains(&endpoint) {
            endpoints.push(endpoint);
        }
    }
    Ok(endpoints)
}
