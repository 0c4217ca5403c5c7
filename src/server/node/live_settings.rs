//! The settings that can change while a node runs.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};

use super::memory_limit;
use crate::connection::files;
use crate::request::OriginPolicy;
use ddb_config::Config;
use ddb_model::{Code, Failure, Reloaded};
use ddb_replication::Group;
use ddb_service::Service;

/// Reads the settings again, or says why it cannot.
pub(crate) type SettingsReader = Box<dyn Fn() -> Result<Config, String> + Send + Sync>;

/// The current values.
pub(crate) struct LiveSettings {
    group: Group,
    /// Locked during a reload; concurrent reloads are refused.
    config: Mutex<Config>,
    reader: Option<SettingsReader>,
    is_loopback: bool,
    pages: RwLock<Arc<OriginPolicy>>,
    /// The database, which has settings of its own.
    pub(crate) service: Arc<Service>,
    drain_ms: AtomicU64,
    /// The most client connections.
    pub(crate) connections: Arc<AtomicUsize>,
}

impl LiveSettings {
    /// The settings at the start of `group`, with this many connections; without a `reader` they never change.
    pub(crate) fn new(
        group: &Group,
        service: Arc<Service>,
        is_loopback: bool,
        connections: usize,
        reader: Option<SettingsReader>,
    ) -> Arc<LiveSettings> {
        let (config, group) = (group.config().clone(), group.clone());
        Arc::new(LiveSettings {
            pages: RwLock::new(Arc::new(OriginPolicy::new(&config, is_loopback))),
            service,
            connections: Arc::new(AtomicUsize::new(connections)),
            drain_ms: AtomicU64::new(config.drain_ms),
            config: Mutex::new(config),
            reader,
            is_loopback,
            group,
        })
    }

    /// Whether only this machine can reach the node.
    pub(crate) fn is_loopback(&self) -> bool {
        self.is_loopback
    }

    /// The rules for web pages.
    pub(crate) fn pages(&self) -> Arc<OriginPolicy> {
        self.pages.read().clone()
    }

    /// How long the node continues to serve after it was told to stop.
    pub(crate) fn drain(&self) -> Duration {
        Duration::from_millis(self.drain_ms.load(Ordering::Relaxed))
    }

    /// Reloads the configuration and applies it as far as possible; this may block on a disk.
    ///
    /// # Errors
    /// The configuration is not valid; nothing changes.
    pub(crate) fn reload(&self) -> Result<Reloaded, Failure> {
        let Some(mut config) = self.config.try_lock() else {
            return Err(Failure::new(Code::Overloaded, "the configuration is being read already"));
        };
        let bad = |why: String| Failure::new(Code::BadRequest, format!("{why}; nothing was changed"));
        let reader = self.reader.as_ref().ok_or_else(|| bad("this node has no configuration to read".into()))?;
        let new = reader().map_err(bad)?;
        self.group.list_nodes(&new);
        let (now, changed, restart) = config.reloaded(new);
        if changed.iter().any(|changed| changed.key == "max_connections") {
            let limits = files::fit(memory_limit::limits(now.max_connections));
            self.connections.store(limits.connections, Ordering::Relaxed);
        }
        self.service.reconfigure(&now);
        self.group.set_memory_limits(&now);
        self.group.set_archive_hold(&now);
        self.drain_ms.store(now.drain_ms, Ordering::Relaxed);
        *self.pages.write() = Arc::new(OriginPolicy::new(&now, self.is_loopback));
        *config = now;
        drop(config);
        let told = Reloaded { node: self.group.id(), changed, restart };
        tracing::info!("the configuration was read again: {}", sentence(&told));
        Ok(told)
    }
}

fn sentence(told: &Reloaded) -> String {
    let changed = told.changed.iter().map(|c| format!("{} is \"{}\" and was \"{}\"", c.key, c.to, c.from));
    let restart = told.restart.iter().map(|c| format!("{} requires a restart", c.key));
    let said: Vec<String> = changed.chain(restart).collect();
    if said.is_empty() { "nothing has changed".into() } else { said.join("; ") }
}
