//! Logins, rights, TLS and the audit log.

mod access;
mod audit;
mod dumps;
mod exposure;
mod logins;
mod past;
mod tls;
mod tokens;

pub(crate) use logins::{PASSWORD, ask, closed, saved_token, say, token};
