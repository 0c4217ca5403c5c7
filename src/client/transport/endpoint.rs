//! Endpoints: `http://host:port`, `https://host:port`, `host:port`, or `unix:PATH` for a node's local socket.

use std::fmt;
use std::path::Path;

use ddb_model::parse_address;

/// The prefix of the path of a socket.
const SOCKET: &str = "unix:";

/// The address of a node as a client calls it, without a trailing slash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint(String);

/// Why a text is not an endpoint.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("\"{}\" is not an endpoint: {why}", text.escape_debug())]
pub struct BadEndpoint {
    text: String,
    why: &'static str,
}

impl Endpoint {
    /// Parses an endpoint.
    ///
    /// # Errors
    /// The text is not an endpoint; the error says why.
    pub fn parse(text: &str) -> Result<Endpoint, BadEndpoint> {
        if let Some(path) = text.strip_prefix(SOCKET) {
            let bad = || BadEndpoint { text: text.into(), why: "write unix:PATH" };
            return if path.is_empty() { Err(bad()) } else { Ok(Endpoint(text.into())) };
        }
        // The text may contain a password, so the error leaves it out.
        if text.split("://").last().is_some_and(|rest| rest.split('/').next().unwrap_or(rest).contains('@')) {
            let why = "it names a user; log in with: ddb login, and leave the name out";
            return Err(BadEndpoint { text: text.rsplit('@').next().unwrap_or_default().into(), why });
        }
        let full = if text.contains("://") { text.to_string() } else { format!("http://{text}") };
        parse_address(&full).map(Endpoint).map_err(|why| BadEndpoint { text: text.into(), why })
    }

    /// The path of the socket; `None` for other endpoints.
    pub fn socket(&self) -> Option<&Path> {
        self.0.strip_prefix(SOCKET).map(Path::new)
    }

    /// Whether it uses TLS.
    pub fn is_tls(&self) -> bool {
        self.0.starts_with("https://")
    }

    /// The beginning of its URLs.
    pub(crate) fn base(&self) -> &str {
        if self.socket().is_some() { "http://localhost" } else { &self.0 }
    }

    /// Its address: `http://host:port`, or `unix:PATH`.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endpoint_may_leave_out_the_scheme() {
        for (text, wanted) in [
            ("127.0.0.1:8080", "http://127.0.0.1:8080"),
            ("http://db-1.example:80/", "http://db-1.example:80"),
            ("localhost:1", "http://localhost:1"),
            ("[::1]:65535", "http://[::1]:65535"),
            ("unix:/var/lib/ddb/node-1/ddb.sock", "unix:/var/lib/ddb/node-1/ddb.sock"),
        ] {
            assert_eq!(Endpoint::parse(text).unwrap().as_str(), wanted);
        }
    }

    #[test]
    fn what_is_no_endpoint_says_why() {
        for (text, why) in [
            ("ftp://a:1", "write http://host:port"),
            ("a", "no port"),
            ("", "no port"),
            ("http://", "no port"),
            (":80", "neither a name nor an IP"),
            ("a b:80", "neither a name nor an IP"),
            ("u@a:80", "ddb login"),
            ("http://sara:secret@a:80", "\"a:80\" is not an endpoint: it names a user"),
            ("unix:", "write unix:PATH"),
            ("[::g]:80", "neither a name nor an IP"),
            ("a:0", "1 to 65535"),
            ("a:65536", "1 to 65535"),
            ("a:+80", "1 to 65535"),
            ("a:80/v1", "1 to 65535"),
        ] {
            let said = Endpoint::parse(text).unwrap_err().to_string();
            assert!(said.contains(why), "{text}: {said}");
        }
    }
}
