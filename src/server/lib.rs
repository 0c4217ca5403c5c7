//! The HTTP server. This is the only module that uses warp.
//!
//! A request passes these folders: `connection` accepts it and enforces its deadlines, `node/run` has the only warp
//! filter, `routing` finds the route, and `request` reads the body. A short handler lets `protocol` parse the body and a
//! session of `service` execute it, and `response` creates the status, the headers and the JSON.
//!
//! Invariants: only `response/status_codes` maps errors to statuses; only `routing/routes` knows the paths; tables are
//! only reached through `service`; every queue has a limit.
//!
//! Not supported: compression.

mod app;
mod assets;
mod connection;
mod handlers;
mod node;
mod observe;
mod openapi;
mod request;
mod response;
mod routing;
#[cfg(test)]
mod tests;

use ddb_boxed::boxed;

pub use connection::files::{most_open_files, raise_open_files};
pub use connection::limits::Limits;
pub use connection::local_socket::LOCAL_SOCKET;
pub use ddb_replication::{Inspected, Recovery, StartError, find_damaged_store, inspect, least_free};
pub use node::{Ended, ServeError, run, serve};
pub use observe::http_metrics::install_metrics;
pub use observe::recent_log::RecentLog;
