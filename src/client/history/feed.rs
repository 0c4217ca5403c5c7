//! Change feeds: the request, and the lines as they arrive.

use crate::bulk::Stream;
use crate::error::ClientError;
use crate::{Client, Endpoint};
use ddb_protocol::table_path;

/// What to watch.
#[derive(Clone, Debug, Default)]
pub struct Watch {
    /// The table; `None` means all tables.
    pub table: Option<String>,
    /// The filters for its rows.
    pub filters: Vec<String>,
    /// The columns to include; empty means all.
    pub columns: Vec<String>,
    /// The moment after which the feed begins; `None` means now.
    pub since: Option<String>,
    /// Whether to begin with the current rows, unless `since` is given.
    pub initial: bool,
    /// Whether to end at the latest change instead of waiting for more.
    pub ends: bool,
    /// Whether a feed of all tables reports one that was restored or replaced, instead of ending.
    pub reports_replaced: bool,
}

/// An open feed.
pub struct Feed {
    stream: Stream,
    read: Vec<u8>,
}

impl Client {
    /// Opens a feed. The client's deadline applies until it begins.
    ///
    /// # Errors
    /// As for every call; `compacted` if the history does not reach back far enough.
    pub async fn watch(&self, watch: &Watch) -> Result<Feed, ClientError> {
        let path = match &watch.table {
            Some(table) => format!("{}/changes", table_path(table)?),
            None => "/v1/changes".into(),
        };
        let mut request = self.filter_shard(self.get(&path));
        for filter in &watch.filters {
            request = request.param("filter", filter);
        }
        if !watch.columns.is_empty() {
            request = request.param("columns", &ddb_model::column_name::join_list(&watch.columns));
        }
        if let Some(since) = &watch.since {
            request = request.param("since", since);
        }
        if watch.reports_replaced {
            request = request.param("report_replaced", "true");
        }
        for (name, value) in [("initial", watch.initial), ("follow", !watch.ends)] {
            request = request.param(name, if value { "true" } else { "false" });
        }
        Ok(Feed { stream: self.stream(&request, "the feed").await?, read: Vec::new() })
    }
}

impl Feed {
    /// The node that sends the feed.
    pub fn endpoint(&self) -> &Endpoint {
        self.stream.endpoint()
    }

    /// The next line, without its line break; `None` after the last one. An incomplete line is dropped.
    ///
    /// # Errors
    /// The connection was lost, or nothing arrived for too long.
    pub async fn next(&mut self) -> Result<Option<Vec<u8>>, ClientError> {
        let mut searched = 0;
        loop {
            if let Some(end) = self.read[searched..].iter().position(|byte| *byte == b'\n') {
                let rest = self.read.split_off(searched + end + 1);
                let mut line = std::mem::replace(&mut self.read, rest);
                line.pop();
                return Ok(Some(line));
            }
            searched = self.read.len();
            let Some(bytes) = self.stream.next().await? else { return Ok(None) };
            self.read.extend_from_slice(&bytes);
        }
    }
}
