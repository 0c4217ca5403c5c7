//! The credentials of a request: the `Authorization` header.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hyper::HeaderMap;
use hyper::header::{AUTHORIZATION, HeaderValue};

use crate::model::{Actor, Code, Failure, Requester, Token};

/// The claimed identity of the sender.
#[derive(PartialEq, Eq)]
pub(crate) enum Credentials<'h> {
    /// Nobody.
    None,
    /// The owner of this token.
    Token(&'h str),
    /// A user with a password.
    Password(String, String),
}

impl<'h> Credentials<'h> {
    /// Parses the header, which is never shown.
    ///
    /// # Errors
    /// `unauthenticated` if it is neither `Bearer` nor `Basic`.
    pub(crate) fn read(headers: &'h HeaderMap) -> Result<Credentials<'h>, Failure> {
        if !headers.contains_key(AUTHORIZATION) {
            return Ok(Credentials::None);
        }
        authorization(headers).and_then(Credentials::parse).ok_or_else(|| {
            Failure::new(Code::Unauthenticated, "the Authorization header must be Bearer TOKEN or Basic")
                .hint("curl -H \"Authorization: Bearer $DDB_TOKEN\", or curl -u USER")
        })
    }

    /// Parses the value of the header; `None` if it is invalid.
    pub(crate) fn parse(value: &'h HeaderValue) -> Option<Credentials<'h>> {
        let (kind, rest) = value.to_str().ok()?.trim().split_once(' ')?;
        let rest = rest.trim();
        if kind.eq_ignore_ascii_case("bearer") {
            return Some(Credentials::Token(rest));
        }
        let pair = String::from_utf8(STANDARD.decode(rest).ok()?).ok()?;
        let (user, password) = pair.split_once(':')?;
        kind.eq_ignore_ascii_case("basic").then(|| Credentials::Password(user.into(), password.into()))
    }
}

/// The header, if there is exactly one.
pub(crate) fn authorization(headers: &HeaderMap) -> Option<&HeaderValue> {
    let mut values = headers.get_all(AUTHORIZATION).iter();
    values.next().filter(|_| values.next().is_none())
}

/// The sender of a request, for checks and for the audit log after its handler has ended.
#[derive(Default)]
pub(crate) struct Sender {
    pub(crate) by: Requester,
    pub(crate) authorization: Option<HeaderValue>,
    /// The token when the request was admitted. The request itself may revoke it.
    pub(crate) token: Option<Arc<Token>>,
}

impl Sender {
    /// The user who was authenticated.
    pub(crate) fn user(&self) -> Option<&str> {
        match &self.by.actor {
            Actor::Password { user, .. } => Some(user),
            _ => self.token.as_ref().map(|token| token.user.as_str()),
        }
    }

    /// The credentials in the header, which may be wrong.
    pub(crate) fn claimed(&self) -> Credentials<'_> {
        self.authorization.as_ref().and_then(Credentials::parse).unwrap_or(Credentials::None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_is_a_token_or_a_user_with_a_password() {
        let with = |value: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert(AUTHORIZATION, HeaderValue::from_static(value));
            headers
        };
        assert!(Credentials::read(&HeaderMap::new()).is_ok_and(|none| none == Credentials::None));
        assert!(Credentials::read(&with("Bearer ddb_x")).is_ok_and(|read| read == Credentials::Token("ddb_x")));
        let password = Credentials::Password("sara".into(), "a:b".into());
        assert!(Credentials::read(&with("basic c2FyYTphOmI=")).is_ok_and(|read| read == password));
        for bad in ["", "Bearer", "Digest x", "Basic x", "Basic c2FyYQ=="] {
            assert!(Credentials::read(&with(bad)).is_err(), "{bad}");
        }
    }
}
