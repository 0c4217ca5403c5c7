//! Reloading the configuration: which settings take effect at once, and which require a restart.

use std::path::PathBuf;

use super::Config;
use super::settings::SETTINGS;
use ddb_model::ConfigChange;

impl Config {
    /// Applies `new` to the running configuration. Returns the result, the changes in effect, and the changes that
    /// require a restart.
    pub fn reloaded(&self, new: Config) -> (Config, Vec<ConfigChange>, Vec<ConfigChange>) {
        let (mut changed, mut restart) = (Vec::new(), Vec::new());
        let keys = SETTINGS.iter().map(|setting| (setting.key, setting.live)).chain([("nodes", false)]);
        for (key, live) in keys {
            let (from, to) = (self.text(key), new.text(key));
            if from != to {
                let list = if live { &mut changed } else { &mut restart };
                list.push(ConfigChange { key: key.into(), from, to });
            }
        }
        let Config {
            max_connections,
            transaction_mb,
            archive_hold_mb,
            drain_ms,
            slow_ms,
            origins,
            audit,
            log,
            idle_lock_ms,
            ..
        } = new;
        (
            Config {
                max_connections,
                transaction_mb,
                archive_hold_mb,
                drain_ms,
                slow_ms,
                origins,
                audit,
                log,
                idle_lock_ms,
                ..self.clone()
            },
            changed,
            restart,
        )
    }

    /// The value of a setting, as text.
    fn text(&self, key: &str) -> String {
        match key {
            "cluster" => self.cluster.clone(),
            "data_dir" => self.data_dir.display().to_string(),
            "heartbeat_ms" => self.heartbeat_ms.to_string(),
            "election_timeout_ms" => self.election_timeout_ms.to_string(),
            "snapshot_entries" => self.snapshot_entries.to_string(),
            "max_connections" => self.max_connections.to_string(),
            "threads" => self.threads.to_string(),
            "memory_mb" => self.memory_mb.to_string(),
            "transaction_mb" => self.transaction_mb.to_string(),
            "archive_hold_mb" => self.archive_hold_mb.to_string(),
            "drain_ms" => self.drain_ms.to_string(),
            "slow_ms" => self.slow_ms.to_string(),
            "origins" => self.origins.join(","),
            "cluster_key" => shown(&self.cluster_key),
            "tls_cert" => shown(&self.tls_cert),
            "tls_key" => shown(&self.tls_key),
            "audit" => self.audit.clone(),
            "log" => self.log.clone(),
            "idle_lock_ms" => self.idle_lock_ms.to_string(),
            _ => self.shared().remove("nodes").unwrap_or_default(),
        }
    }
}

fn shown(path: &Option<PathBuf>) -> String {
    path.as_ref().map(|path| path.display().to_string()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn what_is_live_holds_at_once_and_the_rest_is_told() {
        let dir = tempfile::tempdir().unwrap();
        let load = |values: &[(&str, &str)]| {
            let path = dir.path().join("config.json");
            std::fs::write(&path, r#"{"nodes": [{"id": 1, "address": "http://a:1"}]}"#).unwrap();
            let flags: Vec<(&str, String)> = values.iter().map(|(key, value)| (*key, (*value).into())).collect();
            Config::load_with(Some(Path::new(&path)), &|_| None, &flags).unwrap()
        };
        let old = load(&[]);
        assert_eq!(old.reloaded(old.clone()), (old.clone(), vec![], vec![]));
        let others = [
            ("cluster", "x"),
            ("data_dir", "/x"),
            ("heartbeat_ms", "7"),
            ("election_timeout_ms", "777"),
            ("snapshot_entries", "77"),
            ("max_connections", "7"),
            ("threads", "7"),
            ("memory_mb", "77"),
            ("transaction_mb", "77"),
            ("archive_hold_mb", "77"),
            ("drain_ms", "7"),
            ("slow_ms", "7"),
            ("origins", "http://x"),
            ("cluster_key", "/k"),
            ("tls_cert", "/c"),
            ("tls_key", "/t"),
            ("audit", "all"),
            ("log", "debug"),
            ("idle_lock_ms", "7000"),
        ];
        assert_eq!(others.map(|(key, _)| key), SETTINGS.each_ref().map(|setting| setting.key));
        let new = load(&others);
        let (now, changed, restart) = old.reloaded(new.clone());
        let keys = |list: &[ConfigChange]| list.iter().map(|changed| changed.key.clone()).collect::<Vec<_>>();
        let live = [
            "max_connections",
            "transaction_mb",
            "archive_hold_mb",
            "drain_ms",
            "slow_ms",
            "origins",
            "audit",
            "log",
            "idle_lock_ms",
        ];
        assert_eq!(keys(&changed), live);
        assert_eq!(changed.len() + restart.len(), SETTINGS.len());
        let help = include_str!("../cli/help/topics/config.txt");
        assert!(
            help.replace('\n', " ").contains(&format!("{} and idle_lock_ms", live[..8].join(", "))),
            "it names them"
        );
        // A second reload reports only the changes that still require a restart.
        let (_, changed, again) = now.reloaded(new);
        assert_eq!((changed, again), (vec![], restart));
    }
}
