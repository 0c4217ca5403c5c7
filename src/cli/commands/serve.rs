//! `ddb serve`: runs a node until it is told to stop.

use std::io::Read as _;
use std::net::{SocketAddr, UdpSocket};
use std::path::Path;
use std::time::Duration;

use super::cert;
use crate::arguments::Global;
use crate::context::Context;
use crate::error::{CliError, exit, usage};
use crate::process::{log, runtime};
use crate::terminal::output;
use ddb_client::{BadEndpoint, ClientError, Endpoint};
use ddb_config::{Config, ConfigError};
use ddb_model::{Level, MAIN, without_scheme};
use ddb_server::{Ended, ServeError, StartError, inspect, serve};

/// The timeout for getting the name of the cluster to join.
const JOIN_TIME: Duration = Duration::from_secs(30);

/// The pause before that node is tried again while it is down.
const JOIN_PAUSE: Duration = Duration::from_millis(500);

const EXAMPLES: &str = "\
Without a configuration the node is a cluster of one: it listens on
http://127.0.0.1:8080 and keeps its data in ./data. ddb init writes the
configuration of a larger cluster; DDB_NODES=URL,URL,URL does without a file.

A node that listens beyond loopback needs a cluster key (ddb cert create), and
requires logins. --insecure lifts both, for a network that is protected in
another way.

The log goes to stderr. log in the configuration, or DDB_LOG, sets the level:
info, debug, ddb=debug,warn. SIGHUP reloads the configuration.

Examples:
  ddb serve
  ddb serve --id 1
  ddb serve --id 2 --config /etc/ddb/config.json --data-dir /var/lib/ddb
  ddb serve --id 1 --listen 0.0.0.0:8080
  ddb serve --id 4 --address https://db4:8080 --join https://db1:8080";

/// Run a node of the cluster, whether it is new or restarted.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The node's id in the configuration [default: the node whose address is this machine's]
    #[arg(long, value_name = "N", env = "DDB_NODE_ID", hide_env_values = true)]
    id: Option<u64>,
    /// Listen on this address instead of the node's own
    #[arg(long, value_name = "HOST:PORT", env = "DDB_LISTEN", hide_env_values = true)]
    listen: Option<String>,
    /// The node's address, if it differs from the configuration
    #[arg(long, value_name = "URL", requires = "id")]
    address: Option<String>,
    /// Join the cluster of the node at this URL; no configuration is needed
    #[arg(long, value_name = "URL", requires = "address")]
    join: Option<String>,
    /// Keep the data in DIR/node-N [default: data_dir of the configuration]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<String>,
    /// Stop when stdin closes, so that the node ends with the program that started it
    #[arg(long, hide = true)]
    until_stdin_closes: bool,
}

pub(crate) fn run(args: Args, global: &Global, context: &Context) -> Result<(), CliError> {
    let mut flags: Vec<(&str, String)> = args.data_dir.map(|dir| ("data_dir", dir)).into_iter().collect();
    let (explicit, id) = (global.config.clone(), args.id);
    let url = |url: &Option<String>| url.as_deref().map(Endpoint::parse_node).transpose();
    let bad = |bad: BadEndpoint| CliError::Usage { message: bad.to_string(), hint: None };
    let place = NodeIdentity { id, address: url(&args.address).map_err(bad)?, join: url(&args.join).map_err(bad)? };
    if let Some(join) = &place.join {
        let (config, _) = read(explicit.as_deref(), &flags, &place)?;
        let cluster = cluster_at(join, &config, id.unwrap_or_default(), context)?;
        flags.push(("cluster", cluster));
    }
    let read = move || read(explicit.as_deref(), &flags, &place);
    if Config::key_directory().is_some() && !global.insecure {
        create_key(global.config.as_deref().unwrap_or(Path::new("config.json")), &read()?.0)?;
    }
    let (config, is_alone) = read()?;
    let id = args.id.map_or_else(|| own_id(&config), Ok)?;
    let runtime = runtime::with_threads(config.threads).map_err(CliError::Runtime)?;
    let (log, levels) = log::start(global.verbose, global.quiet, context.style.color, &config.log)?;
    if args.until_stdin_closes {
        stop_when_stdin_closes();
    }
    if is_alone {
        let data = config.data_dir.display();
        tracing::info!("there is no config.json: this node is a cluster of one, with its data in {data}");
        if Config::found(None).is_some() {
            tracing::warn!(
                "commands go to the nodes of /etc/ddb/config.json; to this one with -e http://127.0.0.1:8080"
            );
        }
    }
    if args.address.is_none() && config.overrides_nodes_variable() {
        tracing::warn!("DDB_NODES is ignored, because the configuration file lists the nodes");
    }
    if config.is_in_tilde() {
        let data = config.data_dir.display();
        tracing::warn!("the data stay in {data}: a folder named ~ is there, so ~/ is not the home directory");
    }
    let others = config.nodes.iter().filter(|node| node.id != id && args.listen.is_none());
    let others: Vec<String> = others.map(|node| node.address.clone()).collect();
    let is_tls = config.node(id).is_some_and(|node| node.address.starts_with("https://"));
    let scheme = if is_tls { "https" } else { "http" };
    let reader = move || {
        let (config, _) = read().map_err(|error| error.to_string())?;
        levels.follow(&config.log).map_err(|error| error.to_string())?;
        Ok(config)
    };
    crate::process::ctrl_c::record();
    let on_ready = |address: SocketAddr| {
        // On a thread, so that the node does not wait if nobody reads its output.
        std::thread::spawn(move || output::result(&format!("ddb node {id} listening on {scheme}://{address}\n")));
        warn_if_unreachable(id, address, others);
    };
    let ended = runtime.block_on(serve(config, id, args.listen, global.insecure, Box::new(reader), Box::new(on_ready)));
    runtime.shutdown_background();
    let exit = match ended {
        Ok(Ended::Interrupted) => exit::INTERRUPTED,
        Ok(Ended::Terminated) => exit::TERMINATED,
        Err(error) => {
            let error = CliError::from(error);
            log.write(&context.report(&error));
            error.exit()
        }
    };
    log.flush();
    Err(CliError::Said(exit))
}

/// The identity of the node, from the command line.
struct NodeIdentity {
    id: Option<u64>,
    address: Option<Endpoint>,
    /// A node of the cluster to join.
    join: Option<Endpoint>,
}

/// The configuration, and whether it is the default one of a node without a file.
fn read(
    explicit: Option<&Path>,
    flags: &[(&str, String)],
    place: &NodeIdentity,
) -> Result<(Config, bool), ConfigError> {
    let config = match place {
        NodeIdentity { id: Some(id), address: Some(address), join: Some(join) } => {
            Config::joining(explicit, flags, *id, address.as_str(), join.as_str())?
        }
        NodeIdentity { id: Some(id), address: Some(address), .. } => {
            Config::load(explicit, flags)?.moved(*id, address.as_str())
        }
        // With an id it belongs to an existing cluster, so starting it in a wrong directory must not create another
        // one.
        NodeIdentity { id: Some(_), .. } => Config::load(explicit, flags)?,
        _ => match Config::alone(explicit, flags)? {
            Some(alone) => return Ok((alone, true)),
            None => Config::load(explicit, flags)?,
        },
    };
    Ok((config, false))
}

/// Creates the key of a new cluster that has none, if all its nodes will see it: they share its directory, or there is only
/// one. `file` is where the configuration is, or would be.
fn create_key(file: &Path, config: &Config) -> Result<(), CliError> {
    let key = std::path::absolute(Config::key_file(file)).map_err(CliError::Runtime)?;
    let has_data = config.nodes.iter().any(|node| config.data_dir.join(format!("node-{}", node.id)).exists());
    let is_new = !has_data && config.join.is_none() && config.shard == MAIN;
    let is_seen_by_all = config.nodes.len() == 1 || !key.starts_with(&config.data_dir);
    // If another node is writing this key, `create` waits for it.
    if is_new && is_seen_by_all && config.cluster_key.as_ref().is_none_or(|own| *own == key) {
        cert::create(&key)?;
    }
    Ok(())
}

/// The name of the cluster that node `id` joins: from its data directory, else from the node `join`.
fn cluster_at(join: &Endpoint, config: &Config, id: u64, context: &Context) -> Result<String, CliError> {
    let found = inspect(&config.data_dir.join(format!("node-{id}")));
    if let Some(found) = found.map_err(|error| CliError::Serve(ServeError::from(StartError::from(error))))? {
        return Ok(found.cluster);
    }
    if let Some(name) = std::env::var("DDB_CLUSTER").ok().filter(|name| !name.is_empty()) {
        return Ok(name);
    }
    let runtime = runtime::with_threads(1).map_err(CliError::Runtime)?;
    let status = runtime.block_on(async {
        let mut has_told = false;
        loop {
            match context.reach(std::slice::from_ref(join), JOIN_TIME, Level::Stale)?.status().await {
                // Something that listens and does not answer, as with a wrong certificate, is a mistake.
                Err(ClientError::Unreachable(_)) if !is_listening(join).await => {}
                status => return status.map_err(CliError::from),
            }
            if !std::mem::replace(&mut has_told, true) {
                context.note(&format!("waiting for the node at {join}"));
            }
            while !is_listening(join).await {
                tokio::time::sleep(JOIN_PAUSE).await;
            }
        }
    });
    runtime.shutdown_background();
    Ok(status?.cluster)
}

async fn is_listening(node: &Endpoint) -> bool {
    tokio::net::TcpStream::connect(without_scheme(node.as_str())).await.is_ok()
}

/// The node to run on this machine if no id is given.
fn own_id(config: &Config) -> Result<u64, CliError> {
    let here: Vec<u64> = match config.nodes.as_slice() {
        [only] => vec![only.id],
        nodes => nodes.iter().filter(|node| is_here(&node.address)).map(|node| node.id).collect(),
    };
    if let [id] = here.as_slice() {
        return Ok(*id);
    }
    let listed = |ids: &[u64]| ids.iter().map(u64::to_string).collect::<Vec<_>>().join(", ");
    let all: Vec<u64> = config.nodes.iter().map(|node| node.id).collect();
    let message = match here.as_slice() {
        [] => format!("no node of the configuration has an address of this machine; there are {}", listed(&all)),
        several => format!("nodes {} of the configuration are all on this machine", listed(several)),
    };
    Err(usage(message, format!("say which one to run: ddb serve --id {}", here.first().unwrap_or(&all[0]))))
}

/// Whether an address belongs to this machine, even if its port is in use.
fn is_here(address: &str) -> bool {
    let host = without_scheme(address).rsplit_once(':').map_or(address, |(host, _)| host);
    // A datagram socket does not use a node's port.
    UdpSocket::bind(format!("{host}:0")).is_ok()
}

/// Warns if the node listens only on loopback although others are on other machines: Debian's `/etc/hosts` maps a
/// machine's own name to loopback.
fn warn_if_unreachable(id: u64, address: SocketAddr, others: Vec<String>) {
    if !address.ip().is_loopback() {
        return;
    }
    // Name lookups take time.
    std::thread::spawn(move || {
        if others.iter().any(|other| !is_here(other)) {
            tracing::warn!(
                "node {id} listens at {address}, where no other machine reaches it; start it with --listen 0.0.0.0:{}, \
                 or correct what its name means in /etc/hosts",
                address.port()
            );
        }
    });
}

/// Sends SIGTERM to this process at the end of stdin.
fn stop_when_stdin_closes() {
    std::thread::spawn(|| {
        let mut rest = Vec::new();
        // An error counts as the end.
        let _ = std::io::stdin().read_to_end(&mut rest);
        let _ = rustix::process::kill_process(rustix::process::getpid(), rustix::process::Signal::TERM);
    });
}
