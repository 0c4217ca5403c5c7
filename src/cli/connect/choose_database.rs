//! Chooses the database of a command. `--database` decides; without it, the addresses and `DDB_DATABASE` have to agree, so
//! that a variable left in a shell cannot redirect a script that names its database.

use crate::arguments::Global;
use crate::error::{CliError, usage};
use ddb_client::{Endpoint, common_database};
use ddb_model::check_database_name;

pub(crate) const VARIABLE: &str = "DDB_DATABASE";

/// What names the database besides the addresses.
#[derive(Clone)]
pub(crate) enum DatabaseChoice {
    Option(String),
    Variable(String),
    Nothing,
}

impl DatabaseChoice {
    pub(crate) fn new(global: &Global) -> DatabaseChoice {
        match global.database.clone() {
            Some(name) if global.explicit.database => DatabaseChoice::Option(name),
            Some(name) => DatabaseChoice::Variable(name),
            // Unlike the others, this variable counts when it is empty: a script whose name is missing must not reach `default`.
            None if std::env::var_os(VARIABLE).is_some() => DatabaseChoice::Variable(String::new()),
            None => DatabaseChoice::Nothing,
        }
    }

    /// The database of a command with these endpoints, if anything names one.
    ///
    /// # Errors
    /// A name is invalid, or two differ.
    pub(crate) fn select(&self, endpoints: &[Endpoint]) -> Result<Option<String>, CliError> {
        let in_addresses =
            common_database(endpoints).map_err(|failure| usage(failure.message, failure.hint.unwrap_or_default()))?;
        let (source, name) = match self {
            DatabaseChoice::Option(name) => ("--database", name),
            DatabaseChoice::Variable(name) => (VARIABLE, name),
            DatabaseChoice::Nothing => return Ok(in_addresses.map(String::from)),
        };
        if name.is_empty() {
            return Err(usage(format!("{source} is empty"), "name a database, such as default"));
        }
        check_database_name(name).map_err(|failure| usage(failure.message, failure.hint.unwrap_or_default()))?;
        match in_addresses.filter(|other| other != name && matches!(self, DatabaseChoice::Variable(_))) {
            Some(other) => Err(usage(
                format!("{VARIABLE} names database \"{name}\", and {} names \"{other}\"", endpoints[0]),
                format!("choose one with --database, or unset {VARIABLE}"),
            )),
            None => Ok(Some(name.clone())),
        }
    }
}
