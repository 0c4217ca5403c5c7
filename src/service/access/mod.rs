//! Who may do what: `auth` checks each request, and `accounts` manages users, tokens and logins.

mod accounts;
mod auth;
mod password_hashing;
mod revocation;

pub use accounts::UserChange;
pub use auth::Credentials;
pub use revocation::RevocationCheck;

pub(crate) use auth::{Authenticator, LOGIN_TIMEOUT};
