//! Keeps commands from running the actions of foreign keys after a shell's `PRAGMA foreign_keys = OFF`. Only SQL can
//! send that setting, so a command is refused if an action would change a row. The check precedes the write, and does
//! not see a row that another client adds in between.

use std::collections::BTreeSet;

use super::bulk::DEFAULT_TIMEOUT;
use super::condition::send;
use super::primary_key::PrimaryKey;
use crate::context::Context;
use crate::error::{CliError, usage};
use crate::print::value_text;
use ddb_client::Search;
use ddb_model::column_name::quote;
use ddb_model::{
    Cell, Code, Failure, Operation, PutMode, SqlParams, SqlQuery, Value, decode_base64, normalize_name, sql_literal,
};
use ddb_protocol::{ForeignKeyInfo, RowObject, TableInfo};

/// How many parent rows one query names.
const PARENTS_PER_QUERY: usize = 100;

/// What a command does to a row.
#[derive(Clone, Copy)]
pub(crate) enum Edit<'a> {
    Delete,
    Update(&'a [(String, Cell)]),
    Replace(&'a [(String, Cell)]),
}

/// A row that a command is about to change.
struct EditedRow<'a> {
    table: &'a TableInfo,
    row: RowObject,
    edit: Edit<'a>,
}

impl EditedRow<'_> {
    fn value(&self, column: &str) -> &Value {
        let found = self.row.data.iter().find(|(name, _)| name.eq_ignore_ascii_case(column));
        found.map_or(&self.row.id, |(_, value)| value)
    }

    /// The values of a key, in a form that is the same in a parent and its child.
    fn key(&self, columns: &[String]) -> Vec<String> {
        columns.iter().map(|column| value_text(self.value(column)).to_ascii_lowercase()).collect()
    }

    /// Whether the row loses its value in a column.
    fn loses(&self, column: &str) -> bool {
        let (Edit::Update(cells) | Edit::Replace(cells)) = self.edit else { return true };
        match cells.iter().find(|(name, _)| column.eq_ignore_ascii_case(&normalize_name(name))) {
            Some((_, Cell::Text(text))) => *text != value_text(self.value(column)),
            Some((_, Cell::Exact(value))) => value != self.value(column),
            Some(_) => true,
            None => {
                let mut kept = self.table.primary_key.iter().chain(self.table.generated.iter().map(|own| &own.name));
                let is_kept = column == "id" || kept.any(|name| name.eq_ignore_ascii_case(column));
                matches!(self.edit, Edit::Replace(_)) && !is_kept
            }
        }
    }

    /// Whether the change starts the action of a key, for any rows that refer to this one.
    fn starts_action(&self, key: &ForeignKeyInfo) -> bool {
        has_action(key, &self.table.name, self.edit) && key.references.iter().any(|column| self.loses(column))
    }

    /// The condition of SQL that finds this row, as `parent`, by these columns.
    fn condition(&self, columns: &[String]) -> String {
        let equals = |column: &String| format!("parent.{} IN ({})", quote(column), self.literals(column));
        columns.iter().map(equals).collect::<Vec<_>>().join(" AND ")
    }

    /// The list of SQL with both readings of a value, as a blob arrives as base64.
    fn literals(&self, column: &str) -> String {
        let value = self.value(column);
        let blob = decode_base64(&value_text(value)).map_or(Value::Null, Value::Bytes);
        format!("{}, {}", sql_literal(value), sql_literal(&blob))
    }
}

/// The actions that must not run.
pub(crate) struct DisabledActions<'a> {
    /// All tables; none while foreign keys are on.
    tables: Vec<TableInfo>,
    context: &'a Context,
}

impl<'a> DisabledActions<'a> {
    /// Asks the cluster only if foreign keys are off.
    pub(crate) async fn of(context: &'a Context) -> Result<DisabledActions<'a>, CliError> {
        let is_off = context.sql_settings.is_some_and(|settings| settings.key_mode.is_off);
        let tables = if is_off { context.client()?.tables().await?.tables } else { Vec::new() };
        Ok(DisabledActions { tables, context })
    }

    /// The table with this name, if a key has a disabled action for such a change of its rows.
    pub(crate) fn parent(&self, name: &str, edit: Edit<'_>) -> Option<&TableInfo> {
        let mut keys = self.tables.iter().flat_map(|child| &child.foreign_keys);
        self.table(name).filter(|table| keys.any(|key| has_action(key, &table.name, edit)))
    }

    /// Checks a change of the rows with these ids, or primary keys.
    pub(crate) async fn check_named(
        &self,
        table: &str,
        names: &[&str],
        by_key: bool,
        edit: Edit<'_>,
    ) -> Result<(), CliError> {
        let Some(table) = self.parent(table, edit) else { return Ok(()) };
        let key = PrimaryKey::for_nodes(&self.context.client()?, &table.name, by_key).await?;
        let mut rows = Vec::new();
        for name in names {
            rows.extend(self.read(table, key.as_ref(), name).await?.map(|row| EditedRow { table, row, edit }));
        }
        self.check(&rows).await
    }

    /// Checks a change of the rows that a search finds.
    pub(super) async fn check_found(&self, search: &Search, edit: Edit<'_>) -> Result<(), CliError> {
        let Some(table) = self.parent(&search.table, edit) else { return Ok(()) };
        let client = self.context.client_for(DEFAULT_TIMEOUT)?.linearizable();
        let mut pages = client.search(search);
        let mut rows = Vec::new();
        while let Some(page) = pages.next().await? {
            rows.extend(page.rows.into_iter().map(|row| EditedRow { table, row, edit }));
        }
        self.check(&rows).await
    }

    /// Checks the operations of one transaction.
    pub(crate) async fn check_operations(&self, operations: &[Operation]) -> Result<(), CliError> {
        let mut rows = Vec::new();
        for operation in operations {
            let edit = match operation {
                Operation::Get { .. } | Operation::Put { mode: PutMode::Insert, .. } => continue,
                Operation::Put { mode: PutMode::Replace, cells, .. } => Edit::Replace(cells),
                Operation::Put { cells, .. } => Edit::Update(cells),
                Operation::Delete { .. } => Edit::Delete,
            };
            let (name, row_id) = operation.place();
            let child = self.table(name).filter(|table| !table.foreign_keys.is_empty());
            if let Some(table) = self.parent(name, edit).or(child) {
                rows.extend(self.read(table, None, row_id).await?.map(|row| EditedRow { table, row, edit }));
            }
        }
        self.check(&rows).await
    }

    fn table(&self, name: &str) -> Option<&TableInfo> {
        self.tables.iter().find(|table| table.name.eq_ignore_ascii_case(&normalize_name(name)))
    }

    /// A row as the open transaction sees it, if there is one.
    async fn read(
        &self,
        table: &TableInfo,
        key: Option<&PrimaryKey>,
        name: &str,
    ) -> Result<Option<RowObject>, CliError> {
        let client = self.context.client()?.linearizable();
        let found = match key {
            _ if self.context.transaction.is_some() => {
                let get = [Operation::Get { table: table.name.clone(), row_id: name.into() }];
                let done = send(&client, key, &[], &get, self.context).await;
                done.map(|done| done.results.into_iter().find_map(|outcome| outcome.row))
            }
            Some(key) => key.row(&client, name).await.map(Some).map_err(CliError::from),
            None => client.row(&table.name, name).await.map(Some).map_err(CliError::from),
        };
        match found {
            Err(error) if error.has_code(Code::RowNotFound) => Ok(None),
            found => found,
        }
    }

    async fn check(&self, rows: &[EditedRow<'_>]) -> Result<(), CliError> {
        for child in &self.tables {
            for key in &child.foreign_keys {
                self.check_key(&child.name, key, rows).await?;
            }
        }
        Ok(())
    }

    /// Refuses if the rows have more children than the command itself deletes or gives another parent.
    async fn check_key(&self, child: &str, key: &ForeignKeyInfo, rows: &[EditedRow<'_>]) -> Result<(), CliError> {
        let parents: Vec<_> = rows.iter().filter(|row| row.starts_action(key)).collect();
        let lost_keys: BTreeSet<_> = parents.iter().map(|row| row.key(&key.references)).collect();
        let detached: BTreeSet<String> = rows
            .iter()
            .filter(|row| row.table.name == child && lost_keys.contains(&row.key(&key.columns)))
            .filter(|row| key.columns.iter().any(|column| row.loses(column)))
            .map(|edited| value_text(&edited.row.id))
            .collect();
        let mut children = 0;
        for batch in parents.chunks(PARENTS_PER_QUERY) {
            children += match self.count(children_query(child, key, batch)).await {
                // The open transaction has dropped the child.
                Err(error) if error.has_code(Code::TableNotFound) => 0,
                Err(error) if error.has_code(Code::Forbidden) => {
                    self.context.warn(&format!("foreign keys are off, but actions on table \"{child}\" still run"));
                    return Ok(());
                }
                count => count?,
            };
            if children > detached.len() {
                return Err(usage(
                    format!("foreign keys are off, but this command would run their actions on table \"{child}\""),
                    "write it in SQL, or allow the actions with PRAGMA foreign_keys = ON;",
                ));
            }
        }
        Ok(())
    }

    /// Runs a query for one number.
    async fn count(&self, text: String) -> Result<usize, CliError> {
        let query = SqlQuery { text, params: SqlParams::Listed(Vec::new()) };
        let rows: Vec<Vec<Value>> = match &self.context.transaction {
            Some(transaction) => {
                let (answer, _) = transaction.execute(&query, false, self.context).await?;
                answer.results.into_iter().flat_map(|result| result.rows).collect()
            }
            None => {
                let client = self.context.client_for(DEFAULT_TIMEOUT)?.linearizable();
                client.sql(&query).await?.next().await?.unwrap_or_default()
            }
        };
        match rows.concat()[..] {
            [Value::Int(count)] => Ok(count as usize),
            _ => Err(Failure::internal("the node has not counted the rows".to_string()).into()),
        }
    }
}

/// The query for the number of rows that refer to `parents`.
fn children_query(child: &str, key: &ForeignKeyInfo, parents: &[&EditedRow<'_>]) -> String {
    let pairs = key.references.iter().zip(&key.columns);
    let joins: Vec<_> = pairs.map(|(to, from)| format!("parent.{} = child.{}", quote(to), quote(from))).collect();
    let condition = if let [column] = key.references.as_slice() {
        // One list is looked up, where many alternatives would scan the table.
        let literals: Vec<_> = parents.iter().map(|row| row.literals(column)).collect();
        format!("parent.{} IN ({})", quote(column), literals.join(", "))
    } else {
        parents.iter().map(|row| row.condition(&key.references)).collect::<Vec<_>>().join(" OR ")
    };
    format!(
        "SELECT count(*) FROM {} AS parent JOIN {} AS child ON {} WHERE {condition}",
        quote(&key.table),
        quote(child),
        joins.join(" AND ")
    )
}

/// Whether a key changes its own rows after such a change in the table `parent`.
fn has_action(key: &ForeignKeyInfo, parent: &str, edit: Edit<'_>) -> bool {
    let action = if matches!(edit, Edit::Delete) { &key.on_delete } else { &key.on_update };
    key.enforced && key.table.eq_ignore_ascii_case(parent) && !matches!(action.as_str(), "no-action" | "restrict")
}
