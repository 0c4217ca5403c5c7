//! Requests to the cluster for completion, with a short timeout.

use std::collections::BTreeSet;
use std::time::Duration;

use super::line::expand;
use crate::arguments::{Global, local};
use crate::commands::history::describe;
use crate::context::Context;
use crate::print::value_text;
use ddb_client::{Client, ClientError, Search};
use ddb_config::Config;
use ddb_model::column_name::join_list;
use ddb_model::{ColumnType, DEFAULT_DATABASE, Filter, Level, Op, Value};
use ddb_protocol::{DatabaseInfo, RowObject, TableInfo};

/// The timeout: the user is waiting for the completion.
const TIMEOUT: Duration = Duration::from_millis(250);

/// The most row ids that are offered.
const MAX_ROW_IDS: u64 = 50;

/// The most revisions that are offered, and the longest value.
const MAX_REVISIONS: u64 = 10;
const MAX_VALUE_BYTES: usize = 60;

/// Names that only the cluster or the configuration knows.
pub(super) trait ClusterNames {
    /// The names of the tables.
    fn tables(&self) -> Vec<String>;
    /// The columns of a table.
    fn columns(&self, table: &str) -> Vec<(String, ColumnType)>;
    /// Whether a table's column `id` is not its row id.
    fn has_ordinary_id(&self, table: &str) -> bool;
    /// The names of a table's indexes.
    fn indexes(&self, table: &str) -> Vec<String>;
    /// The nodes of the configuration: id and address.
    fn nodes(&self) -> Vec<(u64, String)>;
    /// The members of the cluster, likewise.
    fn members(&self) -> Vec<(u64, String)>;
    /// The first row ids of a table that begin with `prefix`.
    fn row_ids(&self, table: &str, prefix: &str) -> Vec<String>;
    /// The same for primary keys.
    fn keys(&self, table: &str, prefix: &str) -> Vec<String>;
    /// The values of a column in some rows, which begin with `prefix` if it has texts.
    fn values(&self, table: &str, column: &str, prefix: &str) -> Vec<String>;
    /// The revisions of the latest commands, each with what it did.
    fn revisions(&self) -> Vec<(u64, String)>;
    /// The names of the users.
    fn users(&self) -> Vec<String>;
    /// The databases, with the dropped ones; those of another cluster if the address of a `node` is given.
    fn databases(&self, node: Option<&str>) -> Vec<DatabaseInfo>;
    /// The names of the tables of a database, whichever is selected.
    fn tables_of(&self, database: &str) -> Vec<String>;
}

/// The cluster that the command would use.
pub(super) struct Cluster {
    global: Option<Global>,
}

impl Cluster {
    /// The cluster that is given by the options in `given`, else by the variables, else by the configuration.
    pub(super) fn of(given: &[(&str, String)]) -> Cluster {
        let word = |name: &str| {
            let (_, value) = given.iter().rfind(|(id, _)| id.replace('_', "-") == name)?;
            Some(if name == "local" {
                "--local".into()
            } else {
                format!("--{name}={}", expand(value, |name| std::env::var(name).ok()))
            })
        };
        let words =
            ["endpoints", "local", "context", "database", "config", "ca", "token-file"].into_iter().filter_map(word);
        Cluster { global: Global::read(words).ok().map(|global| Global { is_completing: true, ..global }) }
    }

    /// The same cluster with this database, as if it had been typed, or else the cluster of a `node`.
    fn selecting(&self, database: &str, node: Option<&str>) -> Cluster {
        let mut global = self.global.clone();
        if let Some(global) = &mut global {
            (global.database, global.explicit.database) = (Some(database.into()), true);
            if let Some(node) = node {
                (global.endpoints, global.explicit.endpoints) = (vec![node.into()], true);
            }
        }
        Cluster { global }
    }

    /// Some rows with the `chosen` columns, of which the first, or else the row id, begins with `prefix`.
    fn first_rows(&self, table: &str, prefix: &str, chosen: impl FnOnce(&TableInfo) -> Vec<String>) -> Vec<RowObject> {
        let page = self.ask(async |client| {
            let schema = client.schema(table).await?;
            let mut columns = chosen(&schema);
            let first = schema.columns.iter().find(|column| Some(&column.name) == columns.first());
            // Numbers have no prefix, but the first ones that begin with these digits are next to them.
            let op = if first
                .is_some_and(|first| matches!(first.kind, ColumnType::Int | ColumnType::Float | ColumnType::Decimal(_)))
            {
                Op::Ge
            } else {
                Op::Prefix
            };
            let filters = Filter::new(first.map_or("row_id", |first| &first.name), op, prefix)
                .into_iter()
                .filter(|_| !prefix.is_empty())
                .collect();
            let order = (schema.has_separate_key() && columns == schema.primary_key).then(|| join_list(&columns));
            columns.extend(schema.columns.first().filter(|_| columns.is_empty()).map(|column| column.name.clone()));
            client
                .search(&Search {
                    table: table.into(),
                    filters,
                    columns,
                    order,
                    limit: Some(MAX_ROW_IDS),
                    ..Search::default()
                })
                .next()
                .await
        });
        page.flatten().map(|page| page.rows).unwrap_or_default()
    }

    fn ask<T>(&self, question: impl AsyncFnOnce(Client) -> Result<T, ClientError>) -> Option<T> {
        let mut context = Context::new(self.global.as_ref()?);
        context.timeout = Some(TIMEOUT);
        // A stale read is sufficient, and works without a leader.
        context.level = Level::Stale;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
        let answer = runtime.block_on(async {
            let client = context.client().ok()?;
            tokio::time::timeout(TIMEOUT, question(client)).await.ok()?.ok()
        });
        // Dropping it would wait for pending name lookups.
        runtime.shutdown_background();
        answer
    }
}

impl ClusterNames for Cluster {
    fn tables(&self) -> Vec<String> {
        let list = self.ask(async |client| client.tables().await);
        list.map(|list| list.tables.into_iter().map(|table| table.name).collect()).unwrap_or_default()
    }

    fn columns(&self, table: &str) -> Vec<(String, ColumnType)> {
        if table.is_empty() {
            return Vec::new();
        }
        let table = self.ask(async |client| client.schema(table).await);
        table
            .map(|table| table.columns.into_iter().map(|column| (column.name, column.kind)).collect())
            .unwrap_or_default()
    }

    fn has_ordinary_id(&self, table: &str) -> bool {
        !table.is_empty() && self.ask(async |client| client.schema(table).await).is_some_and(|table| table.ordinary_id)
    }

    fn indexes(&self, table: &str) -> Vec<String> {
        let table = self.ask(async |client| client.schema(table).await);
        table.map(|table| table.indexes.into_iter().map(|index| index.name).collect()).unwrap_or_default()
    }

    fn members(&self) -> Vec<(u64, String)> {
        let status = self.ask(async |client| client.status().await);
        status.map_or_else(
            || self.nodes(),
            |status| status.nodes.into_iter().chain(status.other_nodes).map(|node| (node.id, node.address)).collect(),
        )
    }

    fn row_ids(&self, table: &str, prefix: &str) -> Vec<String> {
        let rows =
            self.first_rows(table, prefix, |schema| schema.id_column().map_or(Vec::new(), |id| vec![id.name.clone()]));
        rows.iter().map(|row| value_text(&row.id)).collect()
    }

    fn keys(&self, table: &str, prefix: &str) -> Vec<String> {
        match self.ask(async |client| client.schema(table).await) {
            Some(schema) if schema.has_separate_key() => {
                let first =
                    if schema.primary_key.len() > 1 { prefix.split(',').next().unwrap_or_default() } else { prefix };
                let key =
                    |row: &RowObject| row.data.iter().map(|(_, value)| value_text(value)).collect::<Vec<_>>().join(",");
                self.first_rows(table, first, |schema| schema.primary_key.clone()).iter().map(key).collect()
            }
            Some(_) => self.row_ids(table, prefix),
            None => Vec::new(),
        }
    }

    fn values(&self, table: &str, column: &str, prefix: &str) -> Vec<String> {
        let values = self
            .first_rows(table, prefix, |_| vec![column.into()])
            .into_iter()
            .flat_map(|row| row.data)
            .map(|(_, value)| value);
        let texts =
            values.filter(|value| !matches!(value, Value::Null | Value::Bytes(_))).map(|value| value_text(&value));
        // A value that begins with @ would be refused.
        BTreeSet::from_iter(texts.filter(|text| (1..=MAX_VALUE_BYTES).contains(&text.len()) && !text.starts_with('@')))
            .into_iter()
            .collect()
    }

    fn revisions(&self) -> Vec<(u64, String)> {
        let commands = self
            .ask(async |client| client.all_commands(None, MAX_REVISIONS, None).await)
            .into_iter()
            .flat_map(|list| list.commands);
        commands.map(|command| (command.revision, format!("{} {}", local(&command.time), describe(&command)))).collect()
    }

    fn users(&self) -> Vec<String> {
        let list = self.ask(async |client| client.users().await);
        list.map(|list| list.users.into_iter().map(|user| user.name).collect()).unwrap_or_default()
    }

    fn databases(&self, node: Option<&str>) -> Vec<DatabaseInfo> {
        self.selecting(DEFAULT_DATABASE, node).ask(async |client| client.databases().await).unwrap_or_default()
    }

    fn tables_of(&self, database: &str) -> Vec<String> {
        self.selecting(database, None).tables()
    }

    fn nodes(&self) -> Vec<(u64, String)> {
        let config = self.global.as_ref().and_then(|global| Config::load(global.config.as_deref(), &[]).ok());
        config.map(|c| c.nodes.into_iter().map(|node| (node.id, node.address)).collect()).unwrap_or_default()
    }
}
