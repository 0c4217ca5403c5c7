//! Which requests the proxy takes, and how their heads change on the way to a node.

use std::net::{Ipv4Addr, Ipv6Addr};

use hyper::header::{CONTENT_LENGTH, EXPECT, HOST, HeaderValue, UPGRADE};
use hyper::http::request::Parts;
use hyper::{HeaderMap, Uri, Version};

use crate::local_server::remove_hop_by_hop;
use crate::transport::CLUSTER_ID;

/// Whether a request names this machine in a way that no web site can. The name of a site may resolve to loopback (DNS
/// rebinding), and a browser then lets its pages use the proxy as their own server.
pub(super) fn has_local_host(headers: &HeaderMap) -> bool {
    let mut hosts = headers.get_all(HOST).iter();
    let host = match (hosts.next().map(HeaderValue::to_str), hosts.next()) {
        (Some(Ok(host)), None) => host,
        // Every browser names a host, but a health check by HTTP/1.0 may not.
        (None, _) => return true,
        _ => return false,
    };
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    };
    match name.strip_prefix('[').and_then(|name| name.strip_suffix(']')) {
        Some(address) => address.parse::<Ipv6Addr>().is_ok(),
        None => name.parse::<Ipv4Addr>().is_ok() || name.eq_ignore_ascii_case("localhost"),
    }
}

/// Removes what concerns only the client's connection, and names the cluster.
pub(super) fn prepare(head: &mut Parts, cluster_id: &HeaderValue) {
    // A request may not choose a host.
    if head.uri.authority().is_some() {
        head.uri = head.uri.path_and_query().cloned().map_or_else(Uri::default, Uri::from);
    }
    head.version = Version::HTTP_11;
    head.extensions.clear();
    let headers = &mut head.headers;
    // A node never takes this upgrade, and its refusal tells a driver what to do.
    let websocket = headers.get(UPGRADE).filter(|protocol| *protocol == "websocket").cloned();
    remove_hop_by_hop(headers);
    headers.extend(websocket.map(|protocol| (UPGRADE, protocol)));
    // hyper has answered the expectation, and states the length of the body itself.
    headers.remove(EXPECT);
    headers.remove(CONTENT_LENGTH);
    headers.entry(CLUSTER_ID).or_insert_with(|| cluster_id.clone());
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_local(hosts: &[&'static str]) -> bool {
        has_local_host(&hosts.iter().map(|host| (HOST, HeaderValue::from_static(host))).collect())
    }

    #[test]
    fn only_localhost_and_addresses_are_local() {
        for host in ["localhost", "LocalHost:80", "127.0.0.1:4000", "192.0.2.7", "[::1]", "[::1]:4000"] {
            assert!(is_local(&[host]), "{host}");
        }
        for host in ["", "shop.test", "localhost.test:80", "127.0.0.1.test", "[shop.test]", "localhost:80@shop.test"] {
            assert!(!is_local(&[host]), "{host}");
        }
        assert!(is_local(&[]) && !is_local(&["localhost", "shop.test"]));
    }
}
