//! Replacing a table's rows all at once: they are imported into a hidden table, which then takes the place of the old
//! one.

use reqwest::Method;

use crate::Client;
use crate::error::ClientError;
use crate::transport::Request;
use ddb_protocol::{Replaced, replacement_path};

impl Client {
    /// Starts an empty replacement for the rows of a table and returns its name.
    ///
    /// # Errors
    /// As every call.
    pub async fn begin_replacement(&self, table: &str) -> Result<String, ClientError> {
        self.begin_replacement_with(table, false).await
    }

    /// As `begin_replacement`. A table with triggers needs `no_triggers`, because they do not fire.
    #[doc(hidden)]
    pub async fn begin_replacement_with(&self, table: &str, no_triggers: bool) -> Result<String, ClientError> {
        let name = format!("import{}", uuid::Uuid::new_v4().simple());
        let request = Request::write(Method::PUT, replacement_path(table, &name)?, Vec::new());
        let request = if no_triggers { request.param("no_triggers", "true") } else { request };
        self.ask::<Replaced>(&request).await.map(|_| name)
    }

    /// Replaces the rows of the table by those of the replacement.
    ///
    /// # Errors
    /// As every call; `revision_mismatch` if the table's schema has changed since.
    pub async fn end_replacement(&self, table: &str, name: &str) -> Result<Replaced, ClientError> {
        let request = Request::write(Method::POST, replacement_path(table, name)?, Vec::new());
        self.ask(&request.param("yes", "true")).await
    }

    /// Removes a replacement.
    ///
    /// # Errors
    /// As every call.
    pub async fn drop_replacement(&self, table: &str, name: &str) -> Result<Replaced, ClientError> {
        self.ask(&Request::write(Method::DELETE, replacement_path(table, name)?, Vec::new())).await
    }
}
