//! Who a client claims to be.

use ddb_model::Failure;

/// The claimed identity of a client. It is never shown.
#[derive(Clone, Default, PartialEq, Eq)]
pub enum Credentials {
    /// Nobody.
    #[default]
    None,
    /// The owner of this token.
    Token(String),
    /// A user with a password.
    Password {
        /// The name.
        user: String,
        /// The password, as it was typed.
        password: String,
    },
    /// Something that the front end could not read, and the error where credentials are checked.
    Malformed(Box<Failure>),
}
