//! Questions before something is done that is hard to take back.

use std::fs::File;
use std::io::{BufRead as _, BufReader, IsTerminal as _, stderr, stdin};

use super::output;
use crate::context::Context;
use crate::error::{CliError, exit, usage};
use crate::print::escape;
use ddb_client::{Client, read_only_failure};
use ddb_model::Failure;

/// Set by `ddb txn` and `ddb lock` if the cluster that they name to their command was chosen by an earlier command.
pub(crate) const IMPLICIT_CLUSTER_VARIABLE: &str = "DDB_IMPLICIT_CLUSTER";

impl Context {
    /// Refuses a change of the cluster through a read-only context.
    ///
    /// # Errors
    /// `forbidden`, or the context does not exist.
    pub(crate) fn check_writable(&self) -> Result<(), CliError> {
        match self.cluster.context()? {
            Some(context) if context.read_only => Err(read_only_failure(&context.name).into()),
            _ => Ok(()),
        }
    }

    /// Refuses a change that requires confirmation if there is nobody to ask.
    ///
    /// # Errors
    /// A usage error, or as `check_writable`.
    pub(crate) fn check_confirmable(&self, what: &str) -> Result<(), CliError> {
        self.check_writable()?;
        check_terminal(&self.with_cluster(what)?)
    }

    /// Whether a person can be asked a question that scripts of earlier releases do not expect.
    pub(crate) fn is_interactive(&self) -> bool {
        stdin().is_terminal() && stderr().is_terminal() && std::env::var_os("CI").is_none() && !self.in_script
    }

    /// Whether a change needs no question. `--yes` does not count for a cluster that an earlier command has chosen:
    /// whoever wrote this one may have meant a local node.
    pub(crate) fn is_confirmed(&self, yes: bool) -> bool {
        let is_implicit = std::env::var_os(IMPLICIT_CLUSTER_VARIABLE).is_some_and(|value| !value.is_empty());
        yes && !self.cluster.is_remembered() && (!is_implicit || self.has_cluster_option())
    }

    /// Asks for confirmation of a change of the cluster, unless it `is_confirmed`.
    ///
    /// # Errors
    /// There is nobody to ask, or the answer is no.
    pub(crate) fn confirm(&self, what: &str, yes: bool) -> Result<(), CliError> {
        self.check_writable()?;
        let question = self.with_cluster(what)?;
        if !yes {
            return confirm_locally(&question, false);
        }
        let option = if self.cluster.context()?.is_some() { "--context or -e" } else { "-e" };
        if self.is_confirmed(yes) {
            Ok(())
        } else {
            ask(&format!("{question} (--yes applies only if you name it with {option})"))
        }
    }

    /// As `confirm`, for a change that earlier releases made without a question: only a person is asked.
    ///
    /// # Errors
    /// The answer is no.
    pub(crate) fn confirm_if_interactive(&self, what: &str, yes: bool) -> Result<(), CliError> {
        if yes || self.is_interactive() { self.confirm(what, yes) } else { Ok(()) }
    }

    /// Runs a write, and asks a person before it stores a misfit: the node refuses that, and after a yes the write runs
    /// again, with a new deadline. An open transaction only warns, as it holds the write lock.
    ///
    /// # Errors
    /// That of the write, or the answer is no.
    pub(crate) async fn confirming_misfits(
        &self,
        client: &Client,
        yes: bool,
        write: impl AsyncFn(&Client) -> Result<(), CliError>,
    ) -> Result<(), CliError> {
        let is_asked = !yes && self.transaction.is_none() && self.is_interactive();
        let result = write(&client.clone().refusing_misfits(is_asked)).await;
        let Err(CliError::Client(error)) = &result else { return result };
        let Some(misfits) = error.failure().and_then(Failure::refused_misfits) else { return result };
        misfits.lines().for_each(|misfit| self.warn(misfit));
        self.confirm("store this anyway", false)?;
        write(&client.until(client.timeout())).await
    }

    /// A question with the named database that it concerns, and its cluster unless the command line or the directory tells.
    fn with_cluster(&self, what: &str) -> Result<String, CliError> {
        let what = self.cluster.named_database().map_or(what.into(), |name| format!("{what}, in database {name}"));
        Ok(match self.cluster.context()? {
            Some(context) => format!("{what}, in context {} at {}", context.name, context.endpoints.join(",")),
            None => what,
        })
    }
}

/// Asks for confirmation of something that changes no cluster, unless `yes` is given.
///
/// # Errors
/// There is nobody to ask, or the answer is no.
pub(crate) fn confirm_locally(what: &str, yes: bool) -> Result<(), CliError> {
    if yes { Ok(()) } else { check_terminal(what).and_then(|()| ask(what)) }
}

fn check_terminal(what: &str) -> Result<(), CliError> {
    if stdin().is_terminal() && stderr().is_terminal() {
        return Ok(());
    }
    Err(usage(format!("confirmation is needed to {}", escape(what)), "add --yes"))
}

fn ask(question: &str) -> Result<(), CliError> {
    let no_terminal = |_| usage(format!("confirmation is needed to {}", escape(question)), "name the cluster with -e");
    // A pipe has the command's data, not the answer.
    let terminal = (!stdin().is_terminal()).then(|| File::open("/dev/tty")).transpose().map_err(no_terminal)?;
    output::remark(&format!("{}? [y/N] ", escape(question)));
    let mut answer = String::new();
    let read = match terminal {
        Some(terminal) => BufReader::new(terminal).read_line(&mut answer),
        None => stdin().read_line(&mut answer),
    };
    match answer.trim() {
        "y" | "Y" | "yes" if read.is_ok() => Ok(()),
        _ => {
            output::remark("nothing was done\n");
            Err(CliError::Said(exit::USAGE))
        }
    }
}
