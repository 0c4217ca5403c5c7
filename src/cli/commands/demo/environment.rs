//! The variables through which an application finds the demo, instead of its real database.

use serde::{Deserialize, Serialize};

use crate::connect::choose_database;
use crate::context::Context;

const DATABASE_URL: &str = "DATABASE_URL";

/// Where a demo's commands and applications connect.
#[derive(Serialize, Deserialize)]
pub(super) struct Target {
    /// The addresses, in the syntax of `-e`. They include a named database.
    pub(super) endpoints: String,
    /// The selected database, if any.
    pub(super) database: Option<String>,
}

impl Target {
    /// The variable for the database, which replaces one that names another.
    pub(super) fn database_variable(&self) -> Option<(&str, &str)> {
        Some((choose_database::VARIABLE, self.database.as_deref()?))
    }
}

/// Parses the name of a variable.
pub(super) fn variable_name(word: &str) -> Result<String, String> {
    let is_valid =
        word.starts_with(|c: char| !c.is_ascii_digit()) && word.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    is_valid.then(|| word.into()).ok_or_else(|| format!("write only the name of a variable, such as {DATABASE_URL}"))
}

/// Each name with the address of the first node.
pub(super) fn variables<'a>(names: &'a [String], endpoints: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
    names.iter().map(|name| (name.as_str(), endpoints.split(',').next().unwrap_or_default()))
}

/// Warns if an application would reach another cluster. The address is not shown, as it may contain a token.
pub(super) fn warn_of_other_database(names: &[String], context: &Context) {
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
