//! Starting and stopping a node, and its settings while it runs.

mod live_settings;
mod memory_limit;
mod run;
mod serve;
mod systemd;
mod tls_files;

pub(crate) use live_settings::LiveSettings;
pub use run::run;
#[cfg(test)]
pub(crate) use run::{Listeners, run_by};
pub use serve::{Ended, ServeError, serve};
