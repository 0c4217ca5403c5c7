//! The rules for web pages. A browser sends requests for every page that it shows, even to this machine, so they are
//! restricted. Other programs are not affected, as they send none of the headers that are checked here.
//!
//! A page of another site may not read anything, which its browser ensures, and may not change anything, which is
//! checked here. If the name of a site is made to resolve to this machine (DNS rebinding), the browser considers both
//! the same site, and only `Host` shows the difference.

use hyper::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ALLOW, HeaderName, HeaderValue, ORIGIN, VARY,
};
use hyper::{HeaderMap, Method, StatusCode};
use warp::reply::Response;

use ddb_config::Config;
use ddb_model::{Code, Failure, excerpt};

/// The header in which a browser names the relation to the requesting page's site.
const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

/// How long a browser may cache the answer to a preflight request, in seconds.
const REMEMBERED: HeaderValue = HeaderValue::from_static("600");

/// The web pages that may use this node, and the host names that it accepts.
pub(crate) struct OriginPolicy {
    /// The sites whose pages may call the API.
    sites: Vec<String>,
    /// The accepted names in `Host`; `None` accepts all.
    names: Option<Vec<String>>,
}

impl OriginPolicy {
    /// The rules of `config`; `is_loopback` says whether only this machine can reach the node.
    pub(crate) fn new(config: &Config, is_loopback: bool) -> OriginPolicy {
        let name = |address: &String| {
            let (_, host) = address.split_once("://")?;
            Some(without_port(host).to_ascii_lowercase())
        };
        let names = || config.nodes.iter().map(|node| &node.address).chain(&config.origins).filter_map(name);
        OriginPolicy { sites: config.origins.clone(), names: is_loopback.then(|| names().collect()) }
    }

    /// Refuses a `Host` that is the name of an unknown site.
    ///
    /// # Errors
    /// `forbidden`.
    pub(crate) fn check_name(&self, host: &[u8]) -> Result<(), Failure> {
        let Some(names) = &self.names else { return Ok(()) };
        // A site's name never consists of digits and dots alone, and never has brackets.
        if host.starts_with(b"[") || host.iter().all(|byte| byte.is_ascii_digit() || matches!(byte, b'.' | b':')) {
            return Ok(());
        }
        let host = String::from_utf8_lossy(host);
        let name = without_port(&host);
        if name.eq_ignore_ascii_case("localhost") || names.iter().any(|known| known.eq_ignore_ascii_case(name)) {
            return Ok(());
        }
        let shown = excerpt(name, 80);
        Err(Failure::new(Code::Forbidden, format!("this node serves its own machine only, and not as \"{shown}\""))
            .hint(format!(
                "write localhost; behind a proxy of that name set \"origins\": \"https://{shown}\" in config.json"
            )))
    }

    /// Refuses a change, or an upgrade of the connection, that is requested by the page of another site.
    ///
    /// # Errors
    /// `forbidden`.
    pub(crate) fn check(
        &self,
        method: &Method,
        upgrades: bool,
        headers: &HeaderMap,
        host: Option<&[u8]>,
    ) -> Result<(), Failure> {
        if matches!(*method, Method::GET | Method::HEAD) && !upgrades {
            return Ok(());
        }
        let origin = headers.get(ORIGIN);
        let own = match (headers.get(SEC_FETCH_SITE), origin) {
            (Some(site), _) => matches!(site.as_bytes(), b"same-origin" | b"none"),
            (None, Some(origin)) => host.is_some_and(|host| is_of(origin, host)),
            (None, None) => true,
        };
        if own || self.site(headers).is_some() {
            return Ok(());
        }
        let site = origin.and_then(|origin| origin.to_str().ok()).filter(|origin| *origin != "null");
        let (whose, site) = match site {
            Some(site) => (format!("of {}", excerpt(site, 80)), excerpt(site, 80)),
            None => ("without a site of its own".into(), "http://localhost:3000".into()),
        };
        Err(Failure::new(Code::Forbidden, format!("a web page {whose} may not do this here"))
            .hint(format!("\"origins\": \"{site}\" in config.json lets the pages of that site")))
    }

    /// The site of the requesting page, if its pages are allowed.
    pub(crate) fn site(&self, headers: &HeaderMap) -> Option<HeaderValue> {
        if self.sites.is_empty() {
            return None;
        }
        let origin = headers.get(ORIGIN)?;
        self.sites.iter().any(|site| origin.as_bytes() == site.as_bytes()).then(|| origin.clone())
    }

    /// The answer to `OPTIONS`: the allowed methods, and for a browser that asks for a page of an allowed site, the
    /// permission.
    pub(crate) fn methods(&self, allow: &str, is_site: bool) -> Response {
        let mut response = Response::default();
        *response.status_mut() = StatusCode::NO_CONTENT;
        let headers = response.headers_mut();
        let Ok(allow) = HeaderValue::from_str(allow) else { return response };
        if is_site {
            headers.insert(ACCESS_CONTROL_ALLOW_METHODS, allow.clone());
            // The star covers all headers but this one.
            headers.insert(ACCESS_CONTROL_ALLOW_HEADERS, HeaderValue::from_static("*, authorization"));
            headers.insert(ACCESS_CONTROL_MAX_AGE, REMEMBERED);
        }
        headers.insert(ALLOW, allow);
        response
    }

    /// Allows the requesting page to read the answer, if its site is allowed.
    pub(crate) fn share(&self, response: &mut Response, site: Option<HeaderValue>) {
        if self.sites.is_empty() {
            return;
        }
        let headers = response.headers_mut();
        headers.insert(VARY, HeaderValue::from_static("origin"));
        if let Some(site) = site {
            headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, site);
            headers.insert(ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static("*"));
        }
    }
}

/// Whether a page's site has the host and port of the request.
fn is_of(origin: &HeaderValue, host: &[u8]) -> bool {
    let place = origin.to_str().ok().and_then(|origin| origin.split_once("://"));
    place.is_some_and(|(_, place)| place.as_bytes().eq_ignore_ascii_case(host))
}

/// The host in `host:port` or `host`.
fn without_port(place: &str) -> &str {
    match place.rsplit_once(':') {
        Some((host, _)) if !place.ends_with(']') => host,
        _ => place,
    }
}
