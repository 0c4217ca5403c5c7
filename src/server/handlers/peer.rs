//! The route for peers: checks the peer, and passes its connection to the group.

use hyper::header::{CONNECTION, HeaderValue, UPGRADE};
use hyper_util::rt::TokioIo;
use warp::reply::Response;

use crate::app::App;
use crate::request::RequestContext;
use crate::response::reply;
use ddb_model::{Code, Failure};
use ddb_tls::Shown;

/// The protocol after the upgrade.
const PROTOCOL: &str = "ddb-peer";

/// `GET /peer` with `Upgrade: ddb-peer`.
pub(crate) async fn connect(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    if ask.transport != Shown::ClusterKey && app.group.peers_need_key() {
        let message = "this cluster takes only nodes that have its cluster key";
        return Err(Failure::new(Code::Forbidden, message).hint("copy cluster.key from another node's machine"));
    }
    app.group.check_peer_address(&ask.headers).await?;
    let peer = app.group.check_peer(&ask.headers)?;
    let named =
        ask.headers.get(UPGRADE).is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(PROTOCOL.as_bytes()));
    let (true, Some(upgrade)) = (named, ask.upgrade) else {
        return Err(Failure::new(Code::BadRequest, "this route is for peers, with Upgrade: ddb-peer"));
    };
    let (group, ending) = (app.group.clone(), app.ending.clone());
    ddb_world::spawn(async move {
        match upgrade.await {
            Ok(io) => group.serve_peer(peer, TokioIo::new(io), ending).await,
            Err(error) => tracing::debug!(?peer, %error, "a peer left before its connection was its own"),
        }
    });
    let mut response = reply::text(101, "");
    response.headers_mut().insert(CONNECTION, HeaderValue::from_static("upgrade"));
    response.headers_mut().insert(UPGRADE, HeaderValue::from_static(PROTOCOL));
    app.group.greet(response.headers_mut());
    Ok(response)
}
