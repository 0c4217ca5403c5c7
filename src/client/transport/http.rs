//! The HTTP connections of a client, and the login that is sent with each request.

use std::collections::BTreeSet;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use reqwest::header::{AUTHORIZATION, HeaderValue};
use reqwest::{Method, RequestBuilder};

use super::identity::{CLUSTER_ID, OTHER_CLUSTER, Pinning, await_id};
use crate::Endpoint;
use ddb_model::io_message;
use ddb_tls::{ClientConfig, Connector, explained};

/// How long an idle connection is kept. Nodes close idle connections after 620 s at the earliest.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// The longest socket path that the system accepts.
const LONGEST_SOCKET: usize = if cfg!(target_os = "linux") { 107 } else { 103 };

/// A token, and the endpoints to which it may be sent.
#[derive(Clone)]
pub struct Credential {
    value: HeaderValue,
    /// `None` means all.
    endpoints: Option<Arc<RwLock<Vec<Endpoint>>>>,
}

impl Credential {
    /// A token for these endpoints, or for all; `None` if the text is invalid in a header. It is only sent to those
    /// that are private, unless the client is [`insecure`](crate::Client::insecure).
    pub fn new(token: &str, endpoints: Option<&[Endpoint]>) -> Option<Credential> {
        let mut value = HeaderValue::try_from(format!("Bearer {token}")).ok()?;
        // Keeps the token out of logs.
        value.set_sensitive(true);
        let endpoints = endpoints.map(|known| Arc::new(RwLock::new(known.to_vec())));
        Some(Credential { value, endpoints })
    }

    /// Whether a request to the endpoint would need the token, and the network could read it there.
    pub fn would_leak_to(&self, endpoint: &Endpoint) -> bool {
        !endpoint.is_private() && self.is_for(endpoint)
    }

    fn is_for(&self, endpoint: &Endpoint) -> bool {
        let known = self.endpoints.as_ref().map(|known| known.read());
        known.is_none_or(|known| known.iter().any(|own| own.node() == endpoint.node()))
    }

    /// The token may also be sent to `members`, if it may be sent to `teller`, which named them. Each is still verified
    /// before every request.
    fn extend(&self, teller: &Endpoint, members: &[Endpoint]) {
        let Some(known) = self.endpoints.as_ref().filter(|_| self.is_for(teller)) else { return };
        let mut known = known.write();
        let new: Vec<Endpoint> = members.iter().filter(|member| !known.contains(member)).cloned().collect();
        known.extend(new);
    }

    /// The value of `Authorization`.
    pub fn header(&self) -> &HeaderValue {
        &self.value
    }
}

/// Warnings that are shown later, each once. Clones share them.
#[derive(Clone, Default)]
pub struct Warnings(Arc<Mutex<BTreeSet<String>>>);

impl Warnings {
    /// Adds a warning.
    pub fn push(&self, text: &str) {
        self.0.lock().insert(text.into());
    }

    /// Removes and returns all warnings.
    pub fn take(&self) -> BTreeSet<String> {
        std::mem::take(&mut *self.0.lock())
    }
}

/// The HTTP client; clones share connections.
#[derive(Clone)]
pub(crate) struct Http {
    client: reqwest::Client,
    /// The same trust, for the connections of the proxy.
    pub(crate) tls: Connector,
    credential: Option<Credential>,
    /// Whether the login may cross a network without TLS.
    pub(crate) insecure: bool,
    pub(crate) pinning: Arc<Pinning>,
    /// Collects the `ddb-warning` headers of answers, which only nodes of release 0.7 send.
    pub(crate) warnings: Option<Warnings>,
}

/// An endpoint that may get a request now.
pub(crate) struct Verified<'a> {
    endpoint: &'a Endpoint,
    /// The cluster id that it has shown; `None` if it was given.
    id: Option<String>,
}

impl Http {
    /// A client for `endpoints`; establishing a connection may take up to `connect`. A local socket must be the only
    /// endpoint.
    pub(crate) fn new(endpoints: &[Endpoint], connect: Duration, trusted: ClientConfig) -> reqwest::Result<Http> {
        let tls = Connector::new(trusted.clone(), false);
        let builder = reqwest::Client::builder()
            // Without it, a node of release 0.7 refuses whole rows with a column `row_id`.
            .user_agent(concat!("ddb/", env!("CARGO_PKG_VERSION")))
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none())
            .connect_timeout(connect)
            .pool_idle_timeout(IDLE_TIMEOUT)
            .tls_backend_preconfigured(trusted);
        let builder = match endpoints.iter().find_map(Endpoint::socket) {
            Some(socket) => builder.unix_socket(short_socket_path(socket)),
            None => builder,
        };
        Ok(Http {
            client: builder.build()?,
            tls,
            credential: None,
            insecure: false,
            pinning: Arc::new(Pinning::new(endpoints)),
            warnings: None,
        })
    }

    /// The same client with a login.
    pub(crate) fn with(self, credential: Option<Credential>) -> Http {
        Http { credential, ..self }
    }

    /// The login may also be sent to the members that `teller` named, if it may be sent to `teller`.
    pub(super) fn extend_login(&self, teller: &Endpoint, members: &[Endpoint]) {
        if let Some(credential) = &self.credential {
            credential.extend(teller, members);
        }
    }

    fn would_leak_to(&self, endpoint: &Endpoint) -> bool {
        !self.insecure && self.credential.as_ref().is_some_and(|credential| credential.would_leak_to(endpoint))
    }

    /// Checks that the login can go to an endpoint, and that this was given, or belongs to the same cluster; the error is
    /// the reason.
    pub(crate) async fn verify<'a>(&self, endpoint: &'a Endpoint, timeout: Duration) -> Result<Verified<'a>, String> {
        if self.would_leak_to(endpoint) {
            return Err("a token is only sent there over TLS; write https://".into());
        }
        if self.pinning.is_given(endpoint) {
            return Ok(Verified { endpoint, id: None });
        }
        let id = self.pinning.id().ok_or("the id of the cluster is not known")?;
        let result = tokio::time::timeout(timeout, Box::pin(self.compare_id(endpoint, &id))).await;
        let result = result.unwrap_or_else(|_| Err("no answer in time".into()));
        self.pinning.record(endpoint, result.is_ok());
        result.map(|()| Verified { endpoint, id: Some(id) })
    }

    async fn compare_id(&self, endpoint: &Endpoint, id: &str) -> Result<(), String> {
        let send = || self.client.get(format!("{}/livez", endpoint.base())).send();
        let shown = await_id(send).await.map_err(|error| reason(&error))?;
        let (shown, response) = shown.ok_or("the node there shows no cluster id")?;
        if shown != id {
            return Err(OTHER_CLUSTER.into());
        }
        // Once the body is read, the request can use the same connection.
        response.bytes().await.map(drop).map_err(|error| reason(&error))
    }

    /// A request to an endpoint, with the login if it may be sent there.
    pub(crate) fn request(&self, method: Method, url: String, target: &Verified<'_>) -> RequestBuilder {
        let mut request = self.client.request(method, url);
        // Another cluster may take the address between the check and the request.
        if let Some(id) = &target.id {
            request = request.header(CLUSTER_ID, id);
        }
        self.authorize(request, target.endpoint)
    }

    fn authorize(&self, request: RequestBuilder, endpoint: &Endpoint) -> RequestBuilder {
        // The members of the cluster may have joined the login's endpoints since `verify`.
        let may_send = |credential: &&Credential| credential.is_for(endpoint) && !self.would_leak_to(endpoint);
        match self.credential.as_ref().filter(may_send) {
            Some(credential) => request.header(AUTHORIZATION, credential.value.clone()),
            None => request,
        }
    }
}

/// Why a request failed.
pub(crate) fn reason(error: &reqwest::Error) -> String {
    if error.is_timeout() && error.source().is_some() {
        "no connection in time".into()
    } else {
        innermost_reason(error)
    }
}

/// The innermost cause, which is the specific one: `Connection refused (os error 111)`.
pub(crate) fn innermost_reason(error: &(dyn Error + 'static)) -> String {
    if let Some(said) = explained(error) {
        return said;
    }
    let mut cause = error;
    while let Some(inner) = cause.source() {
        cause = inner;
    }
    io_message(&cause.to_string()).to_lowercase()
}

/// A path that the system accepts for a socket whose own path is too long: through its open directory.
pub fn short_socket_path(socket: &Path) -> PathBuf {
    if socket.as_os_str().len() <= LONGEST_SOCKET {
        return socket.into();
    }
    let (Some(directory), Some(name)) = (socket.parent(), socket.file_name()) else { return socket.into() };
    match std::fs::File::open(directory) {
        Ok(open) => {
            use std::os::fd::IntoRawFd as _;
            // The directory stays open until the process ends, because the client may connect at any time.
            PathBuf::from(format!("/proc/self/fd/{}", open.into_raw_fd())).join(name)
        }
        Err(_) => socket.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_token_is_refused_before_a_connection_that_the_network_could_read() {
        let endpoints = [Endpoint::parse("db1.invalid:1").unwrap()];
        let verify = async |insecure| {
            let client = crate::Client::new(&endpoints, Duration::from_secs(1), Default::default()).unwrap();
            client.with_login(Credential::new("secret", None)).insecure(insecure).verify_endpoints().await.remove(0).1
        };
        assert!(verify(false).await.unwrap_err().contains("over TLS"));
        assert_eq!(verify(true).await, Ok(()));
    }

    #[test]
    fn a_login_is_only_sent_to_members_that_a_node_with_the_login_has_named() {
        let [known, stranger, member] = ["a:1", "b:1", "c:1"].map(|text| Endpoint::parse(text).unwrap());
        let credential = Credential::new("secret", Some(std::slice::from_ref(&known))).unwrap();
        credential.extend(&stranger, &[stranger.clone(), member.clone()]);
        assert!(!credential.is_for(&stranger) && !credential.is_for(&member));
        credential.extend(&known, std::slice::from_ref(&member));
        assert!(credential.is_for(&known) && credential.is_for(&member) && !credential.is_for(&stranger));
    }
}
