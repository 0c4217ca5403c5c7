//! The settings of a node beyond those of `Config`, which can gain no field, as programs construct it.

use std::path::Path;

use super::file::File;
use super::settings::{LOCAL, Origin, SETTINGS, choose, environment, is_configured, path, read};
use super::{Config, ConfigError};
use ddb_model::Configured;

/// All settings of a node.
#[derive(Debug)]
pub struct NodeSettings {
    /// The settings in the public API.
    pub config: Config,
    /// How long an idle transaction keeps the write lock while others wait.
    pub idle_lock_ms: u64,
    /// The same in a named database, where it has another default.
    pub named_idle_lock_ms: u64,
}

impl NodeSettings {
    /// The default of `named_idle_lock_ms`.
    pub const DEFAULT_NAMED_IDLE_LOCK_MS: u64 = 10_000;

    /// The default of `idle_lock_ms`.
    pub fn default_idle_lock_ms() -> u64 {
        let [.., idle_lock] = &SETTINGS;
        idle_lock.default.parse().unwrap_or_default()
    }

    /// As `Config::load`.
    pub fn load(explicit: Option<&Path>, flags: &[(&str, String)]) -> Result<NodeSettings, ConfigError> {
        let file = read(explicit, &environment)?;
        NodeSettings::complete(Config::of(&file, &environment, flags)?, &file)
    }

    /// As `Config::alone`.
    pub fn alone(explicit: Option<&Path>, flags: &[(&str, String)]) -> Result<Option<NodeSettings>, ConfigError> {
        NodeSettings::without_file(explicit, flags, 1, LOCAL)
    }

    /// As `Config::joining`.
    pub fn joining(
        explicit: Option<&Path>,
        flags: &[(&str, String)],
        id: u64,
        address: &str,
        join: &str,
    ) -> Result<NodeSettings, ConfigError> {
        let mut settings = match NodeSettings::without_file(explicit, flags, id, address)? {
            Some(mut settings) => {
                // The cluster has a master already.
                settings.config.nodes.iter_mut().for_each(|node| node.role = Configured::Slave);
                settings
            }
            None => NodeSettings::load(explicit, flags)?,
        };
        settings.config = Config { join: Some(join.into()), ..settings.config.moved(id, address) };
        Ok(settings)
    }

    /// The settings of a single node; `None` if there is a file or `DDB_NODES`.
    fn without_file(
        explicit: Option<&Path>,
        flags: &[(&str, String)],
        id: u64,
        address: &str,
    ) -> Result<Option<NodeSettings>, ConfigError> {
        let (path, named) = path(explicit, &environment);
        if is_configured(&path, named) {
            return Ok(None);
        }
        // An address that is checked has nothing that JSON would escape.
        let text = format!(r#"{{"nodes": [{{"id": {id}, "address": "{address}"}}]}}"#);
        let file = File { path, text };
        NodeSettings::complete(Config::of(&file, &environment, flags)?, &file).map(Some)
    }

    fn complete(config: Config, file: &File) -> Result<NodeSettings, ConfigError> {
        let [.., idle_lock] = &SETTINGS;
        let chosen = choose(idle_lock, file, &file.entries()?, &environment, &[])?;
        let idle_lock_ms = chosen.number();
        let is_set = !matches!(chosen.origin, Origin::Default);
        let named_idle_lock_ms = if is_set { idle_lock_ms } else { NodeSettings::DEFAULT_NAMED_IDLE_LOCK_MS };
        Ok(NodeSettings { config, idle_lock_ms, named_idle_lock_ms })
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::os::fd::AsRawFd as _;

    use super::*;

    #[test]
    fn piped_configuration_sets_idle_lock_ms() {
        let (reader, mut writer) = std::io::pipe().unwrap();
        writer.write_all(br#"{"idle_lock_ms": 7000, "nodes": [{"id": 1, "address": "http://a:1"}]}"#).unwrap();
        drop(writer);
        let path = format!("/dev/fd/{}", reader.as_raw_fd());
        let settings = NodeSettings::load(Some(Path::new(&path)), &[]).unwrap();
        assert_eq!((settings.idle_lock_ms, settings.named_idle_lock_ms), (7_000, 7_000));
    }
}
