//! `--key`: rows that are named by their primary key instead of their row id. The nodes resolve the keys of a write.

use crate::print::value_text;
use ddb_client::{Client, ClientError, Search};
use ddb_model::{Cell, Check, Code, Failure, Filter, Op, Operation, Value, excerpt, split_key};
use ddb_protocol::{RowObject, TableInfo, Transacted};

const CONCURRENT_LOOKUPS: usize = 16;

/// A primary key that is not the row id.
pub(crate) struct PrimaryKey {
    table: String,
    /// Empty if the schema cannot be read here.
    pub(crate) columns: Vec<String>,
}

impl PrimaryKey {
    /// The key of a table if it `is_wanted`; `None` if rows are named by their ids.
    pub(crate) async fn of(client: &Client, table: &str, is_wanted: bool) -> Result<Option<PrimaryKey>, ClientError> {
        let schema = if is_wanted { Some(client.schema(table).await?) } else { None };
        Ok(schema
            .filter(TableInfo::has_separate_key)
            .map(|schema| PrimaryKey { table: table.into(), columns: schema.primary_key }))
    }

    /// As `of`, for a request that the nodes resolve. The table may be new in an open transaction, or not readable.
    pub(crate) async fn for_nodes(
        client: &Client,
        table: &str,
        is_wanted: bool,
    ) -> Result<Option<PrimaryKey>, ClientError> {
        match PrimaryKey::of(client, table, is_wanted).await {
            Err(error) if error.has_code(Code::Forbidden) || error.has_code(Code::TableNotFound) => {
                Ok(Some(PrimaryKey { table: table.into(), columns: Vec::new() }))
            }
            key => key,
        }
    }

    /// The key of a row as `--key` takes it, if the row has these columns.
    pub(crate) fn text(&self, row: &[(String, Value)]) -> Option<String> {
        let value = |column: &String| row.iter().find(|(name, _)| name == column).map(|(_, value)| value_text(value));
        Some(self.columns.iter().map(value).collect::<Option<Vec<_>>>().filter(|values| !values.is_empty())?.join(","))
    }

    /// The filters for a key, whose values are separated by commas. The last value may contain more.
    pub(crate) fn filters(&self, key: &str) -> Result<Vec<Filter>, Failure> {
        let values = split_key(&self.table, &self.columns, key)?;
        self.columns.iter().zip(values).map(|(column, value)| Filter::new(column, Op::Eq, value)).collect()
    }

    /// A key for messages: `user_id=7`.
    pub(crate) fn describe(&self, key: &str) -> String {
        format!("{}={}", if self.columns.is_empty() { "key".into() } else { self.columns.join(",") }, excerpt(key, 80))
    }

    async fn find(&self, client: &Client, key: &str) -> Result<Option<RowObject>, ClientError> {
        let search =
            Search { table: self.table.clone(), filters: self.filters(key)?, limit: Some(2), ..Search::default() };
        let (mut pages, mut rows) = (client.search(&search), Vec::new());
        while let Some(page) = pages.next().await? {
            rows.extend(page.rows);
        }
        if rows.len() > 1 {
            // A column without a type can have both 7 and "7".
            let message = format!("table \"{}\" has several rows with {}", self.table, self.describe(key));
            return Err(Failure::new(Code::BadRequest, message).hint("name one by its row id, or use ddb sql").into());
        }
        Ok(rows.pop())
    }

    /// The error for a key that no row has.
    pub(crate) fn not_found(&self, key: &str) -> ClientError {
        Failure::new(Code::RowNotFound, format!("table \"{}\" has no row with {}", self.table, self.describe(key)))
            .into()
    }

    /// The row with a key.
    pub(crate) async fn row(&self, client: &Client, key: &str) -> Result<RowObject, ClientError> {
        self.find(client, key).await?.ok_or_else(|| self.not_found(key))
    }

    /// Runs operations that have keys in place of row ids.
    pub(crate) async fn transact(
        &self,
        client: &Client,
        checks: &[Check],
        operations: &[Operation],
    ) -> Result<Transacted, ClientError> {
        client.by_key(true).transact(checks, operations, false).await
    }
}

/// The name that a row of an exact table has after an update, as far as the update tells it.
pub(super) async fn renamed_to(client: &Client, update: &Operation) -> Option<String> {
    let Operation::Put { table, row_id, cells, .. } = update else { return None };
    let key = client.schema(table).await.ok().filter(|schema| schema.exact)?.primary_key;
    let word = |(column, old): (&String, &str)| match cells.iter().find(|(name, _)| name == column) {
        None => Some(old.to_string()),
        Some((_, Cell::Text(text))) => Some(text.clone()),
        Some((_, Cell::Exact(value))) => Some(value_text(value)),
        Some(_) => None,
    };
    let words: Vec<String> = key.iter().zip(split_key(table, &key, row_id).ok()?).map(word).collect::<Option<_>>()?;
    (!words.is_empty()).then(|| words.join(","))
}

/// The hint for missing row ids, if one of the first is the primary key of a row.
pub(crate) async fn key_hint(client: &Client, table: &str, row_ids: &[&str]) -> Option<String> {
    let key = PrimaryKey::of(client, table, !row_ids.is_empty()).await.ok()??;
    let lookups =
        row_ids.iter().take(CONCURRENT_LOOKUPS).map(async |row_id| key.row(client, row_id).await.map(|_| row_id));
    let row_id = futures::future::join_all(lookups).await.into_iter().find_map(Result::ok)?;
    Some(format!(
        "table \"{table}\" has a row with {}; add --key to name rows by their primary key",
        key.describe(row_id)
    ))
}

/// Adds `key_hint` to the error of a request for a row id that does not exist, or cannot.
pub(crate) async fn suggest_key<T>(
    client: &Client,
    table: &str,
    row_id: &str,
    mut result: Result<T, ClientError>,
) -> Result<T, ClientError> {
    if let Err(ClientError::Failed { failure, .. }) = &mut result
        && matches!(
            failure.code,
            Code::RowNotFound | Code::ConditionFailed | Code::RevisionMismatch | Code::TypeMismatch
        )
        && let Some(hint) = key_hint(client, table, &[row_id]).await
        && (failure.code == Code::RowNotFound || client.row(table, row_id).await.is_err())
    {
        failure.hint = Some(hint);
    }
    result
}
