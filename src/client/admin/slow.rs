//! The slow requests of a node.

use reqwest::Method;

use crate::error::ClientError;
use crate::methods::Client;
use crate::transport::Request;
use ddb_protocol::{SlowEntries, SlowRequests};

const SLOW: &str = "/v1/slow";

impl Client {
    /// The latest slow requests of the answering node.
    ///
    /// # Errors
    /// As every call.
    pub async fn slow(&self) -> Result<SlowRequests, ClientError> {
        self.ask(&Request::read(Method::GET, SLOW)).await
    }

    /// The same with the database of each request.
    #[doc(hidden)]
    pub async fn slow_entries(&self) -> Result<SlowEntries, ClientError> {
        self.ask(&Request::read(Method::GET, SLOW)).await
    }
}
