//! `ddb status`: shows the cluster and its nodes.

use std::time::{Duration, Instant};

use crate::arguments::timeout;
use crate::context::Context;
use crate::error::{CliError, exit};
use crate::print::{Format, Layout, View, bytes, escape, number, text};
use crate::terminal::{height, output};
use ddb_model::{ArchiveStatus, ClusterStatus, LockHolder, NodeStatus, Role, Value, without_scheme};

const EXAMPLES: &str = "\
Examples:
  ddb status
  ddb status --watch=1
  ddb status --check --quiet || echo 'the cluster has a problem'";

/// Show the cluster and its nodes.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// Repeat it every S seconds until interrupted
    #[arg(long, value_name = "S", num_args = 0..=1, require_equals = true, default_missing_value = "2")]
    #[arg(value_parser = timeout)]
    watch: Option<Duration>,
    /// Exit with 6 unless the cluster is healthy: it has a quorum, every node is up, no replicas differ, and the master leads
    #[arg(long, conflicts_with = "watch")]
    check: bool,
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    if let Some(pause) = args.watch {
        let client = context.lasting_client()?;
        let mut screen = Screen::new(context);
        let mut answered = Instant::now();
        loop {
            let client = client.until(context.timeout.unwrap_or(Duration::from_secs(2)));
            match client.status().await {
                Ok(status) => {
                    answered = Instant::now();
                    screen.show(&view_in(&status, context))?;
                }
                Err(error) => {
                    let silent = answered.elapsed().as_secs();
                    let said = CliError::from(error).report(Format::Table, context.verbose);
                    screen.say(&format!("no node has answered for {silent} s\n{said}"))?;
                }
            }
            tokio::time::sleep(pause).await;
        }
    }
    let mut status = context.client()?.status().await?;
    super::open_transactions::name_largest_users(&mut status, &context.client()?).await;
    if !(args.check && context.quiet) {
        context.show(&view_in(&status, context))?;
    }
    if args.check && !status.healthy {
        let problems = status.problems.join("; ");
        return Err(CliError::Result {
            exit: exit::NO_QUORUM,
            message: format!("the cluster is not well: {problems}"),
        });
    }
    Ok(())
}

/// Shows results in place of the previous one; without a terminal, one after the other.
pub(crate) struct Screen<'a> {
    context: &'a Context,
    /// The number of lines of the last result.
    lines: usize,
}

impl<'a> Screen<'a> {
    pub(crate) fn new(context: &'a Context) -> Screen<'a> {
        Screen { context, lines: 0 }
    }

    pub(crate) fn show(&mut self, view: &View) -> Result<(), CliError> {
        self.say(&view.render(self.context.format, self.context.style))
    }

    pub(crate) fn say(&mut self, text: &str) -> Result<(), CliError> {
        if !self.context.style.terminal {
            return output::result(text);
        }
        let text = fitting(text, height());
        let up = if self.lines > 0 { format!("\u{1b}[{}A", self.lines) } else { String::new() };
        self.lines = text.lines().count();
        // Clears each line to its end, and everything below: this does not flicker as a cleared screen does. Line
        // wrapping is off meanwhile, so that each line takes one row.
        let lines: String = text.lines().map(|line| format!("{line}\u{1b}[K\n")).collect();
        output::result(&format!("{up}\u{1b}[?7l{lines}\u{1b}[?7h\u{1b}[J"))
    }
}

/// The part of the text that fits above the cursor's line: lines that scrolled away cannot be overwritten.
fn fitting(text: &str, height: Option<usize>) -> String {
    let most = height.map_or(usize::MAX, |height| height.saturating_sub(1).max(1));
    let all = text.lines().count();
    let cut = all > most;
    let kept = text.lines().take(most - usize::from(cut)).chain(cut.then_some("…"));
    kept.map(|line| format!("{line}\n")).collect()
}

/// The alarms that the list of problems includes already.
const TOLD: [&str; 1] = ["node_silent"];

/// The columns to omit on a narrow terminal; the term is in the title.
const SPARE: [&str; 8] = ["free", "version", "term", "disk", "applied", "fsync p99", "lag", "address"];

/// The status of the cluster: a summary, its problems, and a row per node.
pub(crate) fn view(status: &ClusterStatus, format: Format) -> View {
    let columns = ["id", "address", "role", "state", "term", "applied", "lag", "fsync p99", "disk", "free", "version"];
    let is_led = |node: &NodeStatus| status.shards.iter().any(|shard| shard.quorum && shard.nodes.contains(&node.id));
    let mut rows: Vec<_> = status.nodes.iter().map(|node| row(node, status.leader.is_some())).collect();
    rows.extend(status.other_nodes.iter().map(|node| row(node, is_led(node))));
    if format == Format::Table {
        // Without http://, which -e accepts as well and which all addresses have.
        let short = |address: &String| text(without_scheme(address));
        rows.iter_mut()
            .zip(status.nodes.iter().chain(&status.other_nodes))
            .for_each(|(row, node)| row[1] = short(&node.address));
    }
    View::list(&columns, rows).layout(Layout::Titled(title(status))).json(status).sparing(&SPARE)
}

/// As `view`, with the name of the context that the command uses.
fn view_in(status: &ClusterStatus, context: &Context) -> View {
    #[derive(serde::Serialize)]
    struct Named<'a> {
        context: &'a str,
        #[serde(flatten)]
        status: &'a ClusterStatus,
    }
    let view = view(status, context.format);
    let Some(name) = context.context_name() else { return view };
    view.layout(Layout::Titled(format!("context {name}: {}", title(status)))).json(&Named { context: name, status })
}

fn title(status: &ClusterStatus) -> String {
    let ClusterStatus { cluster, node, leader, term, revision, healthy, problems, nodes, .. } = status;
    let leads = match leader {
        Some(leader) => format!("node {} leads", leader.id),
        None => "no leader".into(),
    };
    let alarms = status.alarms.iter().filter(|alarm| !TOLD.contains(&alarm.code.as_str()));
    let problems = problems.iter().filter(|problem| alarms.clone().all(|alarm| alarm.message != **problem));
    let alarms = alarms.clone().map(|alarm| format!("{}; {}", alarm.message, alarm.hint));
    let listed: Vec<String> = problems.cloned().chain(alarms).collect();
    let well = if *healthy && listed.is_empty() { ", all is well" } else { "" };
    let (up, spare) = status.up_and_spare();
    let mut title = format!(
        "cluster {cluster}, as node {node} sees it: {leads}, term {term}, revision {revision}{well}\n\
         {up} of {} nodes up, {spare} more may fail",
        nodes.len(),
    );
    title.extend(status.shard.map(|shard| format!(" in shard {shard}")));
    for shard in status.shards.iter().filter(|shard| Some(shard.id) != status.shard) {
        let leads = shard.leader.filter(|_| shard.quorum).map_or("no leader".into(), |id| format!("node {id} leads"));
        title += &format!("\nshard {} has nodes {}: {leads}", shard.id, super::shard::joined(&shard.nodes));
    }
    for problem in &listed {
        title += &format!("\n  - {}", escape(problem));
    }
    for ArchiveStatus { id, age_seconds, has_copy, .. } in status
        .archives
        .iter()
        .filter(|archive| !archive.late || !status.alarms.iter().any(|alarm| alarm.code == "backup_late"))
    {
        let state = if *has_copy { format!("was current {age_seconds} s ago") } else { "has no full copy yet".into() };
        title += &format!("\narchive {} {state}", escape(id));
    }
    for LockHolder { node, user, seconds } in &status.lock_holders {
        let owner = user.as_ref().map_or(String::new(), |user| format!(" of user \"{}\"", escape(user)));
        title += &format!("\na transaction{owner} on node {node} has held the write lock for {seconds} s");
    }
    let insecure = nodes.iter().chain(&status.other_nodes).filter(|node| node.insecure);
    let insecure: Vec<String> = insecure.map(|node| node.id.to_string()).collect();
    if !insecure.is_empty() {
        title += &format!("\nstarted with --insecure: node {}", insecure.join(", "));
    }
    if status.open_to_peers {
        title += &format!("\n{}", ddb_model::PEERS_OPEN);
    } else if status.open {
        title +=
            "\nanyone who can reach these nodes can do everything; docs/security.md explains how to turn logins on";
    }
    match status.keyless.as_deref() {
        Some([]) if status.open => title += "\nall nodes have shown the cluster key",
        None | Some([]) => {}
        Some(nodes) => {
            let nodes: Vec<String> = nodes.iter().map(ToString::to_string).collect();
            title += &format!("\nwithout the cluster key: node {}", nodes.join(", "));
        }
    }
    title + &key_lines(nodes)
}

/// Which cluster keys each node uses and accepts, while that may matter: during a rotation, or if a node is missing.
fn key_lines(nodes: &[NodeStatus]) -> String {
    if nodes.iter().all(|node| node.keys.len() == 1 && node.keys == nodes[0].keys) {
        return String::new();
    }
    let line = |node: &NodeStatus| {
        let (used, others) = node.keys.split_first()?;
        let accepted = if others.is_empty() { String::new() } else { format!(", and accepts {}", others.join(", ")) };
        Some(format!("\nnode {} uses key {}", node.id, escape(&format!("{used}{accepted}"))))
    };
    nodes.iter().filter_map(line).collect()
}

fn row(node: &NodeStatus, led: bool) -> Vec<Value> {
    let shown = |figure: Option<u64>| figure.map_or(Value::Null, number);
    let role = node.role.map(|role| match role {
        // It was the leader, and does not know yet that it has no followers.
        Role::Leader if !led => "(leader)",
        Role::Leader => "leader",
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::Learner => "learner",
    });
    let size = |count: Option<u64>| count.map_or(Value::Null, |count| text(bytes(count)));
    let state = match (node.up, node.silent_ms) {
        (true, _) if node.quarantined => "quarantined".into(),
        (true, _) if !node.is_healthy() => "impaired".into(),
        (true, _) => "up".into(),
        (false, Some(ms)) => format!("down for {} s", ms / 1_000),
        (false, None) => "down".into(),
    };
    vec![
        number(node.id),
        text(&node.address),
        role.map_or(Value::Null, text),
        text(state),
        shown(node.term),
        shown(node.applied_index),
        shown(node.lag),
        node.fsync_p99_us.map_or(Value::Null, |us| text(format!("{:.1} ms", us as f64 / 1e3))),
        size(node.disk_used),
        size(node.disk_free),
        node.version.as_ref().map_or(Value::Null, text),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::print::Style;
    use ddb_model::{Alarm, Configured, Leader};

    fn cluster() -> ClusterStatus {
        let up = NodeStatus {
            id: 1,
            address: "http://127.0.0.1:8080".into(),
            configured: Configured::Master,
            up: true,
            role: Some(Role::Leader),
            term: Some(3),
            revision: Some(42),
            applied_index: Some(50),
            last_log_index: Some(50),
            lag: Some(0),
            version: Some("0.1.0".into()),
            silent_ms: None,
            fsync_p99_us: Some(1_240),
            disk_used: Some(3 << 19),
            disk_free: Some(5 << 30),
            editions: None,
            time_ms: None,
            last_backup_ms: None,
            settings: None,
            member: None,
            progress: None,
            last_log_term: None,
            waiting: Vec::new(),
            elsewhere: Vec::new(),
            differs_from: Vec::new(),
            quarantined: false,
            impairment: None,
            stalled: Vec::new(),
            keys: Vec::new(),
            insecure: false,
            healthy: None,
            alarms: Vec::new(),
        };
        let down = NodeStatus::silent(2, up.address.clone(), Configured::Slave, Some(3_400));
        ClusterStatus {
            archives: Vec::new(),
            lock_holders: Vec::new(),
            cluster: "demo".into(),
            node: 1,
            leader: Some(Leader { id: 1, address: "http://127.0.0.1:8080".into() }),
            term: 3,
            revision: 42,
            quorum: true,
            preferred_leader: Some(1),
            healthy: false,
            problems: vec!["node 2 does not answer".into()],
            round_trips_us: [(2, 310)].into(),
            election_timeout_ms: Some(500),
            nodes: vec![up, down],
            tolerates: Some(0),
            alarms: Vec::new(),
            history: None,
            open: false,
            open_to_peers: false,
            keyless: None,
            moving: Vec::new(),
            shard: None,
            shards: Vec::new(),
            other_nodes: Vec::new(),
        }
    }

    #[test]
    fn a_status_is_a_line_its_problems_and_a_row_a_node() {
        let shown = view(&cluster(), Format::Table).render(Format::Table, Style::default());
        let mut lines = shown.lines();
        let title = "cluster demo, as node 1 sees it: node 1 leads, term 3, revision 42";
        assert_eq!((lines.next(), lines.next()), (Some(title), Some("1 of 2 nodes up, 0 more may fail")));
        assert_eq!(lines.next(), Some("  - node 2 does not answer"));
        assert!(shown.contains("┆   0 ┆ 1.2 ms    ┆ 1.5 MiB ┆ 5.0 GiB ┆ 0.1.0   │"), "{shown}");
        assert!(shown.contains("│  2 ┆ 127.0.0.1:8080 ┆        ┆ down for 3 s ┆"), "{shown}");
    }

    #[test]
    fn all_is_well_only_without_problems_and_alarms() {
        let alarm = Alarm {
            code: "config_differs".into(),
            node: 2,
            since: String::new(),
            message: "the configuration of node 2 is out of date".into(),
            hint: "run ddb config pull".into(),
        };
        let shown = |alarms| title(&ClusterStatus { healthy: true, problems: Vec::new(), alarms, ..cluster() });
        assert!(shown(Vec::new()).contains("revision 42, all is well\n"));
        let shown = shown(vec![alarm]);
        assert!(!shown.contains("well"), "{shown}");
        assert!(shown.ends_with("\n  - the configuration of node 2 is out of date; run ddb config pull"), "{shown}");
    }

    #[test]
    fn lock_holder_is_named() {
        let lock_holders = vec![LockHolder { node: 2, user: Some("sara".into()), seconds: 7 }];
        let shown = title(&ClusterStatus { lock_holders, ..cluster() });
        assert!(
            shown.ends_with("\na transaction of user \"sara\" on node 2 has held the write lock for 7 s"),
            "{shown}"
        );
    }

    #[test]
    fn an_open_cluster_and_a_missing_key_are_lines_of_their_own() {
        let shown = |keyless| {
            let status = ClusterStatus { open: true, keyless: Some(keyless), problems: Vec::new(), ..cluster() };
            title(&status).lines().skip(2).map(String::from).collect::<Vec<_>>()
        };
        let open =
            "anyone who can reach these nodes can do everything; docs/security.md explains how to turn logins on";
        assert_eq!(shown(vec![2, 3]), [open, "without the cluster key: node 2, 3"]);
        assert_eq!(shown(vec![])[1], "all nodes have shown the cluster key");
    }

    #[test]
    fn a_narrow_terminal_shows_every_node_without_the_columns_that_have_no_room() {
        let narrow = |width| {
            view(&cluster(), Format::Table).render(Format::Table, Style { width: Some(width), ..Style::default() })
        };
        let widest = |text: &str| text.lines().map(|line| line.chars().count()).max().unwrap_or_default();
        for width in [200, 120, 80, 60, 40] {
            let shown = narrow(width);
            assert!(widest(&shown) <= usize::from(width), "{shown}");
            assert_eq!(shown.contains("(not shown:"), width < 120, "{shown}");
            assert!(shown.contains("│  2 ┆") && shown.contains("down for 3 s"), "{shown}");
        }
        let shown = narrow(80);
        assert!(shown.contains("lag") && shown.contains("fsync p99"), "{shown}");
        assert!(shown.ends_with("(not shown: free, version, term, disk)\n"), "{shown}");
        assert!(narrow(40).contains("as node 1 sees it: node 1\nleads"), "{}", narrow(40));
    }

    #[test]
    fn what_is_shown_again_and_again_fits_the_screen() {
        assert_eq!(fitting("a\nb\nc\n", Some(4)), "a\nb\nc\n");
        assert_eq!(fitting("a\nb\nc\n", Some(3)), "a\n…\n");
        assert_eq!(fitting("a\nb\nc\n", Some(1)), "…\n");
        assert_eq!(fitting("a\nb\n", None), "a\nb\n");
    }

    #[test]
    fn for_programs_a_status_is_the_one_of_the_node() {
        let document = view(&cluster(), Format::Json).render(Format::Json, Style::default());
        assert_eq!(serde_json::from_str::<ClusterStatus>(&document).unwrap(), cluster());
        assert!(
            view(&cluster(), Format::Csv)
                .render(Format::Csv, Style::default())
                .starts_with("id,address,role,state,term")
        );
    }
}
