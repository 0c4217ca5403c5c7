//! Loads the files for TLS, the cluster key and the operator's own certificate, and reloads them when they change.

use std::fs;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{MissedTickBehavior, interval};

use crate::ServeError;
use ddb_config::Config;
use ddb_model::{AuthMode, file_text, shell_word, without_scheme};
use ddb_replication::{AlarmCode, AlarmReport, Group};
use ddb_tls::{Acceptor, CertificateIssuer, ClusterKeys, Expiry, KeyedNetwork, OwnCertificate, ResolvesServerCert};
use ddb_world::{Network, Tcp, World, spawn_blocking};

/// How often the files are checked for changes.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// The TLS settings of a node.
pub(super) struct TlsFiles {
    pub(super) acceptor: Option<Arc<Acceptor>>,
    network: Option<Arc<KeyedNetwork<Tcp>>>,
    files: Files,
    /// The contents of the files that are in use.
    used: Contents,
    /// The names in certificates for clients that send no server name.
    names: Vec<String>,
}

/// The paths of the files.
#[derive(Clone)]
struct Files {
    cluster_key: Option<PathBuf>,
    /// The operator's own certificate and its private key.
    own: Option<(PathBuf, PathBuf)>,
}

/// The contents of the files.
#[derive(PartialEq, Eq)]
struct Contents {
    cluster_key: Option<Vec<u8>>,
    own: Option<(Vec<u8>, Vec<u8>)>,
}

fn refused(path: &Path, why: impl ToString) -> ServeError {
    ServeError::Config(format!("{}: {}", path.display(), why.to_string()))
}

fn unusable(why: impl ToString) -> ServeError {
    ServeError::Config(why.to_string())
}

fn read(path: &Path) -> Result<Vec<u8>, ServeError> {
    decode(path, &fs::read(path).map_err(|error| refused(path, error))?)
}

/// The text of a PEM file as UTF-8.
fn decode(path: &Path, bytes: &[u8]) -> Result<Vec<u8>, ServeError> {
    file_text(bytes).map(String::into_bytes).map_err(|why| refused(path, why))
}

/// Reads a secret file; refuses one that everyone can read, unless the environment allows it.
fn read_secret(path: &Path) -> Result<Vec<u8>, ServeError> {
    let shown = shell_word(&path.to_string_lossy());
    let mode = fs::metadata(path).map_err(|error| refused(path, error))?.permissions().mode();
    if mode & 0o007 != 0 && !std::env::var("DDB_ALLOW_READABLE_KEY").is_ok_and(|value| value == "1") {
        let hint = format!("run: chmod o= {shown} (for a secret in a container, set DDB_ALLOW_READABLE_KEY=1)");
        return Err(refused(path, format!("everyone can read this key; {hint}")));
    }
    let bytes = fs::read(path).map_err(|error| match error.kind() {
        ErrorKind::PermissionDenied => {
            refused(path, format!("the node's user cannot read this key; run: chgrp ddb {shown}; chmod 640 {shown}"))
        }
        _ => refused(path, error),
    })?;
    decode(path, &bytes)
}

impl Files {
    /// The files that the configuration names for node `id`.
    fn of(config: &Config, id: u64) -> Result<Files, ServeError> {
        let named = |path: &PathBuf| PathBuf::from(path.to_string_lossy().replace("{id}", &id.to_string()));
        let own = match (config.tls_cert.as_ref().map(named), config.tls_key.as_ref().map(named)) {
            (None, None) => None,
            (Some(chain), Some(key)) => Some((chain, key)),
            _ => return Err(unusable("tls_cert and tls_key must be set together")),
        };
        Ok(Files { cluster_key: config.cluster_key.clone(), own })
    }

    fn read(&self) -> Result<Contents, ServeError> {
        let cluster_key = self.cluster_key.as_deref().map(read_secret).transpose()?;
        let own = match &self.own {
            Some((chain, key)) => Some((read(chain)?, read_secret(key)?)),
            None => None,
        };
        Ok(Contents { cluster_key, own })
    }

    fn keys(&self, contents: &Contents) -> Result<Option<ClusterKeys>, ServeError> {
        let (Some(path), Some(text)) = (&self.cluster_key, &contents.cluster_key) else { return Ok(None) };
        ClusterKeys::parse(text).map(Some).map_err(|error| refused(path, error))
    }

    /// The certificates for clients: the operator's own, or those that the cluster key signs.
    fn certificates(
        &self,
        contents: &Contents,
        keys: Option<&ClusterKeys>,
        names: &[String],
    ) -> Result<Option<Arc<dyn ResolvesServerCert>>, ServeError> {
        Ok(match (&self.own, &contents.own, keys) {
            (Some((path, _)), Some((chain, key)), _) => {
                Some(Arc::new(OwnCertificate::new(chain, key).map_err(|error| refused(path, error))?))
            }
            (_, _, Some(keys)) => Some(Arc::new(CertificateIssuer::new(keys, names.to_vec()).map_err(unusable)?)),
            _ => None,
        })
    }
}

/// The names of the nodes and of this machine.
fn names(config: &Config, bound: IpAddr) -> Vec<String> {
    let host = |address: &str| without_scheme(address).rsplit_once(':').map(|(host, _)| host.to_string());
    let hosts = config.nodes.iter().filter_map(|node| host(&node.address));
    let here = ["localhost", "127.0.0.1", "::1"].map(String::from).into_iter().chain([bound.to_string()]);
    hosts.map(|host| host.trim_matches(['[', ']']).to_string()).chain(here).collect()
}

impl TlsFiles {
    /// Loads the files that the configuration names for node `id`, which listens on the address `bound`.
    ///
    /// # Errors
    /// A file cannot be used.
    pub(crate) fn load(config: &Config, id: u64, bound: IpAddr) -> Result<TlsFiles, ServeError> {
        let (files, names) = (Files::of(config, id)?, names(config, bound));
        let used = files.read()?;
        let keys = files.keys(&used)?;
        let certificates = files.certificates(&used, keys.as_ref(), &names)?;
        let only = config.node(id).is_some_and(|node| node.address.starts_with("https://"));
        if only && certificates.is_none() {
            let message = "the address of this node is https://, but it has neither a cluster key nor tls_cert";
            return Err(unusable(format!(
                "{message}; copy cluster.key from another node, or for a new cluster: ddb cert create"
            )));
        }
        let acceptor = certificates.map(|certificates| Acceptor::new(&certificates, keys.as_ref(), only));
        let network = keys.as_ref().map(|keys| KeyedNetwork::new(Tcp, keys));
        Ok(TlsFiles {
            acceptor: acceptor.transpose().map_err(unusable)?.map(Arc::new),
            network: network.transpose().map_err(unusable)?.map(Arc::new),
            files,
            used,
            names,
        })
    }

    /// The world of a node that connects to its peers with the cluster key, if it has one.
    pub(super) fn world(&self) -> World {
        match &self.network {
            Some(network) => World { network: network.clone() as Arc<dyn Network>, ..World::default() },
            None => World::default(),
        }
    }

    /// Reloads the files when they change, and tells how to create the first user.
    pub(super) async fn watch_files(mut self, group: Group) {
        let mut looks = interval(CHECK_INTERVAL);
        looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut told, mut complaint) = (false, None);
        loop {
            looks.tick().await;
            if let Some(network) = &self.network {
                network.require(group.peers_need_key());
            }
            let failed = self.renew().await.err().map(|error| error.to_string());
            if let Some(error) = failed.as_ref().filter(|_| failed != complaint) {
                tracing::error!("{error}; the old keys and certificates stay in use");
            }
            let keys = self.files.keys(&self.used).ok().flatten();
            group.report_keys(keys.map(|keys| keys.ids()).unwrap_or_default(), failed.clone());
            complaint = failed;
            self.report_expiry(&group);
            let is_closed = group.auth_mode() == AuthMode::On;
            if is_closed && !told && group.has_vote() && group.access().users.is_empty() {
                told = true;
                tracing::info!("nobody can log in yet: ddb --local user create YOUR-NAME admin");
            }
        }
    }

    /// Updates the gauge and the alarm for the operator's certificate. Those from the cluster key renew themselves.
    fn report_expiry(&self, group: &Group) {
        let Some(expiry) = self.used.own.as_ref().and_then(|(chain, _)| Expiry::of_chain(chain)) else { return };
        metrics::gauge!("ddb_tls_cert_expiry_timestamp_seconds").set(expiry.unix_seconds() as f64);
        let (node, now) = (group.id(), (group.now_ms() / 1_000) as i64);
        let alarm = AlarmReport { node, message: expiry.describe(node, now), hint: Expiry::HINT.into() };
        group.report_alarms(AlarmCode::CertExpires, expiry.is_near(now).then_some(alarm).as_slice());
    }

    /// Uses the files' new contents for new connections, if they have changed.
    async fn renew(&mut self) -> Result<(), ServeError> {
        let Some(acceptor) = &self.acceptor else { return Ok(()) };
        let files = self.files.clone();
        let new = spawn_blocking(move || files.read()).await.map_err(unusable)??;
        if new == self.used {
            return Ok(());
        }
        let keys = self.files.keys(&new)?;
        if let Some(certificates) = self.files.certificates(&new, keys.as_ref(), &self.names)? {
            acceptor.replace(&certificates, keys.as_ref()).map_err(unusable)?;
        }
        if let (Some(network), Some(keys)) = (&self.network, &keys) {
            network.replace(keys).map_err(unusable)?;
        }
        self.used = new;
        tracing::info!("reloaded the cluster key and certificates");
        Ok(())
    }
}
