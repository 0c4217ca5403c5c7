//! The configurations of nodes that need no file: one that is alone, and one that joins a cluster.

use std::path::Path;

use super::file::File;
use super::settings::{LOCAL, environment, is_configured, path};
use super::{Config, ConfigError};
use ddb_model::Configured;

impl Config {
    /// The configuration of a cluster of one on this machine, with data in `./data`; `None` if there is a file or
    /// `DDB_NODES`.
    ///
    /// # Errors
    /// As `load`.
    pub fn alone(explicit: Option<&Path>, flags: &[(&str, String)]) -> Result<Option<Config>, ConfigError> {
        Config::without_file(explicit, flags, 1, LOCAL)
    }

    /// The configuration of node `id` at `address`, which joins the cluster of the node `join`; a file is optional.
    ///
    /// # Errors
    /// As `load`.
    pub fn joining(
        explicit: Option<&Path>,
        flags: &[(&str, String)],
        id: u64,
        address: &str,
        join: &str,
    ) -> Result<Config, ConfigError> {
        let config = match Config::without_file(explicit, flags, id, address)? {
            Some(mut config) => {
                // The cluster has a master already.
                config.nodes.iter_mut().for_each(|node| node.role = Configured::Slave);
                config
            }
            None => Config::load(explicit, flags)?,
        };
        Ok(Config { join: Some(join.into()), ..config.moved(id, address) })
    }

    /// The configuration of a single node; `None` if there is a file or `DDB_NODES`.
    fn without_file(
        explicit: Option<&Path>,
        flags: &[(&str, String)],
        id: u64,
        address: &str,
    ) -> Result<Option<Config>, ConfigError> {
        let (path, named) = path(explicit, &environment);
        if is_configured(&path, named) {
            return Ok(None);
        }
        // An address that is checked has nothing that JSON would escape.
        let text = format!(r#"{{"nodes": [{{"id": {id}, "address": "{address}"}}]}}"#);
        Config::of(&File { path, text }, &environment, flags).map(Some)
    }
}
