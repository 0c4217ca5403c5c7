//! `ddb sql --databases`: runs a query in one database after the other, and shows the rows as one result.

use super::history::as_of;
use super::matching_databases::MatchingDatabases;
use super::sql::Shown;
use crate::arguments::moment;
use crate::context::Context;
use crate::error::{CliError, exit, usage};
use crate::offline_backup::Rows as _;
use crate::print::{Format, text};
use ddb_client::Client;
use ddb_model::SqlQuery;
use ddb_protocol::Moment;

/// The first column of the result.
const DATABASE: &str = "database";

/// The rows of all databases so far.
struct Combined<'a> {
    context: &'a Context,
    shown: Shown<'a>,
    /// Those of the first result.
    columns: Option<Vec<String>>,
}

/// Returns the number of rows.
pub(super) async fn run(query: &SqlQuery, at: Option<&str>, mut databases: MatchingDatabases) -> Result<u64, CliError> {
    if let Some(at) = at
        && matches!(Moment::parse(&moment(at)?)?, Moment::Revision(_))
    {
        return Err(usage(
            "--databases cannot be used with a revision, as each database has its own",
            "give --at a time",
        ));
    }
    let context = &databases.context.clone();
    let client = context.client()?;
    let mut result = Combined { context, shown: Shown::new(context, false), columns: None };
    for name in databases.list_some(&client).await?.into_iter().map(|database| database.name) {
        match result.add(&name, client.until(client.timeout()).in_database(&name), query, at).await {
            Ok(()) => {}
            // These are no faults of the database.
            Err(error @ (CliError::Usage { .. } | CliError::Output(_) | CliError::ReaderGone)) => return Err(error),
            Err(error) => databases.fail(&name, error),
        }
    }
    // Without its end, the next program in a pipe notices that the result is incomplete.
    if context.format != Format::Table {
        databases.finish()?;
    }
    let count = result.shown.end()?;
    context.counted(count);
    databases.finish().map(|()| count)
}

impl Combined<'_> {
    async fn add(&mut self, name: &str, client: Client, query: &SqlQuery, at: Option<&str>) -> Result<(), CliError> {
        let mut answer = as_of(client, at, self.context).await?.sql(query).await?;
        self.check_columns(std::mem::take(&mut answer.columns))?;
        while let Some(mut rows) = answer.next().await? {
            rows.iter_mut().for_each(|row| row.insert(0, text(name)));
            self.shown.rows(rows)?;
        }
        answer.warnings.iter().for_each(|warning| self.context.warn(&format!("database \"{name}\": {warning}")));
        Ok(())
    }

    /// Begins the result with the first columns, and refuses others.
    fn check_columns(&mut self, columns: Vec<String>) -> Result<(), CliError> {
        match &self.columns {
            Some(first) if *first == columns => Ok(()),
            Some(first) => {
                let message = format!("its columns are {}, and not {}", columns.join(", "), first.join(", "));
                Err(CliError::Result { exit: exit::CONFLICT, message })
            }
            None if columns.iter().any(|column| column.eq_ignore_ascii_case(DATABASE)) => Err(usage(
                "the query has a column \"database\", which --databases adds",
                "give it another name with AS",
            )),
            None => {
                self.shown.columns([vec![DATABASE.into()], columns.clone()].concat())?;
                self.columns = Some(columns);
                Ok(())
            }
        }
    }
}
