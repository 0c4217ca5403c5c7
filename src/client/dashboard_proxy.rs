//! Serves the dashboard of a cluster on a local port, and forwards its requests to the nodes.
//!
//! So the browser does not have to reach or trust the nodes. Everybody on this machine can read the static files of the
//! page, which are fetched without the login. All other requests require the key in the link. It follows `#`, so that
//! it is not sent to servers or written to logs.
//!
//! Paths are forwarded as they are, so the page chooses its database as it does on a node.

use std::convert::Infallible;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::header::{
    AUTHORIZATION, CONTENT_LENGTH, COOKIE, HOST, HeaderName, HeaderValue, ORIGIN, REFERER, TRANSFER_ENCODING,
};
use hyper::http::request::Parts;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{HeaderMap, Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use super::{Client, Endpoint, read_only_failure};
use crate::local_server::{HOP_BY_HOP, MAX_BUFFERED, accept, json_response, remove_hop_by_hop};
use crate::transport::{Http, OTHER_CLUSTER, is_misdirected};
use ddb_model::{DATABASE_PREFIX, check_database_name, split_database_path};

/// How long a node may be silent before the next one is asked as well. The page waits three seconds for its status.
const SILENCE: Duration = Duration::from_secs(2);

/// The endpoints for copied commands: the one that answered; if it was learned, also those that the user gave, for
/// which the login is stored.
const ENDPOINTS: HeaderName = HeaderName::from_static("ddb-endpoints");

/// Headers that concern the site of the page, and are not forwarded.
const OWN: [HeaderName; 5] = [HOST, AUTHORIZATION, COOKIE, ORIGIN, REFERER];

/// The dashboard of a cluster, on a local port.
pub struct DashboardProxy {
    listener: TcpListener,
    address: SocketAddr,
    key: String,
    client: Client,
    /// The endpoints that the user gave.
    given: Vec<Endpoint>,
}

impl DashboardProxy {
    /// Binds a free port. `given` are the endpoints that the user gave; the client may have learned others.
    ///
    /// # Errors
    /// No port can be bound.
    pub async fn new(client: Client, given: &[Endpoint]) -> io::Result<DashboardProxy> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let address = listener.local_addr()?;
        let key = uuid::Uuid::new_v4().simple().to_string();
        Ok(DashboardProxy { listener, address, key, client, given: given.to_vec() })
    }

    /// The link to the dashboard of the client's database, which is valid until this process ends.
    pub fn link(&self) -> String {
        let endpoints = self.client.endpoints.all();
        let database = endpoints.first().and_then(Endpoint::database);
        let prefix = database.map_or(String::new(), |name| format!("{DATABASE_PREFIX}{name}"));
        format!("http://{}{prefix}/#key={}", self.address, self.key)
    }

    /// Serves requests for ever.
    pub async fn serve(self) {
        let relay = Arc::new(self);
        loop {
            tokio::spawn(relay.clone().connection(accept(&relay.listener).await));
        }
    }

    async fn connection(self: Arc<DashboardProxy>, stream: TcpStream) {
        let service = service_fn(move |request| {
            let relay = self.clone();
            async move { Ok::<_, Infallible>(relay.answer(request).await) }
        });
        let connection = http1::Builder::new().timer(TokioTimer::new()).serve_connection(TokioIo::new(stream), service);
        // It is no error if the browser disconnects.
        let _ = connection.await;
    }

    async fn answer(&self, request: Request<Incoming>) -> Response<reqwest::Body> {
        // Protects against DNS rebinding: the name of another site may resolve to this machine.
        if request.headers().get(HOST).is_none_or(|host| host.as_bytes() != self.address.to_string().as_bytes()) {
            return refusal(StatusCode::FORBIDDEN, "forbidden", "open the link that ddb dashboard printed");
        }
        if matches!(*request.method(), Method::GET | Method::HEAD) && is_file(route(request.uri().path())) {
            return self.read(&self.client.http.clone().with(None), &request.into_parts().0).await;
        }
        if !self.has_key(request.headers()) {
            let message = "this link is no longer valid; open the latest link that ddb dashboard printed";
            return refusal(StatusCode::UNAUTHORIZED, "unauthenticated", message);
        }
        self.pass_on(request).await
    }

    fn has_key(&self, headers: &HeaderMap) -> bool {
        let given = headers.get(AUTHORIZATION).map_or(&b""[..], HeaderValue::as_bytes);
        let given = given.strip_prefix(b"Bearer ").unwrap_or_default();
        // The comparison takes the same time wherever the first difference is.
        given.len() == self.key.len() && given.iter().zip(self.key.bytes()).fold(0, |sum, (a, b)| sum | (a ^ b)) == 0
    }

    /// Sends the request to the node that answered last, or to the next one if it cannot be reached.
    async fn pass_on(&self, request: Request<Incoming>) -> Response<reqwest::Body> {
        let (head, body) = request.into_parts();
        if head.method.is_safe() {
            return self.read(&self.client.http, &head).await;
        }
        let length = head.headers.get(CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok());
        let has_body = length != Some(0) && (length.is_some() || head.headers.contains_key(TRANSFER_ENCODING));
        let (mut kept, mut stream) = (Bytes::new(), None);
        if has_body && length.is_some_and(|length: u64| length <= MAX_BUFFERED) {
            match body.collect().await {
                Ok(body) => kept = body.to_bytes(),
                Err(_) => return refusal(StatusCode::BAD_REQUEST, "bad_request", "the body did not arrive whole"),
            }
        } else if has_body {
            stream = Some(reqwest::Body::wrap(body));
        }
        if let Some(context) = self.client.read_only.as_deref().filter(|_| !only_reads(&head, &kept)) {
            return refusal(StatusCode::FORBIDDEN, "forbidden", &read_only_failure(context).message);
        }
        let endpoints = self.client.endpoints.all();
        let (nodes, first) = (endpoints.len(), self.client.first.load(Ordering::Relaxed));
        let path = head.uri.path_and_query().map_or("/", |path| path.as_str());
        let mut why = String::new();
        for index in (0..nodes).map(|next| (first + next) % nodes) {
            let endpoint = &endpoints[index];
            let verified = match self.client.http.verify(endpoint, SILENCE).await {
                Ok(verified) => verified,
                Err(reason) => {
                    why = format!("{endpoint}: {reason}");
                    continue;
                }
            };
            let streams = stream.is_some();
            let body = stream.take().unwrap_or_else(|| kept.clone().into());
            let url = format!("{}{path}", endpoint.origin());
            let request = self.client.http.request(head.method.clone(), url, &verified).headers(passed(&head.headers));
            match if has_body { request.body(body) } else { request }.send().await {
                Ok(answer) => return self.answered(index, endpoint, answer),
                Err(error) => {
                    why = format!("{}: {error}", endpoints[index]);
                    // A request that may have arrived must not be repeated, and a stream cannot be.
                    if streams || !error.is_connect() {
                        self.client.first.store((index + 1) % nodes, Ordering::Relaxed);
                        break;
                    }
                }
            }
        }
        refusal(StatusCode::BAD_GATEWAY, "unreachable", &why)
    }

    /// Sends a request that changes nothing to the node that answered last. If it is silent, it may be frozen: then the
    /// next one is asked as well, and the first answer counts.
    async fn read(&self, http: &Http, head: &Parts) -> Response<reqwest::Body> {
        let endpoints = self.client.endpoints.all();
        let (nodes, first) = (endpoints.len(), self.client.first.load(Ordering::Relaxed));
        let path = head.uri.path_and_query().map_or("/", |path| path.as_str());
        let send = |endpoint| async move {
            let verified = http.verify(endpoint, self.client.timeout).await?;
            let request = http.request(head.method.clone(), format!("{}{path}", endpoint.origin()), &verified);
            let answer = request.headers(passed(&head.headers)).send().await.map_err(|error| error.to_string())?;
            if is_misdirected(&answer) { Err(OTHER_CLUSTER.to_string()) } else { Ok(answer) }
        };
        let ask = |index: usize| {
            let sent = send(&endpoints[index]);
            async move { (index, sent.await) }
        };
        let mut rest = (0..nodes).map(|next| (first + next) % nodes);
        let (mut asked, mut why) = (FuturesUnordered::new(), String::new());
        loop {
            asked.extend(rest.next().map(ask));
            match timeout(SILENCE, asked.next()).await {
                Ok(Some((index, Ok(answer)))) => return self.answered(index, &endpoints[index], answer),
                Ok(Some((index, Err(error)))) => why = format!("{}: {error}", endpoints[index]),
                Ok(None) => return refusal(StatusCode::BAD_GATEWAY, "unreachable", &why),
                Err(_) => {}
            }
        }
    }

    /// The answer of the node with this index, which is asked first from now on.
    fn answered(&self, index: usize, own: &Endpoint, answer: reqwest::Response) -> Response<reqwest::Body> {
        self.client.first.store(index, Ordering::Relaxed);
        let mut answer = Response::from(answer);
        let headers = answer.headers_mut();
        OWN.iter().for_each(|name| drop(headers.remove(name)));
        remove_hop_by_hop(headers);
        let given = self.given.iter().filter(|_| self.given.iter().all(|given| given.node() != own.node()));
        let all: Vec<&str> = [own].into_iter().chain(given).map(Endpoint::node).collect();
        if let Ok(all) = HeaderValue::try_from(all.join(",")) {
            headers.insert(ENDPOINTS, all);
        }
        answer
    }
}

/// A path without its database, if that has a valid name.
fn route(path: &str) -> &str {
    split_database_path(path).filter(|(name, _)| check_database_name(name).is_ok()).map_or(path, |(_, route)| route)
}

/// Whether a path is that of the page or of one of its files. Only plain names pass, as the URL parser resolves many
/// spellings of `..` before the request is sent.
fn is_file(path: &str) -> bool {
    let is_word =
        |word: &str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    let name = path.strip_prefix("/dashboard/").and_then(|name| name.split_once('.'));
    path == "/" || name.is_some_and(|(stem, extension)| is_word(stem) && is_word(extension))
}

/// The headers to forward to a node. Those that begin with `sec-` are sent only by browsers.
fn passed(headers: &HeaderMap) -> HeaderMap {
    let is_own = |name: &HeaderName| OWN.contains(name) || HOP_BY_HOP.contains(name) || name == CONTENT_LENGTH;
    let wanted = |name: &HeaderName| !is_own(name) && !name.as_str().starts_with("sec-");
    headers.iter().filter(|(name, _)| wanted(name)).map(|(name, value)| (name.clone(), value.clone())).collect()
}

/// An error in the format of the API.
fn refusal(status: StatusCode, code: &str, message: &str) -> Response<reqwest::Body> {
    let body = serde_json::json!({"error": {"code": code, "message": message, "retryable": true}}).to_string();
    json_response(status, body)
}

/// Whether a POST certainly changes nothing.
fn only_reads(head: &Parts, body: &[u8]) -> bool {
    match route(head.uri.path()) {
        "/v1/sql" => serde_json::from_slice::<serde_json::Value>(body).is_ok_and(|query| query["write"] != true),
        path => matches!(path, "/v1/verify" | "/v1/import/preview"),
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};

    use super::*;
    use crate::Credential;
    use ddb_model::Level;

    #[tokio::test]
    async fn files_are_fetched_without_the_login() {
        let node = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let endpoints = [Endpoint::parse(&node.local_addr().unwrap().to_string()).unwrap()];
        let client = Client::new(&endpoints, Duration::from_secs(60), Level::Linearizable).unwrap();
        let proxy = DashboardProxy::new(client.with_login(Credential::new("secret", None)), &endpoints).await.unwrap();
        let (address, key) = (proxy.address, proxy.key.clone());
        tokio::spawn(proxy.serve());
        let mut connections = Vec::new();
        for (path, has_login) in [
            ("/", false),
            ("/dashboard/app.js", false),
            ("/v1/tables", true),
            ("/db/shop/", false),
            ("/db/shop/dashboard/app.js", false),
            ("/db/shop/v1/tables", true),
        ] {
            let mut browser = TcpStream::connect(address).await.unwrap();
            let request = format!("GET {path} HTTP/1.1\r\nhost: {address}\r\nauthorization: Bearer {key}\r\n\r\n");
            browser.write_all(request.as_bytes()).await.unwrap();
            let (mut forwarded, mut head) = (BufReader::new(node.accept().await.unwrap().0), String::new());
            while forwarded.read_line(&mut head).await.unwrap() > 2 {}
            assert_eq!(head.contains("authorization"), has_login, "{head}");
            connections.push((browser, forwarded));
        }
    }
}
