//! `--key` of get, update and delete: rows that are named by their primary key instead of their row id.

use futures::{StreamExt as _, TryStreamExt as _, stream};

use crate::print::value_text;
use ddb_client::{Client, ClientError, Search};
use ddb_model::{Check, Code, Failure, Filter, Op, Operation, Part, excerpt};
use ddb_protocol::{RowObject, TableInfo, Transacted};

const CONCURRENT_LOOKUPS: usize = 16;

/// A primary key that is not the row id.
pub(crate) struct PrimaryKey {
    table: String,
    columns: Vec<String>,
}

impl PrimaryKey {
    /// The key of a table if it `is_wanted`; `None` if rows are named by their ids.
    pub(crate) async fn of(client: &Client, table: &str, is_wanted: bool) -> Result<Option<PrimaryKey>, ClientError> {
        let schema = if is_wanted { Some(client.schema(table).await?) } else { None };
        Ok(schema
            .filter(TableInfo::has_separate_key)
            .map(|schema| PrimaryKey { table: table.into(), columns: schema.primary_key }))
    }

    /// The filters for a key, whose values are separated by commas. The last value may contain more.
    pub(crate) fn filters(&self, key: &str) -> Result<Vec<Filter>, Failure> {
        let values: Vec<&str> = key.splitn(self.columns.len(), ',').collect();
        if values.len() < self.columns.len() {
            let message = format!("the primary key of table \"{}\" has {} columns", self.table, self.columns.len());
            return Err(Failure::new(Code::BadRequest, message).hint(format!("write it as {}", self.columns.join(","))));
        }
        self.columns.iter().zip(values).map(|(column, value)| Filter::new(column, Op::Eq, value)).collect()
    }

    /// A key for messages: `user_id=7`.
    pub(crate) fn describe(&self, key: &str) -> String {
        format!("{}={}", self.columns.join(","), excerpt(key, 80))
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

    /// Looks up the rows with these keys, and runs `write` with the conditions that they still have them. It starts over
    /// if one has not. `None` if no row was found.
    pub(crate) async fn transact(
        &self,
        client: &Client,
        keys: &[&str],
        write: impl AsyncFn(Vec<Check>) -> Result<Transacted, ClientError>,
    ) -> Result<Option<Transacted>, ClientError> {
        let client = &client.linearizable();
        let check = async |key: &&str| {
            let (table, filters) = (self.table.clone(), self.filters(key)?);
            let row_id = self.find(client, key).await?.map(|row| value_text(&row.id));
            Ok::<_, ClientError>(row_id.map(|row_id| Check { table, row_id, exists: None, revision: None, filters }))
        };
        loop {
            let checks: Vec<_> = stream::iter(keys).map(&check).buffered(CONCURRENT_LOOKUPS).try_collect().await?;
            let checks: Vec<Check> = checks.into_iter().flatten().collect();
            let count = checks.len();
            if count == 0 {
                return Ok(None);
            }
            // The user's own conditions come after these.
            let is_outdated = |failure: &Failure| {
                failure.code == Code::ConditionFailed
                    && matches!(failure.part(), Some((Part::Condition(at), _)) if at < count)
            };
            match write(checks).await {
                Err(error) if error.failure().is_some_and(is_outdated) => {}
                result => return result.map(Some),
            }
        }
    }

    /// Deletes the rows with these keys in one transaction; `None` if there are none.
    pub(crate) async fn delete(&self, client: &Client, keys: &[&str]) -> Result<Option<Transacted>, ClientError> {
        let delete = |check: &Check| Operation::Delete {
            table: self.table.clone(),
            row_id: check.row_id.clone(),
            if_exists: true,
        };
        let write = async |checks: Vec<Check>| {
            client.transact(&checks, &checks.iter().map(delete).collect::<Vec<_>>(), false).await
        };
        self.transact(client, keys, write).await
    }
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
