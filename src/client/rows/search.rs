//! Searches, and their result in pages.

use std::time::Duration;

use tokio::time::Instant;

use crate::Client;
use crate::error::ClientError;
use crate::transport::{Answer, Request};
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
        if self.done {
            return Ok(None);
        }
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
        let size =
            if *count || self.search.words.is_some() && order.is_none() { self.left } else { self.size.min(self.left) };
        if size < u64::MAX {
            request = request.param("limit", &size.to_string());
        }
        if let Some(cursor) = &self.cursor {
            request = request.param("cursor", cursor);
        }
        let request = self.client.past(self.client.filter_shard(request));
        let mut client = self.client.clone();
        client.deadline = self.time_left.map_or(client.deadline, |left| Instant::now() + left);
        let answer = client.call(&request).await?;
        self.time_left = Some(client.deadline.saturating_duration_since(Instant::now()));
        let page = read_page(&request, &answer)?;
        // Only a page with warnings ends in an array, so no other one is parsed twice.
        if !self.has_warned && answer.body.trim_ascii_end().ends_with(b"]}") {
            self.has_warned = true;
            client.report_warnings(&answer.body);
        }
        self.left = self.left.saturating_sub(page.count);
        self.size = next_size(page.rows.len() as u64, answer.body.len() as u64);
        self.cursor.clone_from(&page.cursor);
        self.done = *count || self.cursor.is_none() || self.left == 0;
        Ok(Some(page))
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
