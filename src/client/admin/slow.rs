//! The slow requests of a node.

use reqwest::Method;

use crate::error::ClientError;
use crate::methods::Client;
use crate::transport::Request;
use ddb_protocol::SlowRequests;

impl Client {
    /// The latest slow requests of the answering node.
    ///
    /// # Errors
    /// As every call.
    pub async fn slow(&self) -> Result<SlowRequests, ClientError> {
        self.ask(&Request::read(Method::GET, "/v1/slow")).await
    }
}
