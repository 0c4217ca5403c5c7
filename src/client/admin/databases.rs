//! The calls that list, create and drop databases.

use reqwest::Method;
use serde_json::json;

use crate::Client;
use crate::error::ClientError;
use crate::transport::Request;
use ddb_protocol::{DatabaseInfo, DatabaseInfoList, encode_body, encode_segment};

const DATABASES: &str = "/v1/databases";

fn database_path(name: &str) -> String {
    format!("{DATABASES}/{}", encode_segment(name))
}

impl Client {
    /// The databases that the client's user may know of, by name, with `default` and the dropped ones.
    ///
    /// # Errors
    /// As for every call.
    pub async fn databases(&self) -> Result<Vec<DatabaseInfo>, ClientError> {
        self.ask(&self.get(DATABASES)).await.map(|DatabaseInfoList { databases }| databases)
    }

    /// Creates an empty database.
    ///
    /// # Errors
    /// As for every call.
    pub async fn create_database(&self, name: &str) -> Result<DatabaseInfo, ClientError> {
        self.ask(&Request::write(Method::POST, DATABASES, encode_body(&json!({ "name": name })))).await
    }

    /// Drops a database. Its data is kept for seven days.
    ///
    /// # Errors
    /// As for every call.
    pub async fn drop_database(&self, name: &str) -> Result<DatabaseInfo, ClientError> {
        self.ask(&Request::write(Method::DELETE, database_path(name), Vec::new())).await
    }

    /// Brings a dropped database back.
    ///
    /// # Errors
    /// As for every call.
    pub async fn undrop_database(&self, name: &str) -> Result<DatabaseInfo, ClientError> {
        self.ask(&Request::write(Method::PATCH, database_path(name), encode_body(&json!({ "dropped": false })))).await
    }

    /// Removes a dropped database with its data.
    ///
    /// # Errors
    /// As for every call.
    pub async fn purge_database(&self, name: &str) -> Result<DatabaseInfo, ClientError> {
        self.ask(&Request::write(Method::DELETE, database_path(name), Vec::new()).param("purge", "true")).await
    }
}
