//! Where the cluster key is if no setting names it: beside the configuration, or else in `DDB_KEY_DIR`.

use std::path::{Path, PathBuf};

use super::Config;
use super::settings::environment;

const NAME: &str = "cluster.key";

impl Config {
    /// The directory in which a new cluster creates its key by itself, if there is one.
    pub fn key_directory() -> Option<PathBuf> {
        directory(&environment)
    }

    /// The place for a key beside the configuration in the file `config`.
    pub fn key_beside(config: &Path) -> PathBuf {
        config.with_file_name(NAME)
    }

    /// The key of the configuration in the file `config`, or the place for one.
    pub fn key_file(config: &Path) -> PathBuf {
        key_file(config, &environment)
    }
}

fn directory(env: &dyn Fn(&str) -> Option<String>) -> Option<PathBuf> {
    env("DDB_KEY_DIR").map(PathBuf::from)
}

fn key_file(config: &Path, env: &dyn Fn(&str) -> Option<String>) -> PathBuf {
    let beside = Config::key_beside(config);
    directory(env).filter(|_| !beside.exists()).map_or(beside, |directory| directory.join(NAME))
}

/// The absolute path of that key, if it exists.
pub(super) fn existing_key(config: &Path, env: &dyn Fn(&str) -> Option<String>) -> Option<PathBuf> {
    std::path::absolute(key_file(config, env)).ok().filter(|key| key.exists())
}
