//! The rules for a node's address, `http://host:port` or `https://host:port`, and for the origin of a web site.

use std::net::IpAddr;

const BAD_PORT: &str = "its port is not a number from 1 to 65535";

/// Checks an address and returns it without a trailing slash.
///
/// # Errors
/// The reason, to follow `"…" is not an address: `.
pub fn parse_address(text: &str) -> Result<String, &'static str> {
    let (scheme, rest) = text.split_once("://").ok_or("write http://host:port")?;
    if !matches!(scheme, "http" | "https") {
        return Err("write http://host:port, or https://");
    }
    let rest = rest.strip_suffix('/').unwrap_or(rest);
    let (host, port) = rest.rsplit_once(':').ok_or("it has no port, write http://host:port")?;
    if !is_host(host) {
        return Err("its host is neither a name nor an IP address");
    }
    if is_port(port) { Ok(format!("{scheme}://{host}:{port}")) } else { Err(BAD_PORT) }
}

/// The host and port of an address.
pub fn without_scheme(address: &str) -> &str {
    address.split_once("://").map_or(address, |(_, rest)| rest)
}

/// Whether an address names this machine in a way that needs no lookup, so that no network carries what is sent to it.
pub fn is_loopback(address: &str) -> bool {
    let host = without_scheme(address).rsplit_once(':').map_or("", |(host, _)| host).trim_matches(['[', ']']);
    host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(|ip: IpAddr| ip.to_canonical().is_loopback())
}

/// Checks the address of a web site, `https://host` or `https://host:port`, and returns it as browsers write it.
///
/// # Errors
/// The reason, to follow `"…" is not a site: `.
pub fn parse_site(text: &str) -> Result<String, &'static str> {
    let site = text.strip_suffix('/').unwrap_or(text).to_ascii_lowercase();
    let (scheme, rest) = site.split_once("://").ok_or("write https://host or http://host:port")?;
    let usual = match scheme {
        "https" => ":443",
        "http" => ":80",
        _ => return Err("write https://host or http://host:port"),
    };
    let rest = rest.strip_suffix(usual).unwrap_or(rest);
    let (host, port) = match rest.rsplit_once(':') {
        Some((host, port)) if !rest.ends_with(']') => (host, Some(port)),
        _ => (rest, None),
    };
    if !is_host(host) {
        return Err("its host is neither a name nor an IP address");
    }
    match port.map(is_port) {
        Some(false) => Err(BAD_PORT),
        _ => Ok(format!("{scheme}://{rest}")),
    }
}

fn is_port(port: &str) -> bool {
    port.bytes().all(|b| b.is_ascii_digit()) && port.parse::<u16>().is_ok_and(|port| port > 0)
}

fn is_host(host: &str) -> bool {
    if let Some(inner) = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        return inner.parse::<std::net::Ipv6Addr>().is_ok();
    }
    !host.is_empty() && host.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'.' | b'_'))
}

#[cfg(test)]
mod tests {
    use super::{parse_address, parse_site};

    #[test]
    fn a_site_is_named_as_browsers_do() {
        for (given, site) in [
            ("https://App.example/", "https://app.example"),
            ("https://app.example:443", "https://app.example"),
            ("http://localhost:3000", "http://localhost:3000"),
            ("http://[::1]:80", "http://[::1]"),
            ("http://[::1]:3000", "http://[::1]:3000"),
        ] {
            assert_eq!(parse_site(given).as_deref(), Ok(site));
        }
        for bad in
            ["", "*", "null", "app.example", "localhost:3000", "ftp://a", "https://a/x", "https://a:x", "https://"]
        {
            assert!(parse_site(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn an_address_is_a_host_and_a_port_and_nothing_else() {
        for good in
            ["http://127.0.0.1:8080", "http://node-1.example:1", "http://[::1]:65535", "http://a:80/", "https://a:1"]
        {
            assert_eq!(parse_address(good).as_deref(), Ok(good.trim_end_matches('/')));
        }
        for bad in [
            "",
            "127.0.0.1:8080",
            "http://a",
            "http://:80",
            "http://a:0",
            "http://a:65536",
            "http://a:+1",
            "http://a:80/x",
            "http://u@a:80",
            "http://a b:80",
            "http://[::1:80",
        ] {
            assert!(parse_address(bad).is_err(), "{bad}");
        }
    }
}
