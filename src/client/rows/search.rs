//! Searches, and their result in pages.

use std::time::Duration;

use tokio::time::Instant;

use super::view_rows::ViewRows;
use crate::bulk::Stream;
use crate::error::ClientError;
use crate::sql::late;
use crate::transport::{Answer, MAX_NODE_TIMEOUT, Opened, Request};
use crate::{Client, SqlAnswer};
use ddb_model::Filter;
use ddb_protocol::{Page, table_path};

/// The most rows of the first page.
const FIRST_PAGE: u64 = 250;
const SMALLEST_PAGE: u64 = 16;
const LARGEST_PAGE: u64 = 8_000;

/// The approximate size of a page: large enough to be worth a request, small enough for memory.
const PAGE_BYTES: u64 = 1 << 20;

/// The options of a search.
#[derive(Clone, Debug, Default)]
pub struct Search {
    /// The table.
    pub table: String,
    /// All filters have to pass.
    pub filters: Vec<Filter>,
    /// The words that a row must have. Without an order, the best rows come first, and all in one page.
    pub words: Option<String>,
    /// The columns to return; all if empty.
    pub columns: Vec<String>,
    /// The order, such as `a,-b`; by default the row id.
    pub order: Option<String>,
    /// The most rows.
    pub limit: Option<u64>,
    /// Whether each page explains how its rows were found.
    pub explain: bool,
    /// Whether only the number of rows is requested: one page without rows.
    pub count: bool,
}

/// The pages of a search.
pub struct Pages<'a> {
    client: &'a Client,
    search: &'a Search,
    /// The first page, if `view_rows` has received it.
    first: Option<Page>,
    cursor: Option<String>,
    left: u64,
    size: u64,
    done: bool,
    /// Whether a page had a warning. Later ones would repeat it with other values.
    has_warned: bool,
    /// The client's time that was left after the last page. It does not run while the caller uses that.
    time_left: Option<Duration>,
}

impl Client {
    /// Starts a search. The rows come in pages, in the requested order or by row id. Each page is consistent in itself;
    /// changes between two pages are visible in the later one.
    pub fn search<'a>(&'a self, search: &'a Search) -> Pages<'a> {
        let left = search.limit.unwrap_or(u64::MAX);
        Pages {
            client: self,
            search,
            first: None,
            cursor: None,
            left,
            size: FIRST_PAGE,
            done: left == 0,
            has_warned: false,
            time_left: None,
        }
    }
}

impl Pages<'_> {
    /// The next page; `None` after the last.
    ///
    /// # Errors
    /// As every call.
    pub async fn next(&mut self) -> Result<Option<Page>, ClientError> {
        if self.done || self.first.is_some() {
            return Ok(self.first.take());
        }
        let request = self.request(self.page_size())?;
        let mut client = self.client.clone();
        client.deadline = self.time_left.map_or(client.deadline, |left| Instant::now() + left);
        let answer = client.call(&request).await?;
        self.accept_page(&client, &request, &answer).map(Some)
    }

    /// Sends the first request of a search that may name a view, and returns its rows if it does. The rows of a table come
    /// from `next`. The limit must not be 0.
    ///
    /// # Errors
    /// As every call.
    #[doc(hidden)]
    pub async fn view_rows(&mut self) -> Result<Option<ViewRows>, ClientError> {
        let client = self.client;
        let mut request = self.request(self.left)?.header("prefer", "views=read".into());
        if self.page_size() < self.left {
            request = request.header("prefer", format!("max-page-size={}", self.page_size()));
        }
        let mut query_time = client.timeout;
        if client.is_timeout_default {
            request = request.header("prefer", "long-query".into());
            query_time = MAX_NODE_TIMEOUT;
        }
        match client.call_or_begin(&request).await? {
            Opened::Whole(answer) => {
                self.first = Some(self.accept_page(client, &request, &answer)?);
                Ok(None)
            }
            Opened::Lines(response, endpoint) => {
                let answer = SqlAnswer::begin(Stream::of_query(response, endpoint, query_time)).await;
                Ok(Some(ViewRows::new(answer.map_err(|error| late(error, query_time))?, client.warn)))
            }
        }
    }

    /// The most rows of the next page.
    fn page_size(&self) -> u64 {
        let Search { words, order, count, .. } = self.search;
        if *count || words.is_some() && order.is_none() { self.left } else { self.size.min(self.left) }
    }

    fn request(&self, limit: u64) -> Result<Request, ClientError> {
        let Search { table, filters, columns, order, explain, count, .. } = self.search;
        let mut request = self.client.get(&format!("{}/rows", table_path(table)?));
        for filter in filters {
            request = request.param("filter", &filter.to_string());
        }
        if let Some(words) = &self.search.words {
            request = request.param("match", words);
        }
        if let Some(order) = order {
            request = request.param("order", order);
        }
        if *explain {
            request = request.param("explain", "1");
        }
        if !columns.is_empty() {
            request = request.param("columns", &ddb_model::column_name::join_list(columns));
        }
        if *count {
            request = request.param("count", "1");
        }
        if limit < u64::MAX {
            request = request.param("limit", &limit.to_string());
        }
        if let Some(cursor) = &self.cursor {
            request = request.param("cursor", cursor);
        }
        Ok(self.client.past(self.client.filter_shard(request)))
    }

    /// Reads a page, and notes where the next one begins.
    fn accept_page(&mut self, client: &Client, request: &Request, answer: &Answer) -> Result<Page, ClientError> {
        self.time_left = Some(client.deadline.saturating_duration_since(Instant::now()));
        let page = read_page(request, answer)?;
        // Only a page with warnings ends in an array, so no other one is parsed twice.
        if !self.has_warned && answer.body.trim_ascii_end().ends_with(b"]}") {
            self.has_warned = true;
            client.report_warnings(&answer.body);
        }
        self.left = self.left.saturating_sub(page.count);
        self.size = next_size(page.rows.len() as u64, answer.body.len() as u64);
        self.cursor.clone_from(&page.cursor);
        self.done = self.search.count || self.cursor.is_none() || self.left == 0;
        Ok(page)
    }
}

/// Neither generic nor async, so that rows are decoded with this crate's optimization, not that of the caller.
fn read_page(request: &Request, answer: &Answer) -> Result<Page, ClientError> {
    crate::methods::read(request, answer)
}

/// The size of the next page, when `rows` rows had `bytes` bytes.
fn next_size(rows: u64, bytes: u64) -> u64 {
    (rows.max(1) * PAGE_BYTES / bytes.max(1)).clamp(SMALLEST_PAGE, LARGEST_PAGE)
}

#[cfg(test)]
mod tests {
    use super::next_size;

    #[test]
    fn pages_grow_and_shrink_with_the_rows() {
        assert_eq!(next_size(500, 50_000), 8_000);
        assert_eq!(next_size(500, 1 << 20), 500);
        assert_eq!(next_size(500, 500 << 20), 16);
        assert_eq!(next_size(0, 60), 8_000);
    }
}
