//! What release 0.1 exported for the handshake of peers.

use crate::group::Group;

/// The header with the identity of a peer.
pub const PEER_HEADER: &str = "ddb-peer";

impl Group {
    /// This node's value of the header `ddb-peer`.
    #[deprecated(since = "0.2.0", note = "use `greet`")]
    pub fn hello(&self) -> String {
        let mut headers = http::HeaderMap::new();
        self.greet(&mut headers);
        headers.get(PEER_HEADER).and_then(|value| value.to_str().ok()).unwrap_or_default().into()
    }
}
