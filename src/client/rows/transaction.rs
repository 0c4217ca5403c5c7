//! Writes of several rows: transactions and bulk changes.

use std::time::Duration;

use reqwest::Method;

use crate::Client;
use crate::error::ClientError;
use crate::transport::Request;
use ddb_model::{Change, Check, Filter, Operation};
use ddb_protocol::{Changed, Page, Transacted, encode_row_body, encode_transaction, table_path};

/// How long an endpoint may be silent before another is tried in parallel: longer than for one write, as a bulk change
/// may concern a million rows.
const HEDGE_AFTER: Duration = Duration::from_secs(10);

/// A bulk change: which rows, and how.
#[derive(Clone, Debug)]
pub struct ChangeRows {
    /// The table.
    pub table: String,
    /// All filters have to pass; without any, all rows are changed.
    pub filters: Vec<Filter>,
    /// The change of each row.
    pub change: Change,
    /// Whether to only check and count.
    pub dry_run: bool,
}

impl Client {
    /// The same client, whose `transact` and `versions` take primary keys in place of row ids.
    #[doc(hidden)]
    #[must_use]
    pub fn by_key(&self, by_key: bool) -> Client {
        Client { by_key, ..self.clone() }
    }

    /// The same client, whose `transact` takes the update of one row, and inserts that if it is missing.
    #[doc(hidden)]
    #[must_use]
    pub fn upserting(&self, upserts: bool) -> Client {
        Client { upserts, ..self.clone() }
    }

    /// The same client, whose `transact` joins an open transaction, as `sql_in_transaction` does.
    #[doc(hidden)]
    #[must_use]
    pub fn joining(&self, transaction: &str) -> Client {
        Client { transaction: Some(transaction.into()), ..self.clone() }
    }

    pub(crate) fn with_key_flag(&self, request: Request) -> Request {
        if self.by_key { request.param("key", "true") } else { request }
    }

    /// Runs a transaction: all operations or none, if the checks hold. With `dry_run` nothing is written.
    ///
    /// # Errors
    /// As every call; the error names the check or operation that failed.
    pub async fn transact(
        &self,
        checks: &[Check],
        operations: &[Operation],
        dry_run: bool,
    ) -> Result<Transacted, ClientError> {
        let (path, body) = ("/v1/transactions", encode_transaction(checks, operations));
        if let Some(id) = &self.transaction {
            let decode = |body: &[u8]| ddb_protocol::decode(body).inspect(|_| self.report_warnings(body));
            let request = self.with_flags(Request::read(Method::POST, path), operations);
            return Box::pin(self.send_once(id, request, body, decode)).await;
        }
        let request = self.with_flags(Request::write(Method::POST, path, body), operations);
        self.ask(&if dry_run { request.param("dry_run", "true") } else { request }).await
    }

    /// Adds the parameters of a transaction. One that writes a single row is a command, whose words a person has typed.
    fn with_flags(&self, request: Request, operations: &[Operation]) -> Request {
        let mut request = self.with_key_flag(request);
        if self.upserts {
            request = request.param("upsert", "true");
        }
        match operations {
            [Operation::Put { cells, .. }] | [Operation::Put { cells, .. }, Operation::Get { .. }] => {
                request.converting(cells)
            }
            _ => request,
        }
    }

    /// Changes all rows that pass the filters.
    ///
    /// # Errors
    /// As every call; some rows may have been changed.
    pub async fn change_rows(&self, rows: &ChangeRows) -> Result<Changed, ClientError> {
        self.patient(HEDGE_AFTER).ask(&self.change_request(rows)?).await
    }

    /// Takes the first `limit` rows that pass, in this order or by row id: changes them, and answers them.
    ///
    /// # Errors
    /// As every call.
    pub async fn take_rows(&self, rows: &ChangeRows, order: Option<&str>, limit: u64) -> Result<Page, ClientError> {
        let mut request = self.change_request(rows)?.param("limit", &limit.to_string());
        if let Some(order) = order {
            request = request.param("order", order);
        }
        self.ask(&request).await
    }

    fn change_request(&self, rows: &ChangeRows) -> Result<Request, ClientError> {
        let path = format!("{}/rows", table_path(&rows.table)?);
        let mut request = match &rows.change {
            Change::Update(cells) => Request::write(Method::PATCH, path, encode_row_body(cells)).converting(cells),
            Change::Delete => Request::write(Method::DELETE, path, Vec::new()),
        };
        request = self.filter_shard(request);
        for filter in &rows.filters {
            request = request.param("filter", &filter.to_string());
        }
        if rows.filters.is_empty() {
            request = request.param("all", "true");
        }
        if rows.dry_run {
            request = request.param("dry_run", "true");
        }
        Ok(request)
    }
}
