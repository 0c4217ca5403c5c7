//! Creates the ordinary tables in which `ddb lock` and `ddb migrate` keep their state, on first use.

use crate::error::CliError;
use ddb_client::Client;
use ddb_model::{Code, ColumnSpec};

/// Creates a table with these declarations, unless another process was faster.
pub(super) async fn create_if_missing(
    client: &Client,
    table: &str,
    columns: &[&str],
    ttl: Option<&str>,
) -> Result<(), CliError> {
    let columns = columns.iter().map(|word| ColumnSpec::parse(word)).collect::<Result<Vec<_>, _>>()?;
    match client.create_expiring(table, &columns, ttl).await {
        Err(error) if !error.has_code(Code::TableExists) => Err(error.into()),
        _ => Ok(()),
    }
}
