//! A typed client of a cluster, with a method for each request. This is the only module that uses reqwest.
//!
//! A call tries all endpoints until its deadline (`transport`). It ends with the answer of a node, or with a `ClientError`
//! that says whether anything was sent, and whether a write was applied. All attempts at a write have the same
//! idempotency key, so it takes effect once. A statement in an open transaction has none, and is sent only once.
//!
//! Not supported: proxies and redirects.

mod admin;
mod bulk;
mod dashboard_proxy;
mod error;
mod history;
mod local_server;
mod methods;
mod proxy;
mod rows;
mod sql;
mod transport;

#[cfg(test)]
mod tests;

pub use admin::MembersChange;
pub use bulk::{Export, Frames, Import, Piece, PieceError, Pieces, Restore};
pub use dashboard_proxy::DashboardProxy;
pub use error::read_only_failure;
pub use error::{ClientError, FailedAttempt};
pub use history::{Feed, Watch};
pub use methods::{Client, Put};
#[doc(hidden)]
pub use proxy::Proxy;
#[doc(hidden)]
pub use rows::ViewRows;
pub use rows::{ChangeRows, Pages, Search};
pub use sql::SqlAnswer;
#[doc(hidden)]
pub use transport::Warnings;
pub use transport::spool::private_temporary_file;
pub use transport::{BadEndpoint, Credential, Endpoint, common_database, short_socket_path};
