//! Authentication and authorization.
//!
//! `authenticator` finds out who has sent some `credentials`; `passwords` and `local_logins` help it. `admit_request`
//! admits or refuses an operation. Rights are checked again where an operation takes effect: in the view that it reads,
//! and when its write is applied. So none can overtake a revocation. `tally` counts what `ddb auth status` lists.

mod admit_request;
mod authenticator;
mod credentials;
mod local_logins;
mod passwords;
mod tally;

pub use credentials::Credentials;

pub(crate) use admit_request::missing_right;
pub(crate) use authenticator::{Authenticator, LOGIN_TIMEOUT};
pub(crate) use local_logins::LOCAL_LOGIN_LIFETIME;
pub(crate) use tally::Count;
