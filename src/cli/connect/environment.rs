//! The variables through which an application finds a demo or a proxy, instead of another database.

use std::ffi::OsStr;

use serde::{Deserialize, Serialize};

use super::choose_database;
use crate::context::Context;

pub(crate) const DATABASE_URL: &str = "DATABASE_URL";

/// Where a command and its applications connect.
#[derive(Serialize, Deserialize)]
pub(crate) struct Target {
    /// The addresses, in the syntax of `-e`. They include a named database.
    pub(crate) endpoints: String,
    /// The selected database, if any.
    pub(crate) database: Option<String>,
}

impl Target {
    /// The variable for the database, which replaces one that names another.
    pub(crate) fn database_variable(&self) -> Option<(&str, &str)> {
        Some((choose_database::VARIABLE, self.database.as_deref()?))
    }
}

/// The variables that would keep a command from its target.
const OVERRIDING_VARIABLES: [&str; 2] = ["DDB_LOCAL", "DDB_CONTEXT"];

/// Those of them that are set.
pub(crate) fn overriding_variables() -> impl Iterator<Item = &'static str> {
    OVERRIDING_VARIABLES.into_iter().filter(|name| std::env::var_os(name).is_some())
}

/// A command that uses the target, and ends with this process.
pub(crate) fn command_for(program: impl AsRef<OsStr>, target: &Target) -> tokio::process::Command {
    let mut command = tokio::process::Command::new(program);
    command.env("DDB_ENDPOINTS", &target.endpoints).envs(target.database_variable()).kill_on_drop(true);
    for name in OVERRIDING_VARIABLES {
        command.env_remove(name);
    }
    command
}

/// The user's command, with the target's address in the variables `names`.
pub(crate) fn application(
    program: &str,
    words: &[String],
    names: &[String],
    target: &Target,
) -> tokio::process::Command {
    let mut command = command_for(program, target);
    command.envs(variables(names, &target.endpoints)).args(words);
    command
}

/// Parses the name of a variable.
pub(crate) fn variable_name(word: &str) -> Result<String, String> {
    let is_valid =
        word.starts_with(|c: char| !c.is_ascii_digit()) && word.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    is_valid.then(|| word.into()).ok_or_else(|| format!("write only the name of a variable, such as {DATABASE_URL}"))
}

/// Each name with the address of the first node.
pub(crate) fn variables<'a>(names: &'a [String], endpoints: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
    names.iter().map(|name| (name.as_str(), endpoints.split(',').next().unwrap_or_default()))
}

/// Warns if an application would reach another cluster. The address is not shown, as it may contain a token.
pub(crate) fn warn_of_other_database(names: &[String], context: &Context) {
    let url = std::env::var(DATABASE_URL).unwrap_or_default().to_ascii_lowercase();
    let is_cluster = |scheme: &str| scheme.split('+').any(|part| ["http", "https", "libsql", "ddb"].contains(&part));
    if url.split_once("://").is_some_and(|(scheme, _)| is_cluster(scheme))
        && !names.iter().any(|name| name == DATABASE_URL)
    {
        context.warn(&format!(
            "{DATABASE_URL} names another database, which an application would use; add --env {DATABASE_URL}"
        ));
    }
}
