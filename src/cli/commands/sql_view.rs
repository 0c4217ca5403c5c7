//! Views in the commands that read tables.

use serde_json::json;

use crate::context::Context;
use crate::error::CliError;
use crate::print::{Layout, View, escape_multiline, text};
use ddb_client::{Client, Search, ViewRows};
use ddb_model::{Code, ColumnType, Failure, SqlParams, SqlQuery, normalize_name, quote_if_needed};
use ddb_protocol::NamedSql;

/// A view, with the client that reads it.
pub(crate) struct SqlView {
    client: Client,
    name: String,
    sql: String,
    pub(crate) columns: Vec<(String, ColumnType)>,
}

impl SqlView {
    /// The view that a command has named, after `error` from reading it as a table.
    ///
    /// # Errors
    /// That error if there is no such view; or the view cannot be read.
    pub(crate) async fn instead_of_table(client: &Client, name: &str, error: CliError) -> Result<SqlView, CliError> {
        let list = if error.has_code(Code::TableNotFound) { client.tables().await.ok() } else { None };
        let mut views = list.into_iter().flat_map(|list| list.views);
        let NamedSql { name, sql } = views.find(|view| view.name == normalize_name(name)).ok_or(error)?;
        let text = format!("SELECT * FROM {} LIMIT 0", quote_if_needed(&name));
        let columns = client.sql(&SqlQuery { text, params: SqlParams::Listed(Vec::new()) }).await?.typed_columns();
        Ok(SqlView { client: client.clone(), name, sql, columns })
    }

    /// Starts a search of its rows.
    pub(crate) async fn search(&self, search: Search) -> Result<ViewRows, CliError> {
        let search = Search { table: self.name.clone(), ..search };
        let rows = self.client.until(self.client.timeout()).search(&search).view_rows().await?;
        Ok(rows.ok_or_else(|| Failure::internal("the view has become a table in the meantime").hint("ask again"))?)
    }

    /// Shows its query and its columns.
    pub(crate) fn show(&self, context: &Context) -> Result<(), CliError> {
        let rows = self.columns.iter().map(|(name, kind)| vec![text(name), text(kind.to_string()), text("")]);
        let columns: Vec<_> =
            self.columns.iter().map(|(name, kind)| json!({ "name": name, "type": kind.to_string() })).collect();
        let title = format!("view {}: {}", self.name, escape_multiline(&self.sql));
        let list = View::list(&["column", "type", "constraints"], rows.collect()).layout(Layout::Titled(title));
        context.show(&list.json(&json!({ "name": self.name, "columns": columns, "sql": self.sql })))
    }
}
