//! Authentication, authorization and the audit log.
//!
//! `gate` admits or refuses requests; `credentials` parses `Authorization`, and `passwords` checks passwords. Rights
//! are checked again where a request takes effect: in the view that it reads, and when its write is applied. So no
//! request can overtake a revocation, and `revoked` soon ends long answers. `tally` counts the requests that `ddb auth
//! status` lists, and `audit` is the log, with the `details` of each request.

pub(super) mod audit;
pub(super) mod credentials;
pub(super) mod details;
pub(super) mod gate;
pub(super) mod local_logins;
pub(super) mod passwords;
pub(super) mod revoked;
pub(super) mod tally;
