//! The HTTP server. This is the only module that uses warp.
//!
//! A request passes these files: `connection/listen` accepts the connection and enforces its deadlines, `run` has
//! the only warp filter, and `dispatch` finds the route and reads the body. A short handler lets `protocol` parse the
//! body and the group execute it, and `reply` creates the status, the headers and the JSON. Searches, exports and
//! changes by filter share the executor in `query/`. `auth` identifies the sender and checks its rights.
//!
//! Invariants: only `reply` maps error codes to statuses; only `routes` knows the paths; no handler waits without a
//! deadline; every queue has a limit.
//!
//! Not supported: compression.

mod answer_limits;
mod app;
mod assets;
mod auth;
mod body;
mod connection;
mod dispatch;
mod etags;
mod handlers;
mod http_metrics;
mod live_settings;
mod load_history;
mod openapi;
mod origin_policy;
mod params;
mod query;
mod recent_log;
mod reply;
mod request;
mod routes;
mod run;
mod serve;
mod slow_log;
mod systemd;
#[cfg(test)]
mod tests;
mod tls_files;

pub use crate::replication::{Inspected, Recovery, StartError, inspect, least_free};
pub use connection::files::most_open_files;
pub use connection::limits::Limits;
pub use connection::local_socket::LOCAL_SOCKET;
pub use http_metrics::install_metrics;
pub use live_settings::Reader;
pub use recent_log::RecentLog;
pub use run::run;
pub use serve::{Ended, ServeError, serve};
