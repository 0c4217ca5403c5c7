//! SQL queries, with rows as they arrive.

use std::time::Duration;

use reqwest::Method;

use crate::Client;
use crate::bulk::{Export, Stream};
use crate::error::ClientError;
use crate::transport::{MAX_NODE_TIMEOUT, Request};
use ddb_model::{Code, ColumnType, Failure, SqlQuery, Value};
use ddb_protocol::{SqlLine, SqlResults, SqlSettings, decode_sql_line, decode_sql_results, encode_sql};

/// The hint for a query that takes too long.
const MORE_TIME: &str = "ask for less, or give it more time: --timeout 60s";
const NO_MORE_TIME: &str = "ask for less: a query gets at most 60 s, even with a longer --timeout";

/// A streamed answer to a query.
pub struct SqlAnswer {
    stream: Export,
    /// Received data without a complete line.
    held: Vec<u8>,
    /// The names of the columns.
    pub columns: Vec<String>,
    /// Warnings about the result, known after the last row.
    pub warnings: Vec<String>,
    /// The line with the columns.
    head: Vec<u8>,
    rows: Vec<Vec<Value>>,
    ended: bool,
}

impl Client {
    /// Runs a query on the first node that answers. The answer has to begin before the client's deadline.
    ///
    /// # Errors
    /// As every call.
    pub async fn sql(&self, query: &SqlQuery) -> Result<SqlAnswer, ClientError> {
        let read = Request::read(Method::POST, "/v1/sql").param("format", "jsonl");
        let mut request =
            self.past(self.at_level(self.filter_shard(read))).header("content-type", "application/json".into());
        request.body = encode_sql(query, false, SqlSettings::default()).into();
        if self.endpoints.all().len() > 1 {
            // A query may need all the time, so first make sure that the node is not silent.
            self.call(&Request::read(Method::GET, "/livez")).await?;
        }
        // Only one node runs the query, with all the remaining time.
        let mut alone = self.clone();
        alone.patience = self.timeout;
        let stream = alone.stream(&request, "the answer").await.map_err(|error| late(error, self.timeout))?;
        SqlAnswer::begin(stream).await
    }
}

impl Client {
    /// Runs statements that may write, all or none; with `dry_run` nothing is written. The second result is the
    /// unparsed JSON answer.
    ///
    /// # Errors
    /// As every call.
    pub async fn sql_write(&self, query: &SqlQuery, dry_run: bool) -> Result<(SqlResults, String), ClientError> {
        self.sql_write_with(query, SqlSettings::default(), dry_run).await
    }

    /// As `sql_write`, under these settings.
    #[doc(hidden)]
    pub async fn sql_write_with(
        &self,
        query: &SqlQuery,
        settings: SqlSettings,
        dry_run: bool,
    ) -> Result<(SqlResults, String), ClientError> {
        let request = Request::write(Method::POST, "/v1/sql", encode_sql(query, true, settings));
        let request = if dry_run { request.param("dry_run", "true") } else { request };
        let answer = self.call_transaction(&request).await?;
        let results = decode_sql_results(&answer.body).map_err(ClientError::from)?;
        Ok((results, String::from_utf8_lossy(&answer.body).into_owned()))
    }
}

/// The error of a query that has timed out, with the timeout that the user gave: the node gets slightly less.
pub(crate) fn late(error: ClientError, time: Duration) -> ClientError {
    match error {
        ClientError::Failed { failure, write, mut tried } if failure.code == Code::Timeout => {
            tried.retain(|tried| tried.reason != failure.message);
            let message = format!("the query did not finish within {} s", time.min(MAX_NODE_TIMEOUT).as_secs_f64());
            let hint = if time < MAX_NODE_TIMEOUT { MORE_TIME } else { NO_MORE_TIME };
            ClientError::Failed { failure: Failure { message, ..failure }.hint(hint), write, tried }
        }
        other => other,
    }
}

impl SqlAnswer {
    /// Reads the columns of an answer.
    pub(crate) async fn begin(stream: Stream) -> Result<SqlAnswer, ClientError> {
        let (held, head, columns, warnings, rows) = Default::default();
        let mut answer = SqlAnswer { stream: stream.read_ahead(), held, head, columns, warnings, rows, ended: false };
        while answer.columns.is_empty() && !answer.ended {
            answer.take().await?;
        }
        Ok(answer)
    }

    /// The name and type of each column; `Any` for a computed one.
    #[doc(hidden)]
    pub fn typed_columns(&self) -> Vec<(String, ColumnType)> {
        let head: serde_json::Value = serde_json::from_slice(&self.head).unwrap_or_default();
        let kind = |index: usize| head["columns"][index]["type"].as_str().and_then(ColumnType::parse);
        let typed = |(index, name): (usize, &String)| (name.clone(), kind(index).unwrap_or(ColumnType::Any));
        self.columns.iter().enumerate().map(typed).collect()
    }

    /// The next rows; `None` after the last.
    ///
    /// # Errors
    /// The error that ended the answer early: the rows received are incomplete.
    pub async fn next(&mut self) -> Result<Option<Vec<Vec<Value>>>, ClientError> {
        while self.rows.is_empty() {
            if self.ended {
                return Ok(None);
            }
            self.take().await?;
        }
        Ok(Some(std::mem::take(&mut self.rows)))
    }

    /// Reads the next part of the stream.
    async fn take(&mut self) -> Result<(), ClientError> {
        let Some(bytes) = self.stream.next().await? else {
            let message = "the answer ended early";
            return Err(ClientError::from(Failure::new(Code::Internal, message).hint("ask again")));
        };
        self.held.extend_from_slice(&bytes);
        let whole = self.held.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
        let lines: Vec<u8> = self.held.drain(..whole).collect();
        for line in lines.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()) {
            match decode_sql_line(line).map_err(ClientError::from)? {
                SqlLine::Columns(columns) => (self.columns, self.head) = (columns, line.to_vec()),
                SqlLine::Row(row) => self.rows.push(row),
                SqlLine::End(warnings) => (self.ended, self.warnings) = (true, warnings),
                SqlLine::Failed(failure) => return Err(failure.into()),
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeout_beyond_the_limit_of_nodes_names_that_limit() {
        let error = ClientError::Failed { failure: Failure::new(Code::Timeout, ""), write: false, tried: Vec::new() };
        let ClientError::Failed { failure, .. } = late(error, Duration::from_secs(300)) else {
            panic!("another error")
        };
        assert_eq!(failure.message, "the query did not finish within 60 s");
        assert!(failure.hint.unwrap().contains("at most 60 s"));
    }
}
