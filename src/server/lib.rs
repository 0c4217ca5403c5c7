//! The HTTP server. This is the only module that uses warp.
//!
//! A request passes these files: `connection/listen` accepts the connection and enforces its deadlines, `run` has
//! the only warp filter, and `dispatch` finds the route and reads the body. A short handler lets `protocol` parse the
//! body and a session of `service` execute it, and `reply` creates the status, the headers and the JSON.
//!
//! Invariants: only `status_codes` maps errors to statuses; only `routes` knows the paths; tables are only reached
//! through `service`; every queue has a limit.
//!
//! Not supported: compression.

mod app;
mod assets;
mod audit_details;
mod authorization_header;
mod body;
mod cluster_id;
mod connection;
mod connection_alarm;
mod dispatch;
mod etags;
mod find_route;
mod forward;
mod guarded_body;
mod handlers;
mod http_metrics;
mod live_settings;
mod load_history;
mod memory_limit;
mod openapi;
mod origin_policy;
mod params;
mod recent_log;
mod reply;
mod request;
mod routes;
mod run;
mod serve;
mod shard_dispatch;
mod shard_target;
mod slow_readers;
mod status_codes;
mod systemd;
#[cfg(test)]
mod tests;
mod tls_files;

pub use connection::files::most_open_files;
pub use connection::limits::Limits;
pub use connection::local_socket::LOCAL_SOCKET;
pub use ddb_replication::{Inspected, Recovery, StartError, inspect, least_free};
pub use http_metrics::install_metrics;
pub use live_settings::Reader;
pub use recent_log::RecentLog;
pub use run::run;
pub use serve::{Ended, ServeError, serve};
