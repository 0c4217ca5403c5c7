//! The values of a configuration and their origins, for `ddb config show`.

use std::path::Path;

use super::file::File;
use super::settings::{Origin, SETTINGS, choose, environment, read_found};
use super::{Config, ConfigError, nodes};
use ddb_model::Configured;

/// A value of the configuration with its origin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explained {
    /// Its key, as in the file.
    pub key: String,
    /// The value that the node uses.
    pub value: String,
    /// `default`, the file with its line, or the name of a variable or flag.
    pub origin: String,
}

impl Config {
    /// Every value of the configuration that [`Config::load`] returns, in the order of the settings table, then the
    /// nodes; `None` if no file is [found](Config::found).
    ///
    /// # Errors
    /// As `load`.
    pub fn explain(explicit: Option<&Path>) -> Result<Option<Vec<Explained>>, ConfigError> {
        read_found(explicit)?.map(|file| explain(&file, &environment)).transpose()
    }
}

fn explain(file: &File, env: &dyn Fn(&str) -> Option<String>) -> Result<Vec<Explained>, ConfigError> {
    let config = Config::of(file, env, &[])?;
    let entries = file.entries()?;
    let line = |part: &str| format!("{}:{}", file.path.display(), file.line(part));
    let mut told = Vec::new();
    for setting in &SETTINGS {
        let chosen = choose(setting, file, &entries, env, &[])?;
        let origin = match &chosen.origin {
            Origin::Default => "default".into(),
            Origin::File(part) => line(part),
            Origin::Outside(name) => name.clone(),
        };
        let value = match setting.key {
            // The absolute path.
            "data_dir" => config.data_dir.display().to_string(),
            "cluster_key" => config.cluster_key.as_ref().map(|key| key.display().to_string()).unwrap_or_default(),
            _ => chosen.text,
        };
        told.push(Explained { key: setting.key.into(), value, origin });
    }
    let origin = entries
        .iter()
        .find(|entry| entry.key == "nodes")
        .map_or_else(|| nodes::VARIABLE.into(), |e| line(e.value.get()));
    for node in &config.nodes {
        let role = if node.role == Configured::Master { "master" } else { "slave" };
        let value = format!("{} {role}", node.address);
        told.push(Explained { key: format!("node {}", node.id), value, origin: origin.clone() });
    }
    Ok(told)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_value_says_where_it_comes_from() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("c.json");
        let text = r#"{
            "cluster": "demo",
            "heartbeat_ms": 50,
            "nodes": [{"id": 1, "address": "http://a:1"}, {"id": 2, "address": "http://b:1"}]
        }"#;
        std::fs::write(&path, text).unwrap();
        let env = |name: &str| (name == "DDB_CLUSTER").then(|| "other".to_string());
        let told = explain(&File::read(&path).unwrap(), &env).unwrap();
        let file = path.display();
        let data = dir.path().join("data").display().to_string();
        let wanted = [
            ("cluster", "other", "DDB_CLUSTER".to_string()),
            ("data_dir", data.as_str(), "default".into()),
            ("heartbeat_ms", "50", format!("{file}:3")),
            ("election_timeout_ms", "500", "default".into()),
            ("snapshot_entries", "10000", "default".into()),
            ("max_connections", "4096", "default".into()),
            ("threads", "0", "default".into()),
            ("memory_mb", "0", "default".into()),
            ("transaction_mb", "0", "default".into()),
            ("archive_hold_mb", "1024", "default".into()),
            ("drain_ms", "0", "default".into()),
            ("slow_ms", "1000", "default".into()),
            ("origins", "", "default".into()),
            ("cluster_key", "", "default".into()),
            ("tls_cert", "", "default".into()),
            ("tls_key", "", "default".into()),
            ("audit", "changes", "default".into()),
            ("log", "info", "default".into()),
            ("idle_lock_ms", "10000", "default".into()),
            ("node 1", "http://a:1 master", format!("{file}:4")),
            ("node 2", "http://b:1 slave", format!("{file}:4")),
        ];
        let told: Vec<_> = told.iter().map(|e| (e.key.as_str(), e.value.as_str(), e.origin.clone())).collect();
        assert_eq!(told, wanted);
    }
}
