//! Running a node: binds the address, starts the group, serves, and shuts down on a signal.

use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;

use futures::future::LocalBoxFuture;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;

use super::live_settings::{LiveSettings, SettingsReader};
use super::memory_limit;
use super::run::{Listeners, run_by};
use super::systemd::{notify, tell_leader};
use super::tls_files::TlsFiles;
use crate::connection::bind::bind;
use crate::connection::local_socket;
use ddb_config::Config;
use ddb_model::without_scheme;
use ddb_replication::{DirectoryError, Group, StartError};
use ddb_service::Service;
use ddb_world::{Exposure, Listener as _, World, spawn_blocking};

/// Why a node does not run.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// The configuration is not valid, and nothing was started.
    #[error("{0}")]
    Config(String),
    /// Other machines could reach the node at this address, and it has no cluster key.
    #[error("other machines can reach {0}, so this node needs a cluster key")]
    NoKey(SocketAddr),
    /// The node could not start.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The address cannot be bound.
    #[error("cannot listen on {0}: {1}")]
    Listen(String, std::io::Error),
    /// The host name is unknown.
    #[error("cannot listen on {0}: {1}")]
    Unknown(String, std::io::Error),
    /// The cluster has removed the node's disk, or does not admit it.
    #[error("{0}")]
    Removed(String),
    /// The node had to stop.
    #[error("node {0} stopped: {1}")]
    Failed(u64, String),
}

impl ServeError {
    /// Whether the user must change the configuration or the command line, or start another release.
    pub fn is_config(&self) -> bool {
        match self {
            ServeError::Config(_)
            | ServeError::NoKey(_)
            | ServeError::Removed(_)
            | ServeError::Start(StartError::Directory(
                DirectoryError::Foreign { .. }
                | DirectoryError::Copy { .. }
                | DirectoryError::ShardCopy(..)
                | DirectoryError::MovedAlone { .. },
            )) => true,
            ServeError::Start(error) => error.is_newer(),
            ServeError::Listen(_, error) => error.kind() == std::io::ErrorKind::InvalidInput,
            _ => false,
        }
    }
}

/// The signal that ended the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ended {
    /// SIGINT.
    Interrupted,
    /// SIGTERM.
    Terminated,
}

/// Runs node `id` until SIGTERM or SIGINT; `on_ready` receives the bound address once requests are accepted. On SIGHUP,
/// or a client's request, `reader` reloads the configuration.
///
/// Only if it is `insecure` may the node listen beyond loopback without a cluster key and logins.
///
/// An async function is compiled in each crate that polls it. This box keeps the code of the node in this crate.
///
/// # Errors
/// The node could not start, or had to stop.
pub fn serve(
    config: Config,
    id: u64,
    listen: Option<String>,
    insecure: bool,
    reader: SettingsReader,
    on_ready: Box<dyn FnOnce(SocketAddr) + '_>,
) -> LocalBoxFuture<'_, Result<Ended, ServeError>> {
    Box::pin(run_node(config, id, listen, insecure, reader, on_ready))
}

async fn run_node(
    config: Config,
    id: u64,
    listen: Option<String>,
    insecure: bool,
    reader: SettingsReader,
    on_ready: Box<dyn FnOnce(SocketAddr) + '_>,
) -> Result<Ended, ServeError> {
    let node = config.node(id).ok_or_else(|| unknown_node(&config, id))?;
    let address = listen.unwrap_or_else(|| without_scheme(&node.address).to_string());
    let unbound = |e| ServeError::Listen(address.clone(), e);
    memory_limit::init(&config);
    let listeners = bind(&address).await?;
    let bound = listeners[0].local_addr().map_err(unbound)?;
    let exposure = exposure(&config, (bound, listeners.is_loopback()), insecure)?;
    let mut terminate = signal(SignalKind::terminate()).map_err(unbound)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(unbound)?;
    let mut hangup = signal(SignalKind::hangup()).map_err(unbound)?;

    crate::install_metrics();
    let limits = crate::connection::files::fit(memory_limit::limits(config.max_connections));
    let directory = config.data_dir.join(format!("node-{id}"));
    let security = TlsFiles::load(&config, id, bound.ip())?;
    let group = Group::start_in(World { exposure, ..security.world() }, config, id).await?;
    let service = Service::start(group.clone(), limits.answers);
    let live = LiveSettings::new(&group, service, listeners.is_loopback(), limits.connections, Some(reader));
    let listeners = Listeners {
        network: Box::new(listeners),
        tls: security.acceptor.clone(),
        local: local_socket::try_listen(&directory),
    };
    let (close, closed) = oneshot::channel::<()>();
    let mut serving = tokio::spawn(run_by(live.clone(), listeners, group.clone(), limits, closed));
    let keeping = ddb_world::spawn(security.watch_files(group.clone()));
    ddb_world::spawn(memory_limit::monitor(group.clone()));
    on_ready(bound);
    notify("READY=1");
    let mut leader_told = pin!(tell_leader(&group));

    let ended = loop {
        tokio::select! {
            biased;
            _ = terminate.recv() => break Ok(Ended::Terminated),
            _ = interrupt.recv() => break Ok(Ended::Interrupted),
            // Sent by a closed terminal, and by logrotate.
            _ = hangup.recv() => drop(ddb_world::spawn(hang_up(live.clone()))),
            () = &mut leader_told => {}
            why = group.removed() => break Err(ServeError::Removed(why)),
            why = group.failed() => break Err(ServeError::Failed(id, why)),
            _ = &mut serving => break Err(ServeError::Failed(id, "the server has stopped".into())),
        }
    };
    if ended.is_ok() {
        let drain = live.drain();
        announce_stop(drain);
        let drained = tokio::select! {
            biased;
            _ = terminate.recv() => false,
            _ = interrupt.recv() => false,
            _ = group.failed() => false,
            another_leads = live.service.drain(drain) => another_leads,
        };
        // A drained follower has no leadership to hand over, and refuses nothing while its port is open.
        if !drained {
            group.retire().await;
        }
    }
    keeping.abort();
    drop(close);
    if !serving.is_finished()
        && let Err(e) = serving.await
    {
        tracing::warn!("the server did not stop cleanly: {e}");
    }
    group.stop().await;
    // Nobody is there any more who would answer.
    let _ = std::fs::remove_file(directory.join(local_socket::LOCAL_SOCKET));
    ended
}

/// Who can reach a node that listens on `bound`. Beyond loopback it needs a cluster key, unless it is `insecure`.
fn exposure(config: &Config, (bound, is_loopback): (SocketAddr, bool), insecure: bool) -> Result<Exposure, ServeError> {
    if is_loopback {
        Ok(Exposure::Loopback)
    } else if insecure {
        tracing::warn!("--insecure: other machines can reach this node, and it does not insist on a key and logins");
        Ok(Exposure::Insecure)
    } else if config.cluster_key.is_some() {
        Ok(Exposure::Secured)
    } else {
        Err(ServeError::NoKey(bound))
    }
}

fn announce_stop(drain: std::time::Duration) {
    tracing::info!("stopping");
    notify("STOPPING=1");
    if !drain.is_zero() {
        tracing::info!("serving for {} ms more, unless a second signal comes", drain.as_millis());
    }
}

fn unknown_node(config: &Config, id: u64) -> ServeError {
    let known: Vec<String> = config.nodes.iter().map(|node| node.id.to_string()).collect();
    ServeError::Config(format!("node {id} is not in the configuration; it has nodes {}", known.join(", ")))
}

/// Reloads the configuration. A closed terminal sends the same signal, so the node continues whatever the file
/// contains.
async fn hang_up(live: Arc<LiveSettings>) {
    match spawn_blocking(move || live.reload()).await {
        Ok(Ok(_)) => tracing::info!("SIGHUP: the node goes on"),
        Ok(Err(failure)) => tracing::error!("SIGHUP: the node keeps its old configuration: {failure}"),
        Err(error) => tracing::error!("SIGHUP: the node keeps its old configuration: {error}"),
    }
}
