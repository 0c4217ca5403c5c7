//! A typed client of a cluster, with a method for each request. This is the only module that uses reqwest.
//!
//! A call tries all endpoints until its deadline (`retry`). It ends with the answer of a node, or with a `ClientError`
//! that says whether anything was sent, and whether a write was applied. All attempts at a write have the same
//! idempotency key, so it takes effect once. A statement in an open transaction has none, and is sent only once.
//!
//! Not supported: proxies and redirects.

mod archive;
mod attempt;
mod dashboard_proxy;
mod discovery;
mod endpoint;
mod error;
mod export;
mod feed;
mod history;
mod http;
mod identity;
mod import;
mod large_transaction;
mod members;
mod methods;
mod normalize_values;
mod open_transaction;
mod replace_table;
mod request;
mod restore;
mod retry;
mod search;
mod shards;
mod spool;
mod sql;
mod transaction;
mod users;

#[cfg(test)]
mod tests;

pub use archive::Frames;
pub use dashboard_proxy::DashboardProxy;
pub use endpoint::{BadEndpoint, Endpoint};
pub use error::read_only_failure;
pub use error::{ClientError, FailedAttempt};
pub use export::Export;
pub use feed::{Feed, Watch};
pub use http::Credential;
pub use http::short_socket_path;
pub use import::{Import, Piece, PieceError, Pieces};
pub use members::MembersChange;
pub use methods::{Client, Put};
pub use restore::Restore;
pub use search::{Pages, Search};
pub use spool::private_temporary_file;
pub use sql::SqlAnswer;
pub use transaction::ChangeRows;
