//! `ddb recover`: the last resort if a majority of the nodes is permanently lost.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::try_join_all;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::arguments::Global;
use crate::context::Context;
use crate::error::{CliError, exit, usage};
use crate::print::{Layout, View, number, text};
use crate::process::runtime;
use crate::terminal::confirm_locally;
use ddb_client::{BadEndpoint, ClientError, Endpoint};
use ddb_config::{Config, NodeConfig};
use ddb_model::{ClusterStatus, Code, Level, NodeStatus, utc, without_scheme};
use ddb_server::{Recovery, ServeError, StartError, inspect};

const EXAMPLES: &str = "\
Run this on the machine of a remaining node, which must be stopped. Its data
becomes a cluster of one; writes that it does not have are lost. Then start the
node, and add the others with empty data directories. If a majority is left, use
ddb node replace instead. The only node of a shard names itself in --lost.

The old directory is kept, so the disk needs room for a copy. --in-place needs
no copy, and works on a mount point. If it is interrupted, run it again.

With --fork, a copy of a data directory becomes a cluster of its own, as for
staging. It gets the name and the address in the configuration. A cluster with
shards cannot be forked.

Examples:
  ddb recover --id 1 --lost 2,3 --dry-run
  ddb recover --id 1 --lost 2,3 --yes
  ddb recover --id 1 --lost 2,3 --data-dir /var/lib/ddb --dry-run
  ddb recover --id 3 --fork --config staging/config.json";

/// The hint if the data directory cannot be copied.
const IN_PLACE: &str = "--in-place recovers without a copy";

/// The timeout for other nodes to respond.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// Continue with the data of one node if a majority is permanently lost.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The remaining node with which to continue
    #[arg(long, value_name = "N")]
    id: u64,
    /// The nodes that are permanently lost
    #[arg(long, value_name = "ID", value_delimiter = ',', required_unless_present = "fork")]
    lost: Vec<u64>,
    /// The directory is a copy: make it a cluster that keeps no id or address of the original
    #[arg(long, conflicts_with = "lost")]
    fork: bool,
    /// The node's address, if it differs from the configuration
    #[arg(long, value_name = "URL")]
    address: Option<String>,
    /// The data is in DIR/node-N [default: data_dir of the configuration]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<String>,
    /// Change the data directory itself, and keep no copy of it
    #[arg(long)]
    in_place: bool,
    /// Only show the revision and time of the data on this disk
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

fn refuse<T>(message: String) -> Result<T, CliError> {
    Err(CliError::Result { exit: exit::CONFLICT, message: format!("{message}; nothing was changed") })
}

pub(crate) fn run(args: &Args, global: &Global, context: &Context) -> Result<(), CliError> {
    let (config, name) = load(args, global)?;
    let runtime = runtime::with_threads(1).map_err(CliError::Runtime)?;
    let result = runtime.block_on(recover(args, &config, &name, context));
    runtime.shutdown_background();
    result
}

/// The configuration of the node, as `ddb serve` finds it; a file is optional, because the data names the members.
/// It has the cluster's name in the data; the name for a fork follows.
fn load(args: &Args, global: &Global) -> Result<(Config, String), CliError> {
    let (explicit, flags) = (global.config.as_deref(), args.data_dir.iter().map(|dir| ("data_dir", dir.clone())));
    let flags: Vec<(&str, String)> = flags.collect();
    let bad = |bad: BadEndpoint| CliError::Usage { message: bad.to_string(), hint: None };
    let config = match args.address.as_deref().map(Endpoint::parse_node).transpose().map_err(bad)? {
        Some(address) => Config::joining(explicit, &flags, args.id, address.as_str(), address.as_str())?,
        None => match Config::alone(explicit, &flags)? {
            Some(alone) => Config { nodes: Vec::new(), ..alone },
            None => Config::load(explicit, &flags)?,
        },
    };
    let directory = config.data_dir.join(format!("node-{}", args.id));
    let found = if directory.exists() { inspect(&directory) } else { Ok(None) };
    match found.map_err(|error| CliError::Serve(ServeError::from(StartError::from(error))))? {
        Some(found) => {
            let name = if Config::found(explicit).is_some() { &config.cluster } else { &found.cluster }.clone();
            Ok((Config { cluster: found.cluster, ..config }, name))
        }
        None => Err(usage(
            format!("there is no data of node {} in {}", args.id, config.data_dir.display()),
            "give the --data-dir and --config with which ddb serve runs the node",
        )),
    }
}

/// Refuses a recovery while a majority may be left, or another node has more data.
async fn check_majority_lost(
    args: &Args,
    config: &Config,
    recovery: &Recovery,
    context: &Context,
) -> Result<(), CliError> {
    let lost: BTreeSet<u64> = args.lost.iter().copied().collect();
    let voters: BTreeSet<u64> = recovery.voters.iter().flatten().copied().collect();
    // The only voter names itself, to go on with an older copy of its directory.
    if let Some(stranger) = lost.iter().find(|id| !voters.contains(id) || **id == args.id && voters.len() > 1) {
        return refuse(format!("node {stranger} is not one of the other voters"));
    }
    if recovery.voters.iter().all(|voters| voters.difference(&lost).count() > voters.len() / 2) {
        let (left, all) = (voters.difference(&lost).count(), voters.len());
        return refuse(format!("{left} of {all} nodes are left, which is a majority: start them"));
    }
    let answers = ask_others(recovery, config, args.id, context).await?;
    // A node that has just started still names the leader that it had. One that only others reach is up in their view.
    let leaders = answers.values().flatten().filter_map(|status| Some((status, status.leader.as_ref()?.id)));
    let mut leaders = leaders.flat_map(|(status, id)| status.nodes.iter().filter(move |node| node.id == id));
    if let Some(leader) = leaders.find(|leader| leader.up) {
        return refuse(format!("node {} is the leader, so there is a majority", leader.id));
    }
    for (id, status) in &answers {
        let own = status.as_ref().and_then(|status| status.nodes.iter().find(|node| node.id == *id));
        check(*id, own, lost.contains(id), voters.contains(id), recovery.last_log_entry)?;
    }
    Ok(())
}

/// Refuses to recover a copy of a shard's node while the original runs: the copy would take its place in the cluster.
async fn check_not_copy(id: u64, config: &Config, recovery: &Recovery, context: &Context) -> Result<(), CliError> {
    let Some(stored) = recovery.members.get(&id).filter(|_| recovery.is_sharded) else { return Ok(()) };
    let has_moved = config.node(id).is_some_and(|node| node.address != *stored);
    // A proxy or a container's published port may accept connections for the stopped node.
    let status = ask(id, stored, context).await.or_else(|error| if has_moved { Err(error) } else { Ok(None) })?;
    if status.is_some_and(|status| status.cluster == config.cluster && status.node == id && !status.shards.is_empty()) {
        return refuse(format!("node {id} still runs at {stored}, so this data directory is a copy"));
    }
    Ok(())
}

async fn recover(args: &Args, config: &Config, name: &str, context: &Context) -> Result<(), CliError> {
    let recovery = Recovery::inspect(config, args.id, args.fork.then_some(name)).await.map_err(ServeError::from)?;
    let is_original = |node: &NodeConfig| recovery.members.values().any(|address| *address == node.address);
    if recovery.is_interrupted {
        // The first run has passed the checks, and the data no longer names the former members.
        context.note("an earlier recovery of this node was interrupted");
    } else if !args.fork {
        check_majority_lost(args, config, &recovery, context).await?;
        check_not_copy(args.id, config, &recovery, context).await?;
    } else if config.node(args.id).is_none() || config.nodes.iter().any(is_original) {
        return refuse(format!(
            "a fork needs a configuration with node {}, and with no address of the original",
            args.id
        ));
    }
    let time = recovery.time_ms.and_then(|at_ms| utc(i128::from(at_ms) * 1_000_000));
    let at = time.as_ref().map_or_else(String::new, |time| format!(", last written to at {time}"));
    let named: String =
        recovery.named_revisions.iter().map(|(name, revision)| format!(", {revision} in {name}")).collect();
    let in_default = if named.is_empty() { "" } else { " in default" };
    context.note(&format!(
        "node {} holds revision {}{in_default}{named}{at}; acknowledged writes may be missing",
        args.id, recovery.revision
    ));
    let revision = recovery.revision;
    let obstacle = if args.in_place { None } else { recovery.copy_obstacle().map_err(ServeError::from)? };
    let said = if args.dry_run {
        if let Some(obstacle) = obstacle {
            context.warn(&format!("{obstacle}; {IN_PLACE}"));
        }
        "nothing was changed".to_string()
    } else if let Some(obstacle) = obstacle {
        return refuse(format!("{obstacle} ({IN_PLACE})"));
    } else {
        confirm_locally("make it a cluster of one, which refuses all former members", args.yes)?;
        finish(args, recovery).await?
    };
    let row = vec![number(revision), time.map_or(ddb_model::Value::Null, text)];
    context.done(&View::single(&["revision", "time"], row).layout(Layout::Sentence(said)))
}

/// Converts the data; returns the sentence about the result.
async fn finish(args: &Args, mut recovery: Recovery) -> Result<String, CliError> {
    let failed = |message| CliError::Result { exit: exit::ERROR, message };
    let done = format!("node {} is a cluster of one; start it", args.id);
    if args.in_place {
        let finished = recovery.finish_in_place().await;
        finished.map_err(|error| failed(format!("{error}; fix that, and run the same command again")))?;
        return Ok(done);
    }
    recovery.prepare_copy().await.map_err(|error| failed(format!("{error}; nothing was changed; {IN_PLACE}")))?;
    let kept =
        recovery.finish().map_err(|error| failed(format!("cannot replace the data directory: {error}; {IN_PLACE}")))?;
    Ok(format!("{done}. Its old data is kept in {}", kept.display()))
}

/// The status of each other node that is in the data or the configuration, from all its addresses; `None` if it is
/// silent at all of them. Either source may be outdated.
async fn ask_others(
    recovery: &Recovery,
    config: &Config,
    own: u64,
    context: &Context,
) -> Result<BTreeMap<u64, Option<ClusterStatus>>, CliError> {
    let in_file = config.nodes.iter().map(|node| (node.id, &node.address));
    let known = recovery.members.iter().map(|(id, address)| (*id, address)).chain(in_file);
    let known: BTreeSet<(u64, &String)> = known.filter(|(id, _)| *id != own).collect();
    let mut nodes: BTreeMap<u64, Option<ClusterStatus>> = known.iter().map(|(id, _)| (*id, None)).collect();
    for status in try_join_all(known.iter().map(|(id, address)| ask(*id, address, context))).await? {
        // Another node, or another cluster, may have the address by now.
        if let Some(status) = status.filter(|status| status.cluster == config.cluster) {
            nodes.insert(status.node, Some(status));
        }
    }
    Ok(nodes)
}

/// The status of the node at an address; `None` if nothing answers there. Any other error may come from a node that
/// runs, and is part of a majority.
async fn ask(id: u64, address: &str, context: &Context) -> Result<Option<ClusterStatus>, CliError> {
    let endpoint = Endpoint::parse(address).map_err(|bad| usage(bad.to_string(), "look at config.json"))?;
    let error = match context.reach(&[endpoint], ANSWER_TIMEOUT, Level::Stale)?.status().await {
        Ok(status) => return Ok(Some(status)),
        Err(error) => error,
    };
    let why = match &error {
        ClientError::Failed { failure, .. } if failure.code == Code::Timeout => return Ok(None),
        ClientError::Failed { failure, .. } if failure.code == Code::Unauthenticated => {
            return refuse(format!("node {id} answers, but requires a login: use ddb login, or stop it"));
        }
        ClientError::Failed { failure, .. } => failure.to_string(),
        ClientError::Unreachable(tried) => {
            if !matches!(timeout(ANSWER_TIMEOUT, TcpStream::connect(without_scheme(address))).await, Ok(Ok(_))) {
                return Ok(None);
            }
            tried.first().map_or_else(|| error.to_string(), |tried| tried.reason.clone())
        }
    };
    // With a cluster key, an empty node cannot check a login. This is all that it says.
    if why.contains(&format!("node {id} has no data yet")) {
        return Ok(None);
    }
    refuse(format!("something answers at {address}, the address of node {id}, but not as its node should: {why}"))
}

/// Refuses the recovery if another node responds that was given as lost, or has more data than the log whose last entry
/// has this term and index, or if it is silent without being lost.
fn check(
    id: u64,
    status: Option<&NodeStatus>,
    is_lost: bool,
    is_voter: bool,
    (own_term, own_index): (u64, u64),
) -> Result<(), CliError> {
    let Some(status) = status else {
        return if is_lost || !is_voter {
            Ok(())
        } else {
            refuse(format!("node {id} does not answer, and is not given as lost: start it, or add it to --lost"))
        };
    };
    let Some(index) = status.last_log_index else { return Ok(()) };
    if is_lost {
        return refuse(format!("node {id} answers and has its data, so it is not lost"));
    }
    // As in an election: entries of an earlier term may be unconfirmed, however many there are.
    if (status.last_log_term.unwrap_or(own_term), index) > (own_term, own_index) {
        return refuse(format!("node {id} has acknowledged writes that this one may lack: recover that one"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_model::Configured;

    #[test]
    fn a_survivor_with_a_later_term_has_more_data_even_if_its_log_is_shorter() {
        let survivor = |term, index| NodeStatus {
            last_log_term: term,
            last_log_index: Some(index),
            ..NodeStatus::silent(5, String::new(), Configured::Slave, None)
        };
        for (own, other, refused) in [
            ((5, 27), (Some(6), 21), true),
            ((6, 21), (Some(5), 27), false),
            ((5, 27), (Some(5), 28), true),
            ((5, 27), (Some(5), 27), false),
            ((5, 27), (None, 28), true),
        ] {
            let checked = check(5, Some(&survivor(other.0, other.1)), false, true, own);
            assert_eq!(checked.is_err(), refused, "{own:?} {other:?}");
        }
    }
}
