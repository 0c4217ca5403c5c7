//! Reminds a user who has selected no database, and misses a table, that the cluster has others.

use super::all_databases::named_databases;
use crate::connect::hints_name_a_database;
use crate::context::Context;
use crate::error::CliError;
use ddb_model::{Code, excerpt};

/// The most characters of the list of databases.
const MAX_LIST_LENGTH: usize = 200;

/// `None` if a database is selected, or no others are known.
pub(super) async fn other_databases_hint(context: &Context) -> Option<String> {
    // With `--all-databases`, the command itself selects them.
    if context.cluster.database().ok()?.is_some() || hints_name_a_database() {
        return None;
    }
    let names = named_databases(&context.client().ok()?).await.ok()?;
    let list = excerpt(&names.join(", "), MAX_LIST_LENGTH);
    (!names.is_empty()).then(|| format!("this is database \"default\"; --database selects another: {list}"))
}

/// Adds that to the hint for a missing table.
pub(crate) async fn with_other_databases(error: CliError, context: &Context) -> CliError {
    if !error.has_code(Code::TableNotFound) || context.format.is_json() {
        return error;
    }
    let Some(others) = other_databases_hint(context).await else { return error };
    error.map_failure(|failure| {
        failure.hint = Some(failure.hint.take().map_or(others.clone(), |hint| format!("{hint}; {others}")));
    })
}
