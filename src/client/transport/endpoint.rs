//! Endpoints: `http://host:port`, `https://host:port`, `host:port`, or `unix:PATH` for a node's local socket. That of a
//! database ends with `/db/NAME/`.

use std::borrow::Cow;
use std::fmt;
use std::path::Path;

use ddb_model::{
    Code, DATABASE_PREFIX, DEFAULT_DATABASE, Failure, check_database_name, is_loopback, parse_address,
    split_database_path,
};

/// The prefix of the path of a socket.
const SOCKET: &str = "unix:";

/// The address of a node as a client calls it, perhaps with one of its databases.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// The node's address, followed by the database unless it is a socket.
    text: String,
    node_bytes: usize,
    database: Option<String>,
}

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
            return if path.is_empty() { Err(bad()) } else { Ok(Endpoint::of_node(text.into())) };
        }
        // The text may contain a password, so the error leaves it out.
        if text.split("://").last().is_some_and(|rest| rest.split('/').next().unwrap_or(rest).contains('@')) {
            let why = "it names a user; log in with: ddb login, and leave the name out";
            return Err(BadEndpoint { text: text.rsplit('@').next().unwrap_or_default().into(), why });
        }
        let full = if text.contains("://") { text.to_string() } else { format!("http://{text}") };
        let bad = |why| BadEndpoint { text: text.into(), why };
        let (node, database) = split_address(&full).map_err(bad)?;
        Ok(Endpoint::of_node(parse_address(node).map_err(bad)?).with_database(database))
    }

    /// Parses the address of a node itself, as the cluster stores it.
    ///
    /// # Errors
    /// As `parse`; the text names a database.
    #[doc(hidden)]
    pub fn parse_node(text: &str) -> Result<Endpoint, BadEndpoint> {
        let bad = || BadEndpoint { text: text.into(), why: "it names a database, write http://host:port" };
        Some(Endpoint::parse(text)?).filter(|endpoint| endpoint.database.is_none()).ok_or_else(bad)
    }

    fn of_node(address: String) -> Endpoint {
        Endpoint { node_bytes: address.len(), text: address, database: None }
    }

    /// The database that it names, if any.
    pub fn database(&self) -> Option<&str> {
        self.database.as_deref()
    }

    /// The same node with another database, whose name must be valid, or without one.
    #[doc(hidden)]
    #[must_use]
    pub fn with_database(&self, name: Option<&str>) -> Endpoint {
        debug_assert!(name.is_none_or(|name| check_database_name(name).is_ok()));
        let text = match name.filter(|_| self.socket().is_none()) {
            Some(name) => format!("{}{DATABASE_PREFIX}{name}/", self.node()),
            None => self.node().into(),
        };
        Endpoint { text, node_bytes: self.node_bytes, database: name.map(String::from) }
    }

    /// The address without the database. Logins and certificates belong to that.
    pub(crate) fn node(&self) -> &str {
        &self.text[..self.node_bytes]
    }

    /// The path of the socket; `None` for other endpoints.
    pub fn socket(&self) -> Option<&Path> {
        self.text.strip_prefix(SOCKET).map(Path::new)
    }

    /// Whether it uses TLS.
    pub fn is_tls(&self) -> bool {
        self.text.starts_with("https://")
    }

    /// Whether the network cannot read what is sent to it.
    pub fn is_private(&self) -> bool {
        self.is_tls() || self.socket().is_some() || is_loopback(self.node())
    }

    /// The same endpoint, with TLS unless it is private already. A node with a cluster key takes TLS at any address.
    #[must_use]
    pub fn to_private(&self) -> Endpoint {
        if self.is_private() { self.clone() } else { self.to_tls() }
    }

    /// The same endpoint, with TLS.
    pub(crate) fn to_tls(&self) -> Endpoint {
        Endpoint::of_node(self.node().replacen("http://", "https://", 1)).with_database(self.database())
    }

    /// The beginning of its node's URLs.
    pub(crate) fn origin(&self) -> &str {
        if self.socket().is_some() { "http://localhost" } else { self.node() }
    }

    /// The beginning of its URLs. `default` needs no prefix.
    pub(crate) fn base(&self) -> Cow<'_, str> {
        let node = self.origin();
        match self.database().filter(|name| *name != DEFAULT_DATABASE) {
            Some(name) => format!("{node}{DATABASE_PREFIX}{name}").into(),
            None => node.into(),
        }
    }

    /// Its address: `http://host:port`, `http://host:port/db/NAME/`, or `unix:PATH`.
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

/// Splits an address with a scheme into the node and the database.
fn split_address(address: &str) -> Result<(&str, Option<&str>), &'static str> {
    let host = address.find("://").map_or(0, |scheme_end| scheme_end + "://".len());
    let (node, path) = address.split_at(address[host..].find('/').map_or(address.len(), |slash| host + slash));
    match split_database_path(path) {
        None => Ok((address, None)),
        Some((name, "/")) if check_database_name(name).is_ok() => Ok((node, Some(name))),
        Some((_, "/")) => Err("a database is named by lower-case letters, digits, \"_\" and \"-\""),
        Some(_) => Err("nothing may follow /db/NAME/"),
    }
}

/// The database that all these endpoints name.
///
/// # Errors
/// They name different ones, or only some name one.
#[doc(hidden)]
pub fn common_database(endpoints: &[Endpoint]) -> Result<Option<&str>, Failure> {
    let Some(first) = endpoints.first() else { return Ok(None) };
    match endpoints.iter().find(|other| other.database != first.database) {
        None => Ok(first.database()),
        Some(other) => {
            Err(Failure::new(Code::BadRequest, format!("{first} and {other} do not name the same database"))
                .hint("end all addresses with the same /db/NAME/, or none"))
        }
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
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
            ("db:1/db/shop", "http://db:1/db/shop/"),
            ("https://db:1/db/default//", "https://db:1/db/default/"),
            ("[::1]:65535", "http://[::1]:65535"),
            ("unix:/var/lib/ddb/node-1/ddb.sock", "unix:/var/lib/ddb/node-1/ddb.sock"),
        ] {
            assert_eq!(Endpoint::parse(text).unwrap().as_str(), wanted);
        }
    }

    #[test]
    fn requests_name_the_database_unless_it_is_default() {
        let base = |text: &str, name| Endpoint::parse(text).unwrap().with_database(name).base().into_owned();
        assert_eq!(base("a:1/db/old/", Some("shop")), "http://a:1/db/shop");
        assert_eq!(base("a:1", Some("default")), "http://a:1");
        assert_eq!(base("unix:/db/x/ddb.sock", Some("shop")), "http://localhost/db/shop");
        assert_eq!(base("unix:/db/x/ddb.sock", None), "http://localhost");
    }

    #[test]
    fn only_tls_loopback_and_sockets_are_private() {
        let is_private = |text| Endpoint::parse(text).unwrap().is_private();
        for text in ["https://db1:1", "unix:a", "127.8.0.1:1/db/a", "LocalHost:1", "[::1]:1", "[::ffff:127.0.0.1]:1"] {
            assert!(is_private(text), "{text}");
        }
        for text in ["db1:1", "192.0.2.1:1", "localhost.example:1", "127.0.0.1.example:1", "[2001:db8::1]:1"] {
            assert!(!is_private(text), "{text}");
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
            ("a:80/db/Shop/", "lower-case"),
            ("a:80/db/", "lower-case"),
            ("a:80/db/shop/v1", "nothing may follow"),
            ("http://db/db/shop/", "no port"),
        ] {
            let said = Endpoint::parse(text).unwrap_err().to_string();
            assert!(said.contains(why), "{text}: {said}");
        }
    }
}
