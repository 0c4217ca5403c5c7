//! Reads the credentials of a request from its `Authorization` header, which is never shown.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hyper::HeaderMap;
use hyper::header::{AUTHORIZATION, HeaderValue};

use crate::routing::Route;
use ddb_model::{Code, Failure};
use ddb_service::Credentials;

pub(super) fn credentials(headers: &HeaderMap) -> Credentials {
    let mut values = headers.get_all(AUTHORIZATION).iter();
    let Some(value) = values.next() else { return Credentials::None };
    parse(value).filter(|_| values.next().is_none()).unwrap_or_else(|| {
        let failure = Failure::new(Code::Unauthenticated, "the Authorization header must be Bearer TOKEN or Basic");
        Credentials::Malformed(Box::new(failure.hint("curl -H \"Authorization: Bearer $DDB_TOKEN\", or curl -u USER")))
    })
}

/// Drivers without a token send an empty one.
pub(crate) fn credentials_for(route: &Route, headers: &HeaderMap) -> Credentials {
    let is_empty = |value: &HeaderValue| value.as_bytes().trim_ascii().eq_ignore_ascii_case(b"bearer");
    if route.is_hrana() && headers.get_all(AUTHORIZATION).iter().all(is_empty) {
        Credentials::None
    } else {
        credentials(headers)
    }
}

fn parse(value: &HeaderValue) -> Option<Credentials> {
    let (scheme, rest) = value.to_str().ok()?.trim().split_once(' ')?;
    let rest = rest.trim();
    if scheme.eq_ignore_ascii_case("bearer") {
        return Some(Credentials::Token(rest.into()));
    }
    let pair = String::from_utf8(STANDARD.decode(rest).ok()?).ok()?;
    let (user, password) = pair.split_once(':')?;
    scheme.eq_ignore_ascii_case("basic").then(|| Credentials::Password { user: user.into(), password: password.into() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_is_a_token_or_a_user_with_a_password() {
        let read = |value| credentials(&HeaderMap::from_iter([(AUTHORIZATION, HeaderValue::from_static(value))]));
        assert!(credentials(&HeaderMap::new()) == Credentials::None);
        assert!(read("Bearer ddb_x") == Credentials::Token("ddb_x".into()));
        assert!(read("basic c2FyYTphOmI=") == Credentials::Password { user: "sara".into(), password: "a:b".into() });
        for bad in ["", "Bearer", "Digest x", "Basic x", "Basic c2FyYQ=="] {
            assert!(matches!(read(bad), Credentials::Malformed(_)), "{bad}");
        }
    }
}
