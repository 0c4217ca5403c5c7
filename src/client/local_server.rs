//! What the two servers on a local port have in common: `proxy` and `dashboard_proxy`.

use std::time::Duration;

use bytes::Bytes;
use hyper::header::{CONNECTION, CONTENT_TYPE, HeaderName, HeaderValue, TRANSFER_ENCODING, UPGRADE};
use hyper::{HeaderMap, Response, StatusCode};
use tokio::net::{TcpListener, TcpStream};

/// The largest body that is buffered, so that it can be sent to another node.
pub(crate) const MAX_BUFFERED: u64 = 1 << 20;

/// Headers that concern one connection, and are not forwarded.
pub(crate) const HOP_BY_HOP: [HeaderName; 3] = [CONNECTION, TRANSFER_ENCODING, UPGRADE];

const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The next connection.
pub(crate) async fn accept(listener: &TcpListener) -> TcpStream {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => return stream,
            // For example, too many open files, which is usually temporary.
            Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
        }
    }
}

pub(crate) fn remove_hop_by_hop(headers: &mut HeaderMap) {
    for name in HOP_BY_HOP {
        headers.remove(name);
    }
}

/// An answer of the server itself.
pub(crate) fn json_response<B: From<Bytes>>(status: StatusCode, json: impl Into<Bytes>) -> Response<B> {
    let mut response = Response::new(B::from(json.into()));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}
