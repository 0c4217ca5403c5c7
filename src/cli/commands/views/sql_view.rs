//! A view of the cluster: its query and its columns.

use std::time::Duration;

use serde_json::json;

use crate::context::Context;
use crate::error::CliError;
use crate::print::{Layout, View, escape_multiline, text};
use ddb_client::{Client, SqlAnswer};
use ddb_model::{Code, ColumnType, Failure, SqlParams, SqlQuery, Value, excerpt, normalize_name, suggestion};
use ddb_protocol::NamedSql;

/// The timeout for reading a view, unless one is given.
const QUERY_TIMEOUT: Duration = Duration::from_secs(60);

/// A view, with the client that reads it.
pub(crate) struct SqlView {
    pub(super) client: Client,
    pub(super) name: String,
    sql: String,
    pub(crate) columns: Vec<(String, ColumnType)>,
}

/// Quotes a name for SQL.
pub(super) fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

impl SqlView {
    /// The view that a command has named, after `error` from reading it as a table.
    ///
    /// # Errors
    /// That error if there is no such view; or the view cannot be read.
    pub(crate) async fn instead_of_table(
        client: &Client,
        name: &str,
        error: CliError,
        context: &Context,
    ) -> Result<SqlView, CliError> {
        let list = if error.has_code(Code::TableNotFound) { client.tables().await.ok() } else { None };
        let mut views = list.into_iter().flat_map(|list| list.views);
        let NamedSql { name, sql } = views.find(|view| view.name == normalize_name(name)).ok_or(error)?;
        let client = if context.timeout.is_some() { client.clone() } else { client.until(QUERY_TIMEOUT) };
        let view = SqlView { client, name, sql, columns: Vec::new() };
        let answer = view.query(format!("SELECT * FROM {} LIMIT 0", quoted(&view.name)), Vec::new()).await?;
        Ok(SqlView { columns: answer.columns.iter().cloned().zip(answer.column_types()).collect(), ..view })
    }

    pub(super) async fn query(&self, text: String, params: Vec<Value>) -> Result<SqlAnswer, CliError> {
        Ok(self.client.sql(&SqlQuery { text, params: SqlParams::Listed(params) }).await?)
    }

    /// The number of rows in what follows `FROM`.
    pub(super) async fn count_from(&self, source: &str) -> Result<u64, CliError> {
        let rows = self.query(format!("SELECT count(*) FROM {source}"), Vec::new()).await?.next().await?;
        match rows.iter().flatten().flatten().next() {
            Some(Value::Int(count)) => Ok(count.unsigned_abs()),
            _ => Err(Failure::internal("the node's answer has no count").into()),
        }
    }

    /// The position of a column.
    pub(super) fn position(&self, column: &str) -> Result<usize, Failure> {
        let names = || self.columns.iter().map(|(name, _)| name.as_str());
        names().position(|name| name == normalize_name(column)).ok_or_else(|| {
            let all = || format!("its columns are: {}", names().collect::<Vec<_>>().join(", "));
            let message = format!("view \"{}\" has no column \"{}\"", self.name, excerpt(column, 80));
            Failure::new(Code::UnknownColumn, message).hint(suggestion(column, names()).unwrap_or_else(all))
        })
    }

    /// Whether a column ignores case, and its declared type, by which filters read times and UUIDs.
    pub(super) async fn describe_column(&self, position: usize) -> Result<(bool, Option<String>), CliError> {
        let (name, ColumnType::Text | ColumnType::Any | ColumnType::Variant) = &self.columns[position] else {
            return Ok((false, None));
        };
        let (column, view) = (quoted(name), quoted(&self.name));
        // A union takes its collation from the first query, and merges equal values.
        let union = format!("(SELECT {column} FROM {view} WHERE 0 UNION SELECT 'A' UNION SELECT 'a')");
        let query = format!("SELECT (SELECT count(*) FROM {union}), type FROM pragma_table_info(?) WHERE name = ?");
        let params = vec![Value::Text(self.name.clone()), Value::Text(name.clone())];
        let row = async { self.query(query, params).await.ok()?.next().await.ok()??.pop() };
        match row.await.as_deref() {
            Some([Value::Int(count), Value::Text(declared)]) => Ok((*count == 1, Some(declared.clone()))),
            // The past has no catalog.
            _ => Ok((self.count_from(&union).await? == 1, None)),
        }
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
