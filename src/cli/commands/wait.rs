//! `ddb wait`: waits for conditions on the cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{Instant, MissedTickBehavior, interval, sleep, timeout_at};

use super::watch::wait_for_row;
use crate::context::Context;
use crate::error::{CliError, exit};
use ddb_client::{Client, ClientError};
use ddb_model::{ClusterStatus, Code, NodeStatus, check_table_name};

/// The default timeout.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);

/// The pause between two checks.
const PAUSE: Duration = Duration::from_millis(100);

/// The timeout of one check.
const CHECK_TIMEOUT: Duration = Duration::from_secs(2);

/// How many log entries a node may be behind to count as caught up: under load it is never at the end.
const CAUGHT_UP_ENTRIES: u64 = 64;

/// By node id, the end of the leader's log when the node was first seen. A few entries can be seconds of work.
type Targets = BTreeMap<u64, u64>;

const EXAMPLES: &str = "\
It gives up after 30s, or after --timeout, with exit code 7.

Examples:
  ddb wait --for leader --timeout 30s
  ddb wait --for leader --for nodes=3
  ddb wait --for nodes=all                  before the next node is restarted
  ddb wait --for ready --local              a health check for this node
  ddb wait --for table=students
  ddb wait builds id=7 state.in=passed,failed --timeout 30m";

/// Wait until the cluster is ready, or until a row matches.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The condition; if repeated, all must hold: leader, nodes=N (this many are up), nodes=all (all are up and have
    /// caught up), table=NAME, ready (the node that is asked serves reads, and is not stopping)
    #[arg(long = "for", value_name = "WHAT", value_parser = Condition::parse, default_value = "leader")]
    conditions: Vec<Condition>,
    /// Wait for a row of this table, which is shown then
    #[arg(conflicts_with = "conditions", requires = "filters")]
    table: Option<String>,
    /// What the row must be like: COLUMN=VALUE
    #[arg(value_name = "FILTER")]
    filters: Vec<String>,
}

impl Args {
    /// Whether it waits for a table or a row.
    pub(crate) fn uses_tables(&self) -> bool {
        self.table.is_some() || self.conditions.iter().any(|condition| matches!(condition, Condition::Table(_)))
    }
}

/// A condition to wait for.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Condition {
    /// A leader with a quorum.
    Leader,
    /// At least this many nodes are up.
    Nodes(usize),
    /// Every node is up and has caught up with the leader.
    AllNodes,
    /// The answering node serves default reads and is not draining.
    Ready,
    /// The table exists.
    Table(String),
}

impl Condition {
    fn parse(text: &str) -> Result<Condition, String> {
        match text.split_once('=') {
            None if text == "leader" => Ok(Condition::Leader),
            None if text == "ready" => Ok(Condition::Ready),
            Some(("nodes", "all")) => Ok(Condition::AllNodes),
            Some(("nodes", count)) => match count.parse() {
                Ok(count) if count > 0 => Ok(Condition::Nodes(count)),
                _ => Err("write nodes=3 or nodes=all".into()),
            },
            Some(("table", name)) => {
                check_table_name(name).map_err(|refusal| refusal.to_string())?;
                Ok(Condition::Table(name.into()))
            }
            _ => Err("write leader, ready, nodes=3, nodes=all or table=students".into()),
        }
    }

    /// Why the condition does not hold yet; `None` if it does.
    async fn unmet(&self, client: &Client, targets: &mut Targets) -> Option<String> {
        let result = match self {
            Condition::Leader => client.status().await.map(|status| {
                (!status.quorum)
                    .then(|| status.problems.first().cloned().unwrap_or_else(|| "there is no leader".into()))
                    .or_else(|| leaderless_shard(&status))
            }),
            Condition::Nodes(wanted) => client.status().await.map(|status| {
                let up = status.nodes.iter().chain(&status.other_nodes).filter(|node| node.is_healthy()).count();
                (up < *wanted).then(|| format!("{up} of {wanted} nodes are up"))
            }),
            Condition::AllNodes => client.status().await.map(|status| {
                let moving = status.moving.first();
                let moving = moving.map(|id| format!("the cluster has not stored the new address of node {id} yet"));
                status
                    .nodes
                    .iter()
                    .chain(&status.other_nodes)
                    .map(|node| behind(node, targets))
                    .fold(None, Option::or)
                    .or(moving)
                    .or_else(|| leaderless_shard(&status))
            }),
            Condition::Ready => client.check_ready().await.map(|()| None),
            Condition::Table(name) => match client.table(name).await {
                Err(error) if error.failure().is_some_and(|f| f.code == Code::TableNotFound) => {
                    Ok(Some(format!("there is no table \"{name}\"")))
                }
                other => other.map(|_| None),
            },
        };
        result.unwrap_or_else(|error: ClientError| Some(error.to_string()))
    }
}

/// Why a node does not count as caught up; `None` if it does.
fn behind(node: &NodeStatus, targets: &mut Targets) -> Option<String> {
    match node.lag {
        _ if !node.is_healthy() => node.problem(),
        None => Some("there is no leader".into()),
        Some(lag) => {
            let applied = node.applied_index.unwrap_or(0);
            let allowed =
                if applied < *targets.entry(node.id).or_insert(applied + lag) { 0 } else { CAUGHT_UP_ENTRIES };
            (lag > allowed).then(|| format!("node {} is {lag} log entries behind", node.id))
        }
    }
}

fn leaderless_shard(status: &ClusterStatus) -> Option<String> {
    status.shards.iter().find(|shard| !shard.quorum).map(|shard| format!("shard {} has no leader", shard.id))
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let time = context.timeout.unwrap_or(DEFAULT_TIMEOUT);
    let began = Instant::now();
    while context.lacks_local_node()? {
        if began.elapsed() >= time {
            return Err(timed_out(time, "no node runs on this machine"));
        }
        sleep(PAUSE).await;
    }
    if let Some(table) = &args.table {
        return wait_for_row(table, &args.filters, context, time).await;
    }
    wait(&context.client_for(DEFAULT_TIMEOUT)?, &args.conditions, began, time).await
}

async fn wait(client: &Client, conditions: &[Condition], began: Instant, time: Duration) -> Result<(), CliError> {
    let mut why = "there was no time to check".to_string();
    let look = async {
        let (mut ticks, mut targets) = (interval(PAUSE), Targets::new());
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            match first_unmet(&client.until(CHECK_TIMEOUT.min(time)), conditions, &mut targets).await {
                Some(unmet) => why = unmet,
                None => return,
            }
        }
    };
    match timeout_at(began + time, look).await {
        Ok(()) => Ok(()),
        Err(_) => Err(timed_out(time, &why)),
    }
}

fn timed_out(time: Duration, why: &str) -> CliError {
    let message = format!("timed out after {} s: {why}", time.as_secs_f64());
    CliError::Result { exit: exit::UNKNOWN, message }
}

async fn first_unmet(client: &Client, conditions: &[Condition], targets: &mut Targets) -> Option<String> {
    for condition in conditions {
        if let Some(unmet) = condition.unmet(client, targets).await {
            return Some(unmet);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_model::Configured;

    #[test]
    fn conditions_are_read_and_others_refused() {
        assert_eq!(Condition::parse("leader"), Ok(Condition::Leader));
        assert_eq!(Condition::parse("nodes=3"), Ok(Condition::Nodes(3)));
        assert_eq!(Condition::parse("nodes=all"), Ok(Condition::AllNodes));
        assert_eq!(Condition::parse("table=students"), Ok(Condition::Table("students".into())));
        for bad in ["", "nodes", "nodes=0", "nodes=x", "table=", "table=a.b", "leader=1", "quorum"] {
            assert!(Condition::parse(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_node_counts_once_it_is_up_and_has_caught_up() {
        let silent = NodeStatus::silent(2, "http://b:1".into(), Configured::Slave, None);
        let mut targets = Targets::new();
        assert_eq!(behind(&silent, &mut targets).unwrap(), "node 2 is not up");
        let mut check = |applied, lag| {
            behind(&NodeStatus { up: true, applied_index: Some(applied), lag, ..silent.clone() }, &mut targets)
        };
        assert_eq!(check(10, None).unwrap(), "there is no leader");
        assert_eq!(check(10, Some(4)).unwrap(), "node 2 is 4 log entries behind");
        assert_eq!(check(14, Some(CAUGHT_UP_ENTRIES + 1)).unwrap(), "node 2 is 65 log entries behind");
        assert_eq!(check(14, Some(CAUGHT_UP_ENTRIES)), None);
    }
}
