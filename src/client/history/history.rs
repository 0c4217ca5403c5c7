//! The past: the changes of a table, the versions of a row, and undo.

use reqwest::Method;

use crate::Client;
use crate::error::ClientError;
use crate::transport::{Request, Warnings};
use ddb_model::{Code, Failure, WriteOutcome};
use ddb_protocol::{
    CommandList, DroppedTable, HistoryInfo, TableInfo, Undo, UndoProgress, Undone, VersionList, decode, decode_failure,
    decode_versions, row_path, table_path,
};

/// How often in a row an undo is sent again although it has not come further.
const MAX_FRUITLESS_ATTEMPTS: u32 = 3;

impl Client {
    /// The same client, which reads rows as of a moment of the past.
    #[must_use]
    pub fn at(mut self, moment: Option<String>) -> Client {
        self.moment = moment;
        self
    }

    /// The same client, which adds the warnings about its moment to `warnings`.
    #[must_use]
    #[doc(hidden)]
    pub fn collecting(mut self, warnings: Warnings) -> Client {
        self.http.warnings = Some(warnings);
        self
    }

    /// A request for rows as of the client's moment.
    pub(crate) fn past(&self, request: Request) -> Request {
        match &self.moment {
            Some(moment) => request.param("at", moment),
            None => request,
        }
    }

    /// The commands that changed a table, newest first.
    ///
    /// # Errors
    /// As for every call.
    pub async fn commands(
        &self,
        table: &str,
        since: Option<&str>,
        limit: u64,
        cursor: Option<&str>,
    ) -> Result<CommandList, ClientError> {
        self.ask(&self.page(&(table_path(table)? + "/history"), since, limit, cursor)).await
    }

    /// As `commands`, for all tables that the login may read.
    #[doc(hidden)]
    pub async fn all_commands(
        &self,
        since: Option<&str>,
        limit: u64,
        cursor: Option<&str>,
    ) -> Result<CommandList, ClientError> {
        self.ask(&self.page("/v1/history/commands", since, limit, cursor)).await
    }

    /// The latest versions of a row, newest first.
    ///
    /// # Errors
    /// As for every call.
    pub async fn versions(
        &self,
        table: &str,
        row_id: &str,
        since: Option<&str>,
        limit: u64,
        cursor: Option<&str>,
    ) -> Result<VersionList, ClientError> {
        let row_id = &self.canonical_id(table, row_id).await;
        let request = self.with_key_flag(self.page(&(row_path(table, row_id)? + "/history"), since, limit, cursor));
        Ok(decode_versions(&self.call(&request).await?.body)?)
    }

    /// A request for a page of a history.
    fn page(&self, path: &str, since: Option<&str>, limit: u64, cursor: Option<&str>) -> Request {
        let mut request = self.get(path).param("limit", &limit.to_string());
        for (name, value) in [("since", since), ("cursor", cursor)] {
            if let Some(value) = value {
                request = request.param(name, value);
            }
        }
        request
    }

    /// The limits and the extent of the history, and the revision of a moment.
    ///
    /// # Errors
    /// As for every call.
    pub async fn history(&self, at: Option<&str>) -> Result<HistoryInfo, ClientError> {
        let request = self.get("/v1/history");
        self.ask(&if let Some(at) = at { request.param("at", at) } else { request }).await
    }

    /// As `drop_table`; with `purge`, no undo can bring the table back.
    #[doc(hidden)]
    pub async fn drop_or_purge_table(&self, name: &str, purge: bool) -> Result<DroppedTable, ClientError> {
        let request = Request::write(Method::DELETE, table_path(name)?, Vec::new());
        self.ask(&if purge { request.param("purge", "true") } else { request }).await
    }

    /// Sets how much history is kept.
    ///
    /// # Errors
    /// As for every call.
    pub async fn limit_history(&self, keep: Option<&str>, max_mb: Option<u64>) -> Result<(), ClientError> {
        let mut body = serde_json::Map::new();
        if let Some(keep) = keep {
            body.insert("keep".into(), keep.into());
        }
        if let Some(max_mb) = max_mb {
            body.insert("max_mb".into(), max_mb.into());
        }
        let body = serde_json::Value::from(body).to_string();
        self.call(&Request::write(Method::PUT, "/v1/history", body.into_bytes())).await.map(drop)
    }

    /// Reverts changes.
    ///
    /// # Errors
    /// As for every call; `condition_failed` if a row has changed since.
    pub async fn undo(&self, undo: &Undo) -> Result<Undone, ClientError> {
        self.ask(&undo_request(undo)).await
    }

    /// As `undo`, for one that may take long: the client's timeout applies to each step, and `report` is told how far it
    /// has come. If its node is lost, another one continues.
    ///
    /// # Errors
    /// As every call.
    pub async fn undo_reporting(
        &self,
        undo: &Undo,
        mut report: impl FnMut(UndoProgress),
    ) -> Result<Undone, ClientError> {
        let mut request = undo_request(undo).header("accept", "application/x-ndjson".into());
        // Any of its steps may be a large transaction.
        (request.is_large, request.omits_timeout) = (true, self.is_timeout_default);
        // The most rows that were reverted, and how many attempts have not come further.
        let (mut reverted, mut fruitless) = (0, 0);
        // An error of a later attempt says nothing about this one.
        let mut unknown: Option<Failure> = None;
        loop {
            let stream = self.until(self.timeout).stream(&request, "the undo").await;
            let mut stream = stream.map_err(|error| match &unknown {
                Some(earlier) => unfinished(error.failure().unwrap_or(earlier).clone(), reverted),
                None => error,
            })?;
            let mut last = Vec::new();
            let failure = loop {
                match stream.next().await {
                    Ok(Some(bytes)) => last.extend_from_slice(&bytes),
                    Ok(None) => match decode_failure(&last) {
                        Some(failure) => break failure,
                        None => {
                            self.report_warnings(&last);
                            return Ok(decode(&last)?);
                        }
                    },
                    Err(error) => {
                        let lost = error.failure().map(|failure| failure.message.clone()).unwrap_or_default();
                        break Failure::new(Code::Timeout, lost).unknown().hint("run it again to continue");
                    }
                }
                while let Some(end) = last.iter().position(|byte| *byte == b'\n')
                    && let Ok(progress) = serde_json::from_slice::<UndoProgress>(&last[..end])
                {
                    last.drain(..=end);
                    if progress.reverted > reverted {
                        (reverted, fruitless) = (progress.reverted, 0);
                    }
                    report(progress);
                }
            };
            fruitless += 1;
            if !failure.retryable || fruitless > MAX_FRUITLESS_ATTEMPTS {
                return Err(match unknown.filter(|_| failure.fate == WriteOutcome::NotApplied) {
                    Some(_) => unfinished(failure, reverted),
                    None => ClientError::Failed { failure, write: true, tried: Vec::new() },
                });
            }
            unknown = Some(failure).filter(|own| own.fate == WriteOutcome::Unknown && !undo.dry_run).or(unknown);
        }
    }

    /// A table as of the client's moment, or as it is if there is none.
    ///
    /// # Errors
    /// As every call.
    pub async fn table_then(&self, name: &str) -> Result<TableInfo, ClientError> {
        self.ask(&self.past(self.get(&table_path(name)?))).await
    }

    /// As `table_then`, for its schema.
    #[doc(hidden)]
    pub async fn schema_then(&self, name: &str) -> Result<TableInfo, ClientError> {
        self.ask(&self.past(self.schema_request(name)?)).await
    }
}

/// The error of an undo of which an attempt has, or may have, reverted rows.
fn unfinished(failure: Failure, reverted: u64) -> ClientError {
    let mut failure = failure.with_consequence(&format!("at least {reverted} rows were reverted before")).unknown();
    failure.hint.get_or_insert("run it again to continue".into());
    ClientError::Failed { failure, write: true, tried: Vec::new() }
}

fn undo_request(undo: &Undo) -> Request {
    let mut request = Request::write(Method::POST, "/v1/undo", serde_json::to_vec(undo).unwrap_or_default());
    request.is_dry_run = undo.dry_run || undo.sql;
    request
}
