//! `ddb node`: shows and changes the members of the cluster and its leader.

use std::time::{Duration, Instant};

use crate::arguments::timeout;
use crate::context::Context;
use crate::error::{CliError, exit, usage};
use crate::print::{Layout, View, number, text};
use ddb_client::{Client, Endpoint, MembersChange};
use ddb_model::{
    AddedNode, Code, LeaderRequest, Member, MembersAnswer, MembersRequest, NodeStatus, REPLICAS_DIFFER, ReplacedNode,
    SetNode, Value, Voters,
};

const EXAMPLES: &str = "\
Start a new or emptied node first, with its usual command line. It waits, and
ddb node list shows it with the command that adds it.

Examples:
  ddb node list
  ddb node replace 3
  ddb node add 4 https://db4:8080 5 https://db5:8080
  ddb node remove 5 --yes";

const LIST_EXAMPLES: &str = "\
Examples:
  ddb node list";

const ADD_EXAMPLES: &str = "\
The data is copied first; then all new nodes get their votes at once, so that a
cluster goes from one voter to three without having two. If the command is
interrupted, the cluster continues; ddb node remove ID cancels the change. The
URL of a waiting node is known.

Examples:
  ddb node add 4
  ddb node add 2 https://db2:8080 3 https://db3:8080 --dry-run
  ddb node add 6 --replica";

const REPLACE_EXAMPLES: &str = "\
For a node whose disk is lost: start the node with an empty data directory and
its usual command line, then run this. The old disk is refused for ever.

Examples:
  ddb node replace 3
  ddb node replace 3 https://db9:8080";

const REMOVE_EXAMPLES: &str = "\
A removed node stops; its files are not touched.

Examples:
  ddb node remove 4 --dry-run
  ddb node remove 4 5 --yes";

const PROMOTE_EXAMPLES: &str = "\
Examples:
  ddb node promote 4";

const DEMOTE_EXAMPLES: &str = "\
A replica has all data, serves reads and writes, and never votes.

Examples:
  ddb node demote 4 --yes";

const PREFER_EXAMPLES: &str = "\
The preferred leader gets leadership whenever it is ready. By default it is the
master of the configuration.

Examples:
  ddb node prefer 2";

const TRANSFER_EXAMPLES: &str = "\
Without an ID, the best of the other nodes becomes the leader. The preferred
leader gets leadership back after the given time.

Examples:
  ddb node transfer
  ddb node transfer 2 --for 30m";

/// The default timeout of a change.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(3_600);
/// How often the progress of a change is checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// The options of a change.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct ChangeOptions {
    /// Show the voters after the change, and how many of them may fail, without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

/// Show the members of the cluster, and add, replace or remove nodes
#[derive(Debug, clap::Subcommand)]
#[command(after_help = EXAMPLES)]
pub(crate) enum Command {
    /// List the members, and the nodes that wait to join
    #[command(after_help = LIST_EXAMPLES)]
    List,
    /// Add nodes, in one change
    #[command(after_help = ADD_EXAMPLES)]
    Add {
        /// The ids of the nodes, each with its URL unless the node already waits to join
        #[arg(required = true, value_name = "ID [URL]")]
        nodes: Vec<String>,
        /// Add them as replicas, which never vote
        #[arg(long)]
        replica: bool,
        #[command(flatten)]
        how: ChangeOptions,
    },
    /// Replace the lost disk of a node by a new one
    #[command(after_help = REPLACE_EXAMPLES)]
    Replace {
        /// The node
        id: u64,
        /// Its URL, if it has changed
        url: Option<String>,
        #[command(flatten)]
        how: ChangeOptions,
    },
    /// Remove nodes, or cancel their addition
    #[command(after_help = REMOVE_EXAMPLES)]
    Remove {
        /// The nodes
        #[arg(required = true, value_name = "ID")]
        ids: Vec<u64>,
        #[command(flatten)]
        how: ChangeOptions,
    },
    /// Make a replica a voter
    #[command(after_help = PROMOTE_EXAMPLES)]
    Promote {
        /// The node
        id: u64,
        #[command(flatten)]
        how: ChangeOptions,
    },
    /// Make a voter a replica
    #[command(after_help = DEMOTE_EXAMPLES)]
    Demote {
        /// The node
        id: u64,
        #[command(flatten)]
        how: ChangeOptions,
    },
    /// Choose the preferred leader
    #[command(after_help = PREFER_EXAMPLES)]
    Prefer {
        /// The node
        id: u64,
    },
    /// Transfer leadership to another node, now
    #[command(after_help = TRANSFER_EXAMPLES)]
    Transfer {
        /// The node [default: the best of the others]
        id: Option<u64>,
        /// How long leadership is not handed back to the preferred leader
        #[arg(long = "for", value_name = "TIME", value_parser = timeout, default_value = "10m")]
        time: Duration,
    },
}

pub(crate) async fn run(command: Command, context: &Context) -> Result<(), CliError> {
    let request = MembersRequest::default();
    let set = |id, member| MembersRequest { set: vec![SetNode { id, member }], ..MembersRequest::default() };
    match command {
        Command::List => list(context).await,
        Command::Add { nodes, replica, how } => {
            change(MembersRequest { add: added(&nodes, replica)?, ..request }, how, context).await
        }
        Command::Replace { id, url, how } => {
            let address = url.as_deref().map(address).transpose()?;
            change(MembersRequest { replace: vec![ReplacedNode { id, address }], ..request }, how, context).await
        }
        Command::Remove { ids, how } => change(MembersRequest { remove: ids, ..request }, how, context).await,
        Command::Promote { id, how } => change(set(id, Member::Voter), how, context).await,
        Command::Demote { id, how } => change(set(id, Member::Replica), how, context).await,
        Command::Prefer { id } => set_leader(&LeaderRequest { prefer: Some(id), ..Default::default() }, context).await,
        Command::Transfer { id, time } => {
            let time = Some(ddb_protocol::format_duration(time));
            set_leader(&LeaderRequest { id, time, prefer: None }, context).await
        }
    }
}

/// The address of a node, from its URL.
pub(super) fn address(url: &str) -> Result<String, CliError> {
    let endpoint = Endpoint::parse_node(url).map_err(|bad| CliError::Usage { message: bad.to_string(), hint: None })?;
    Ok(endpoint.as_str().into())
}

/// Parses a list of node ids, each of which may be followed by a URL.
fn added(words: &[String], replica: bool) -> Result<Vec<AddedNode>, CliError> {
    let member = if replica { Member::Replica } else { Member::Voter };
    let mut nodes: Vec<AddedNode> = Vec::new();
    for word in words {
        match (word.parse(), nodes.last_mut()) {
            (Ok(id), _) => nodes.push(AddedNode { id, address: None, member }),
            (Err(_), Some(node)) if node.address.is_none() => node.address = Some(address(word)?),
            _ => return Err(usage(format!("\"{word}\" must follow a node id"), "ddb node add 4 https://db4:8080")),
        }
    }
    Ok(nodes)
}

async fn list(context: &Context) -> Result<(), CliError> {
    let client = context.client()?;
    let (nodes, status) = (client.nodes().await?, client.status().await?);
    let row = |node: &NodeStatus| {
        let member = node.member.map_or(Value::Null, |member| text(format!("{member:?}").to_lowercase()));
        let led = status.leader.as_ref().is_some_and(|leader| leader.id == node.id);
        let copied = node.progress.map_or(Value::Null, |percent| text(format!("{percent} %")));
        vec![number(node.id), text(&node.address), member, Value::Bool(node.up), Value::Bool(led), copied]
    };
    let mut title = format!("cluster {}: {} more may fail", status.cluster, status.up_and_spare().1);
    for alarm in status.alarms.iter().filter(|alarm| alarm.code == "node_waiting") {
        title += &format!("\n  - {}; run: {}", alarm.message, alarm.hint);
    }
    for alarm in status.alarms.iter().filter(|alarm| alarm.code == REPLICAS_DIFFER) {
        title += &format!("\n  - {}; see: ddb status", alarm.message);
    }
    let rows = nodes.iter().map(row).collect();
    let view = View::list(&["id", "address", "member", "up", "leads", "copied"], rows);
    context.show(&view.layout(Layout::Titled(title)).json(&nodes))
}

/// Requests a change, and shows its progress until it is done.
async fn change(request: MembersRequest, how: ChangeOptions, context: &Context) -> Result<(), CliError> {
    let time = context.timeout.unwrap_or(DEFAULT_TIMEOUT);
    let (client, ends) = (context.client_for(DEFAULT_TIMEOUT)?, Instant::now() + time);
    let confirmed = if how.dry_run { how.yes } else { context.is_confirmed(how.yes) };
    let mut call = MembersChange::new(&request, confirmed, how.dry_run);
    let mut told = None;
    loop {
        let left = ends.saturating_duration_since(Instant::now());
        let answer = match client.until(left.min(CHECK_INTERVAL * 10)).change_members(&call).await {
            Err(error) if error.failure().is_some_and(|failure| failure.code == Code::ConfirmationNeeded) => {
                context.check_writable()?;
                if !how.yes && context.check_confirmable("change the members").is_err() {
                    return Err(error.into());
                }
                context.confirm(&format!("{error}. Go on",), how.yes)?;
                call = MembersChange::new(&request, true, how.dry_run);
                continue;
            }
            answer => answer?,
        };
        if answer.pending.is_empty() {
            return shown(&answer, how.dry_run, context);
        }
        if ends.saturating_duration_since(Instant::now()) < CHECK_INTERVAL {
            let nodes: Vec<String> = answer.pending.iter().map(u64::to_string).collect();
            let message = format!("timed out; the cluster continues with the change of node {}", nodes.join(", "));
            return Err(CliError::Result { exit: exit::UNKNOWN, message });
        }
        tell(&client, &mut told, context).await;
    }
}

/// Reports the progress of the joining nodes, if it has changed.
async fn tell(client: &Client, told: &mut Option<String>, context: &Context) {
    let Ok(nodes) = client.until(CHECK_INTERVAL).nodes().await else { return };
    let joining = nodes.iter().filter(|node| node.member == Some(Member::Joining));
    let said: Vec<String> =
        joining.map(|node| format!("node {} has {} % of the data", node.id, node.progress.unwrap_or(0))).collect();
    let said = said.join(", ");
    if !said.is_empty() && told.as_ref() != Some(&said) {
        context.note(&said);
        *told = Some(said);
    }
}

fn sentence(Voters { voters, tolerates }: &Voters) -> String {
    let nodes: Vec<String> = voters.iter().map(u64::to_string).collect();
    let (node, has) = if voters.len() == 1 { ("node", "has") } else { ("nodes", "have") };
    format!("{node} {} {has} a vote, and {tolerates} may fail", nodes.join(", "))
}

fn shown(answer: &MembersAnswer, dry_run: bool, context: &Context) -> Result<(), CliError> {
    let layout = if dry_run {
        let (before, after) = (sentence(&answer.before), sentence(&answer.after));
        Layout::Text(format!("now: {before}\nthen: {after}\nnothing was changed\n"))
    } else {
        Layout::Sentence(sentence(&answer.after))
    };
    let voters: Vec<String> = answer.after.voters.iter().map(u64::to_string).collect();
    let row = vec![text(voters.join(",")), number(answer.after.tolerates as u64)];
    context.done(&View::single(&["voters", "tolerates"], row).layout(layout).json(answer))
}

async fn set_leader(request: &LeaderRequest, context: &Context) -> Result<(), CliError> {
    let led = context.client()?.set_leader(request).await?;
    let said = match (&led.until, request.prefer) {
        (_, Some(node)) => format!("node {node} is now the preferred leader"),
        (Some(until), _) => format!("node {} leads; the preferred leader gets leadership back at {until}", led.leader),
        (None, _) => format!("node {} leads", led.leader),
    };
    let row = vec![number(led.leader), led.until.as_ref().map_or(Value::Null, text)];
    context.done(&View::single(&["leader", "until"], row).layout(Layout::Sentence(said)).json(&led))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_id_may_be_followed_by_a_url() {
        let nodes = |words: &str| added(&words.split(' ').map(String::from).collect::<Vec<_>>(), false);
        let seen = |words| nodes(words).unwrap().into_iter().map(|node| (node.id, node.address)).collect::<Vec<_>>();
        assert_eq!(seen("2 3 db3:1 4"), [(2, None), (3, Some("http://db3:1".into())), (4, None)]);
        for wrong in ["db3:1", "2 db2:1 db3:1", "2 db2"] {
            assert_eq!(nodes(wrong).unwrap_err().exit(), exit::USAGE, "{wrong}");
        }
    }
}
