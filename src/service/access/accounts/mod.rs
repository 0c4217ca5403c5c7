//! Logins, users, tokens, and the setting whether logins are required.

mod access_changes;
mod auth_mode;
mod login;
mod tokens;
mod users;

pub use users::UserChange;
