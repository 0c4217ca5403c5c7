//! The configuration: defaults < `config.json` < `DDB_*` < flags → one checked [`Config`].
//!
//! All settings are in one table (`settings`), so a setting has the same name, the same rule and the same precedence in
//! every source. This module depends only on `model`.
//!
//! Secrets are in files that the configuration names, never in the configuration itself.

mod error;
mod explain;
mod file;
mod key_file;
mod memory;
mod nodes;
mod reload;
mod settings;
mod shared;
mod test_config;
#[cfg(test)]
mod tests;
mod timing;
mod without_file;

pub use error::ConfigError;
pub use explain::Explained;
pub use nodes::NodeConfig;
pub use settings::{Config, LOCAL};
pub use shared::{NODES, master, outdated_nodes};
pub use test_config::test_config;
pub use timing::timings_for;
