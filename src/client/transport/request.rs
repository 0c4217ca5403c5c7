//! A request that can be sent to any node, and its answer.

use std::fmt::Write as _;

use bytes::Bytes;
use reqwest::Method;

use ddb_protocol::encode_segment;

/// A request that is the same for every endpoint.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub(crate) method: Method,
    /// The path with the query so far.
    pub(crate) path: String,
    asks: bool,
    pub(crate) headers: Vec<(&'static str, String)>,
    pub(crate) body: Bytes,
    /// Whether it is a write, which has an idempotency key.
    pub(crate) write: bool,
    /// Whether it only asks what a write would do.
    pub(crate) is_dry_run: bool,
    /// Whether it is a large transaction, whose timeout may exceed the usual maximum.
    pub(crate) is_large: bool,
    /// Whether it is sent without a timeout, so that the node's defaults apply.
    pub(crate) omits_timeout: bool,
}

/// The answer of a node.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    /// The command that its writes belong to, if it says.
    pub(crate) command: Option<u64>,
    pub(crate) body: Bytes,
}

impl Request {
    /// A request that changes nothing.
    pub(crate) fn read(method: Method, path: impl Into<String>) -> Request {
        Request {
            method,
            path: path.into(),
            asks: false,
            headers: Vec::new(),
            body: Bytes::new(),
            write: false,
            is_dry_run: false,
            is_large: false,
            omits_timeout: false,
        }
    }

    /// A write with a new idempotency key.
    pub(crate) fn write(method: Method, path: impl Into<String>, body: Vec<u8>) -> Request {
        let mut request = Request::read(method, path);
        request.write = true;
        request.headers.push(("idempotency-key", uuid::Uuid::new_v4().to_string()));
        if !body.is_empty() {
            request.headers.push(("content-type", "application/json".into()));
        }
        request.body = body.into();
        request
    }

    /// Adds a parameter.
    #[must_use]
    pub(crate) fn param(mut self, name: &str, value: &str) -> Request {
        self.path.push(if self.asks { '&' } else { '?' });
        self.asks = true;
        self.is_dry_run |= name == "dry_run";
        // Writing to a String cannot fail.
        let _ = write!(self.path, "{name}={}", encode_segment(value));
        self
    }

    /// Adds a header.
    #[must_use]
    pub(crate) fn header(mut self, name: &'static str, value: String) -> Request {
        self.headers.push((name, value));
        self
    }

    /// The URL of the request at an endpoint, with the timeout for the node.
    pub(crate) fn url(&self, endpoint: &str, timeout: &str) -> String {
        if self.omits_timeout {
            return format!("{endpoint}{}", self.path);
        }
        let sign = if self.asks { '&' } else { '?' };
        format!("{endpoint}{}{sign}timeout={timeout}", self.path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_are_encoded_and_the_time_goes_with_them() {
        let request = Request::read(Method::GET, "/v1/tables/t/rows").param("filter", "a=b&c").param("limit", "7");
        let wanted = "http://a:1/v1/tables/t/rows?filter=a%3Db%26c&limit=7&timeout=5ms";
        assert_eq!(request.url("http://a:1", "5ms"), wanted);
        assert_eq!(Request::read(Method::GET, "/x").url("http://a:1", "5ms"), "http://a:1/x?timeout=5ms");
    }

    #[test]
    fn every_write_has_a_key_of_its_own() {
        let keys: Vec<_> = (0..2).map(|_| Request::write(Method::POST, "/insert", vec![b'{']).headers).collect();
        assert_eq!(keys[0][0].0, "idempotency-key");
        assert_ne!(keys[0], keys[1]);
        assert!(Request::read(Method::GET, "/").headers.is_empty());
    }
}
