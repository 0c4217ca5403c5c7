//! The handshake of two nodes: their identities, and the protocols and editions that they know.
//!
//! Both then use the newest protocol that both know.

use http::{HeaderMap, HeaderName, HeaderValue};

use ddb_model::{Edition, NEWEST_EDITION, OLDEST_EDITION, parse_address};

/// The protocol of the last release, which every peer speaks, as it knows the oldest edition.
pub(super) const OLDEST_PROTOCOL: u32 = 9;
/// The newest protocol that this release speaks. Each new edition may need a new one.
const NEWEST_PROTOCOL: u32 = if cfg!(feature = "next-edition") { 11 } else { 10 };

/// The protocols that a node knows: `9-10`.
const SPEAKS: HeaderName = HeaderName::from_static("ddb-peer-speaks");
/// The editions that it knows: `7-8`.
const EDITIONS: HeaderName = HeaderName::from_static("ddb-peer-editions");

/// The version of the header `PEER`.
const PEER_FORMAT: &str = "3";
/// A node's identity: that version, the id of its disk, the instance of its data directory, the cluster's name.
const PEER: HeaderName = HeaderName::from_static("ddb-peer");
/// Its address.
const ADDRESS: HeaderName = HeaderName::from_static("ddb-peer-address");
/// The random id of its cluster.
const CLUSTER: HeaderName = HeaderName::from_static("ddb-peer-cluster");
/// Present if the node has no data and belongs to no cluster yet.
const WAITS: HeaderName = HeaderName::from_static("ddb-peer-waits");
/// The member that the node has stored at the address which it dials.
const EXPECTS: HeaderName = HeaderName::from_static("ddb-peer-expects");
/// In a probe: the new address at which that member has appeared.
const SEEN_AT: HeaderName = HeaderName::from_static("ddb-peer-seen-at");
/// Present if its cluster has a leader.
const LED: HeaderName = HeaderName::from_static("ddb-peer-led");

/// A node's description of itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Hello {
    /// The id of its disk.
    pub(crate) id: u64,
    /// Its data directory's own random name.
    pub(crate) instance: String,
    /// The cluster's name.
    pub(crate) cluster: String,
    pub(crate) knows: Knows,
    /// Its address, if it announces one.
    pub(crate) address: Option<String>,
    /// The cluster's random id, if it is known.
    pub(crate) cluster_id: Option<String>,
    /// Whether it has no data, and belongs to no cluster yet.
    pub(crate) waits: bool,
    /// The id of the member that it has stored at the address which it dials.
    pub(crate) expects: Option<u64>,
    /// In a probe: the new address at which that member has appeared.
    pub(crate) seen_at: Option<String>,
    /// Whether its cluster has a leader.
    pub(crate) has_leader: bool,
}

impl Hello {
    /// Reads the headers; `None` if they are not those of a node.
    pub(crate) fn read(headers: &HeaderMap) -> Option<Hello> {
        let text = |name: HeaderName| headers.get(name).and_then(|value| value.to_str().ok());
        let mut words = text(PEER)?.splitn(4, ' ');
        words.next().filter(|format| *format == PEER_FORMAT)?;
        Some(Hello {
            id: words.next()?.parse().ok()?,
            instance: words.next()?.into(),
            cluster: words.next()?.into(),
            knows: Knows::read(headers),
            address: text(ADDRESS).and_then(|address| parse_address(address).ok()),
            cluster_id: text(CLUSTER).map(String::from),
            waits: headers.contains_key(WAITS),
            expects: text(EXPECTS).and_then(|node| node.parse().ok()),
            seen_at: text(SEEN_AT).and_then(|address| parse_address(address).ok()),
            has_leader: headers.contains_key(LED),
        })
    }

    /// Writes the headers.
    pub(crate) fn write(&self, headers: &mut HeaderMap) {
        let mut put = |name, value: &str| {
            // The configuration only accepts names and addresses that are valid in headers.
            if let Ok(value) = HeaderValue::from_str(value) {
                headers.insert(name, value);
            }
        };
        put(PEER, &format!("{PEER_FORMAT} {} {} {}", self.id, self.instance, self.cluster));
        self.address.iter().for_each(|address| put(ADDRESS, address));
        self.cluster_id.iter().for_each(|id| put(CLUSTER, id));
        self.expects.iter().for_each(|node| put(EXPECTS, &node.to_string()));
        self.seen_at.iter().for_each(|address| put(SEEN_AT, address));
        if self.has_leader {
            put(LED, "1");
        }
        if self.waits {
            put(WAITS, "1");
        }
        self.knows.write(headers);
    }
}

/// The newest protocol and edition that a node knows, or that two nodes have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Knows {
    pub(crate) protocol: u32,
    pub(crate) edition: u32,
}

impl Knows {
    /// For this node; `edition` is the newest one if it simulates an earlier release.
    pub(crate) fn own(edition: Option<u32>) -> Knows {
        let edition = edition.unwrap_or(NEWEST_EDITION);
        Knows { protocol: NEWEST_PROTOCOL - (NEWEST_EDITION - edition), edition }
    }

    /// Reads a peer's headers.
    pub(crate) fn read(headers: &HeaderMap) -> Knows {
        let newest = |name| {
            let value: &HeaderValue = headers.get(name)?;
            value.to_str().ok()?.rsplit('-').next()?.parse().ok()
        };
        Knows { protocol: newest(SPEAKS).unwrap_or_default(), edition: newest(EDITIONS).unwrap_or(Edition::INITIAL.0) }
    }

    /// Writes the headers.
    pub(crate) fn write(self, headers: &mut HeaderMap) {
        let mut put = |name, first: u32, newest: u32| {
            // Digits and a hyphen are valid in headers.
            if let Ok(value) = HeaderValue::from_str(&format!("{first}-{newest}")) {
                headers.insert(name, value);
            }
        };
        put(SPEAKS, OLDEST_PROTOCOL, self.protocol);
        put(EDITIONS, OLDEST_EDITION, self.edition);
    }

    /// The newest protocol and edition that both nodes know.
    pub(crate) fn common(self, other: Knows) -> Knows {
        Knows { protocol: self.protocol.min(other.protocol), edition: self.edition.min(other.edition) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_says_who_it_is() {
        let hello = Hello {
            id: 3,
            instance: "x".into(),
            cluster: "a-b.c".into(),
            knows: Knows::own(None),
            address: Some("http://a:1".into()),
            cluster_id: Some("y".into()),
            waits: true,
            expects: Some(2),
            seen_at: Some("http://b:2".into()),
            has_leader: true,
        };
        let mut headers = HeaderMap::new();
        hello.write(&mut headers);
        assert_eq!(Hello::read(&headers), Some(hello));
        assert_eq!(headers[PEER], "3 3 x a-b.c");
        headers.insert(PEER, HeaderValue::from_static("3 three x demo"));
        assert_eq!(Hello::read(&headers), None);
    }

    #[test]
    fn two_nodes_use_the_newest_that_both_know() {
        let own = Knows::own(None);
        let mut headers = HeaderMap::new();
        own.write(&mut headers);
        assert_eq!(Knows::read(&headers), own);
        let last = Knows { protocol: OLDEST_PROTOCOL, edition: OLDEST_EDITION };
        assert_eq!(own.common(Knows::own(Some(OLDEST_EDITION))), last);
        headers.insert(SPEAKS, HeaderValue::from_static("3-99"));
        assert_eq!(own.common(Knows::read(&headers)), own);
        assert!(Knows::read(&HeaderMap::new()).edition < OLDEST_EDITION, "a peer that does not say is refused");
    }
}
