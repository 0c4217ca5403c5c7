//! The settings of a node beyond those of `Config`, which can gain no field, as programs construct it.

use std::path::Path;

use super::file::File;
use super::settings::{IDLE_LOCK, choose, environment, path};
use super::{Config, ConfigError};

/// The default of `idle_lock_ms`.
pub const DEFAULT_IDLE_LOCK_MS: u64 = 3_000;

/// All settings of a node.
#[derive(Debug)]
pub struct NodeSettings {
    /// The settings in the public API.
    pub config: Config,
    /// How long an idle transaction keeps the write lock while others wait.
    pub idle_lock_ms: u64,
}

impl From<Config> for NodeSettings {
    fn from(config: Config) -> NodeSettings {
        NodeSettings { config, idle_lock_ms: DEFAULT_IDLE_LOCK_MS }
    }
}

impl NodeSettings {
    /// Completes a configuration from the environment, and from its file if it has one.
    ///
    /// # Errors
    /// As `Config::load`.
    pub fn load(config: Config, explicit: Option<&Path>) -> Result<NodeSettings, ConfigError> {
        let (path, _) = path(explicit, &environment);
        // A pipe cannot be read a second time.
        let file = if path.is_file() { File::read(&path)? } else { File { path, text: "{}".into() } };
        let idle_lock_ms = choose(&IDLE_LOCK, &file, &file.entries()?, &environment, &[])?.number();
        Ok(NodeSettings { config, idle_lock_ms })
    }
}
