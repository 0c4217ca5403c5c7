//! `ddb bench`: measures a cluster under load, and checks that it keeps what it acknowledged.

use std::io::{IsTerminal as _, stderr};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use clap::builder::PossibleValuesParser;
use clap::builder::TypedValueParser as _;
use serde_json::json;
use tokio::time::{Instant, MissedTickBehavior, interval};

use crate::arguments::timeout;
use crate::context::Context;
use crate::error::{CliError, exit, usage};
use crate::print::{Layout, View, number, plural, text};
use crate::process::runtime;
use crate::process::signals::Signals;
use crate::terminal::output;
use ddb_bench as bench;
use ddb_bench::{Access, Nodes, Outcome, Plan, Process, Progress, Spread, Stop, Via, Workload};
use ddb_client::{Client, Endpoint};
use ddb_model::{ClusterStatus, Code, ColumnSpec, IndexSpec, Level, NodeStatus, Value, shell_word};
use ddb_tls::{Connector, client_config};

/// The timeout of requests besides the load, such as creating the table.
const CALL_TIME: Duration = Duration::from_secs(30);
/// How often a run asks for the members of the cluster.
const MEMBERS_INTERVAL: Duration = Duration::from_secs(30);

const EXAMPLES: &str = "\
Examples:
  ddb bench insert
  ddb bench get --connections 16 --duration 5s --to leader
  ddb bench mixed --rate 2000 --keys 10000 --spread zipf
  ddb bench sql --keys 10000
  ddb bench insert --count 10000 -o json";

/// Put load on a cluster, measure its latency, and check that nothing acknowledged is lost.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// insert (put a row), get (read one by its id), search (ten rows of a group, by an index), mixed (get and insert by turns), import (1,000 rows a request), update (change a row), sql (the same by SQL)
    #[arg(value_name = "WORKLOAD", value_parser = named(&Workload::NAMES), hide_possible_values = true)]
    workload: Workload,
    /// The number of concurrent requests, each on its own connection unless --streams is given
    #[arg(short, long, value_name = "N", default_value = "64", value_parser = clap::value_parser!(u16).range(1..))]
    connections: u16,
    /// The number of requests that share a connection, as HTTP/2 streams; 1 uses an HTTP/1.1 connection for each
    #[arg(long, value_name = "N", default_value = "1", value_parser = clap::value_parser!(u16).range(1..=128))]
    streams: u16,
    /// How long it runs
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = timeout)]
    duration: Duration,
    /// Stop after this many requests, however long they take
    #[arg(long, value_name = "N", conflicts_with = "duration")]
    count: Option<u64>,
    /// Start this many requests per second, whatever the latency, and count waiting as latency
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    rate: Option<u32>,
    /// The nodes that get the requests: leader, followers or all
    #[arg(long, value_name = "NODES", default_value = "all", value_parser = named(&Via::NAMES), hide_possible_values = true)]
    to: Via,
    /// The number of different rows
    #[arg(long, value_name = "N", default_value = "100000", value_parser = clap::value_parser!(u64).range(1..=1_000_000_000))]
    keys: u64,
    /// The distribution of keys: uniform, zipf (a few keys most of the time) or sequential
    #[arg(long, value_name = "HOW", default_value = "uniform", value_parser = named(&Spread::NAMES), hide_possible_values = true)]
    spread: Spread,
    /// The size of the text in a row, in bytes
    #[arg(long, value_name = "BYTES", default_value = "100", value_parser = clap::value_parser!(u32).range(0..=1_000_000))]
    value_size: u32,
    /// The table; it is created for the run and dropped afterwards
    #[arg(long, value_name = "NAME", default_value = "ddb_bench")]
    table: String,
    /// The shards of the table, over which it is hashed; all their nodes get the requests
    #[arg(long, value_name = "N,…", value_delimiter = ',', conflicts_with = "to")]
    shards: Vec<u64>,
    /// Keep the table and its rows
    #[arg(long)]
    keep: bool,
    /// The random seed for the choice of rows
    #[arg(long, value_name = "N", default_value = "1")]
    seed: u64,
}

/// A parser for an enumeration.
fn named<T: Copy + Send + Sync + 'static>(
    names: &'static [(&'static str, T)],
) -> impl clap::builder::TypedValueParser<Value = T> {
    PossibleValuesParser::new(names.iter().map(|(name, _)| *name))
        .map(move |word| names.iter().find(|(name, _)| *name == word).map_or(names[0].1, |(_, value)| *value))
}

pub(crate) fn run(args: &Args, context: &Context) -> Result<(), CliError> {
    let runtime = runtime::with_threads(0).map_err(CliError::Runtime)?;
    let result = runtime.block_on(bench(args, context));
    runtime.shutdown_background();
    result
}

async fn bench(args: &Args, context: &Context) -> Result<(), CliError> {
    context.check_writable()?;
    let mut signals = Signals::listen().map_err(CliError::Runtime)?;
    let plan = plan(args, context);
    let Run { client, status, nodes } = tokio::select! {
        begun = begin(args, context) => begun?,
        code = signals.next() => return Err(CliError::Said(code)),
    };
    let target = Arc::new(nodes);
    let (progress, began) = (Arc::new(Progress::default()), Instant::now());
    // From now on a signal ends the load, and a second one the program.
    let ran = tokio::select! {
        ran = load(&target, &plan, (&client, &status), &args.shards, &progress, context) => ran,
        code = signals.next() => {
            let requests = plural(progress.requests.load(Ordering::Relaxed), "request");
            let failed = progress.failed.load(Ordering::Relaxed);
            let seconds = began.elapsed().as_secs_f64();
            context.note(&format!("interrupted after {seconds:.1} s: {requests}, {failed} failed"));
            Err(CliError::Said(code))
        }
    };
    if !args.keep {
        let client = client.until(CALL_TIME);
        tokio::select! {
            dropped = client.drop_or_purge_table(&args.table, true) => drop(dropped?),
            code = signals.next() => return Err(CliError::Said(code)),
        }
    }
    let (outcome, nodes_cpu) = ran?;
    context.show(&view(args, &plan, context.level, &outcome, nodes_cpu))?;
    verdict(&outcome)
}

/// Checks the cluster and creates the table.
async fn begin(args: &Args, context: &Context) -> Result<Run, CliError> {
    let client = context.lasting_client()?.until(context.timeout.unwrap_or(CALL_TIME));
    let mut status = with_nodes_of(&args.shards, client.status().await?);
    let unused = retain_verified(&mut status, &client, context).await?;
    let access = access(&status, args.streams > 1, context)?;
    let nodes = Nodes::of(&status, args.to, &args.table, context.level);
    let nodes = nodes.map_err(|why| no_nodes(&[&[why], &unused[..]].concat().join("; ")))?;
    unused.iter().for_each(|reason| context.warn(reason));
    let endpoints: Vec<Endpoint> = client.endpoints().iter().map(|endpoint| endpoint.with_database(None)).collect();
    let given = endpoints.iter().filter(|endpoint| client.is_given(endpoint)).map(Endpoint::as_str);
    let nodes = nodes.with_streams(usize::from(args.streams)).with_access(access).pinned(client.cluster_id(), given);
    let nodes = nodes.in_database(context.cluster.named_database().as_deref());
    make_table(&client.until(client.timeout()), args).await?;
    Ok(Run { client, status, nodes })
}

/// Keeps the nodes that are up and whose addresses lead to the cluster of `client`. Returns why others are not used.
async fn retain_verified(
    status: &mut ClusterStatus,
    client: &Client,
    context: &Context,
) -> Result<Vec<String>, CliError> {
    let endpoint = |node: &NodeStatus| client.member(&node.address);
    let members: Vec<Endpoint> = status.nodes.iter().filter(|node| node.up).filter_map(endpoint).collect();
    let checked = context.reach_members(client, &members).await?.verify_endpoints().await;
    status.nodes.retain(|node| endpoint(node).is_some_and(|own| checked.contains(&(own, Ok(())))));
    Ok(checked.into_iter().filter_map(|(own, result)| Some(format!("{own} is not used: {}", result.err()?))).collect())
}

/// The login for the nodes, and TLS if they need it or the given endpoints use it.
fn access(status: &ClusterStatus, http2: bool, context: &Context) -> Result<Access, CliError> {
    let nodes = status.nodes.iter().filter_map(|node| Endpoint::parse(&node.address).ok());
    let endpoints: Vec<Endpoint> = context.endpoints()?.into_iter().chain(nodes).collect();
    let over_tls = endpoints.iter().any(Endpoint::is_tls);
    let tls = match over_tls {
        true => Some(client_config(context.trusted(&endpoints)?.as_deref()).map_err(|error| {
            usage(format!("the trusted certificates cannot be used: {error}"), "--ca FILE, or DDB_CA, takes PEM")
        })?),
        false => None,
    };
    Ok(Access {
        authorization: context.login(&endpoints)?.map(|login| login.header().clone()),
        tls: tls.map(|config| Connector::new(config, http2)),
    })
}

/// What a run needs.
struct Run {
    client: Client,
    status: ClusterStatus,
    nodes: Nodes,
}

/// Fills the table if the workload reads, and runs the workload. Also returns the CPU seconds of all nodes, if they
/// report them and none was restarted.
async fn load(
    target: &Arc<Nodes>,
    plan: &Plan,
    (client, status): (&Client, &ClusterStatus),
    shards: &[u64],
    progress: &Arc<Progress>,
    context: &Context,
) -> Result<(Outcome, Option<f64>), CliError> {
    let failed = |message| CliError::Result { exit: exit::ERROR, message };
    bench::fill(target, plan).await.map_err(failed)?;
    let before = processes(status, target).await;
    let ran = tokio::select! {
        ran = bench::run(target, plan, progress) => ran,
        () = watch(progress, context) => Err("the watch has ended".into()),
        () = follow_members(client, target, shards, context) => Err("the members are no longer followed".into()),
    };
    let after = processes(status, target).await;
    let spent = before.iter().zip(&after).map(|(before, after)| after.as_ref()?.spent_since(before.as_ref()?)).sum();
    Ok((ran.map_err(failed)?, spent))
}

/// Keeps the nodes up to date; never completes.
async fn follow_members(client: &Client, target: &Nodes, shards: &[u64], context: &Context) {
    let mut ticks = interval(MEMBERS_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        if let Ok(status) = client.until(MEMBERS_INTERVAL).status().await {
            let mut status = with_nodes_of(shards, status);
            if retain_verified(&mut status, client, context).await.is_ok() {
                target.learn(&status);
            }
        }
    }
}

/// The status with the nodes of these shards in place of its own. A missing shard is left for the cluster to refuse.
fn with_nodes_of(shards: &[u64], mut status: ClusterStatus) -> ClusterStatus {
    let wanted = status.shards.iter().filter(|shard| shards.contains(&shard.id.into()));
    let ids: Vec<u64> = wanted.flat_map(|shard| shard.nodes.iter().copied()).collect();
    if !ids.is_empty() {
        status.nodes.append(&mut status.other_nodes);
        status.nodes.retain(|node| ids.contains(&node.id));
    }
    status
}

fn no_nodes(why: &str) -> CliError {
    CliError::Result { exit: exit::NO_QUORUM, message: format!("{why}; nothing was done") }
}

fn plan(args: &Args, context: &Context) -> Plan {
    Plan {
        workload: args.workload,
        connections: usize::from(args.connections),
        stop: args.count.map_or(Stop::After(args.duration), Stop::Count),
        rate: args.rate.map(f64::from),
        keys: args.keys,
        spread: args.spread,
        value_bytes: args.value_size as usize,
        level: context.level,
        seed: args.seed,
    }
}

async fn make_table(client: &Client, args: &Args) -> Result<(), CliError> {
    let columns = Nodes::COLUMNS.map(ColumnSpec::parse).into_iter().collect::<Result<Vec<_>, _>>();
    let columns = columns.map_err(|failure| usage(failure.message, "that is a mistake of this program"))?;
    match client.create_table_in(&args.table, &columns, None, (&args.shards, None)).await {
        Err(error) if error.failure().is_some_and(|failure| failure.code == Code::TableExists) => Err(usage(
            format!("table \"{}\" already exists; nothing was done", args.table),
            format!("name another with --table, or: ddb table drop {} --yes", shell_word(&args.table)),
        )),
        other => {
            other?;
            if args.workload == Workload::Search {
                let index = IndexSpec { name: None, columns: vec![Nodes::GROUP.into()], unique: false };
                client.create_index(&args.table, &index).await?;
            }
            Ok(())
        }
    }
}

/// The processes of all nodes that are up; `None` for one that does not report.
async fn processes(status: &ClusterStatus, nodes: &Nodes) -> Vec<Option<Process>> {
    let up = status.nodes.iter().filter(|node| node.up);
    futures::future::join_all(up.map(|node| nodes.process(&node.address))).await
}

/// Clears the line of a terminal and returns to its start.
const WIPED: &str = "\r\u{1b}[K";

/// A status line on the terminal, which is cleared before other output.
struct Line;

impl Drop for Line {
    fn drop(&mut self) {
        output::remark(WIPED);
    }
}

/// Shows the progress on the terminal; never completes.
async fn watch(progress: &Progress, context: &Context) {
    if !stderr().is_terminal() || context.quiet {
        return std::future::pending().await;
    }
    let _line = Line;
    let (began, mut seen) = (Instant::now(), 0);
    let mut ticks = interval(Duration::from_secs(1));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks.tick().await;
    loop {
        ticks.tick().await;
        let requests = progress.requests.load(Ordering::Relaxed);
        let failed = progress.failed.load(Ordering::Relaxed);
        let seconds = began.elapsed().as_secs();
        output::remark(&format!("{WIPED}{seconds} s, {} requests/s, {failed} failed", requests - seen));
        seen = requests;
    }
}

fn view(args: &Args, plan: &Plan, level: Level, outcome: &Outcome, nodes_cpu: Option<f64>) -> View {
    let per_10k = |seconds: f64| seconds * 10_000.0 / (outcome.requests.max(1) as f64);
    let latency = outcome.latency;
    let document = json!({
        "workload": plan.workload.as_str(),
        "connections": plan.connections,
        "streams": args.streams,
        "rate": plan.rate,
        "to": args.to.as_str(),
        "level": level.name(),
        "keys": plan.keys,
        "spread": plan.spread.as_str(),
        "value_bytes": plan.value_bytes,
        "seed": plan.seed,
        "seconds": outcome.took.as_secs_f64(),
        "requests": outcome.requests,
        "rows": outcome.rows,
        "failed": outcome.failed,
        "first_failure": outcome.first_failure,
        "requests_per_second": outcome.per_second(),
        "latency_ms": latency,
        "cpu_seconds_per_10k": { "nodes": nodes_cpu.map(per_10k), "client": per_10k(outcome.own_cpu_seconds) },
        "checked": outcome.checked,
    });
    let ms = |time: f64| Value::Text(format!("{time:.2} ms"));
    let mut rows = vec![
        vec![text("requests"), number(outcome.requests)],
        vec![text("requests/s"), Value::Text(format!("{:.0}", outcome.per_second()))],
        vec![text("rows"), number(outcome.rows)],
        vec![text("failed"), number(outcome.failed)],
    ];
    rows.extend(outcome.first_failure.iter().map(|why| vec![text("first failure"), text(why.as_str())]));
    for (name, time) in [
        ("latency p50", latency.p50),
        ("latency p90", latency.p90),
        ("latency p99", latency.p99),
        ("latency p99.9", latency.p99_9),
        ("latency max", latency.max),
    ] {
        rows.push(vec![text(name), ms(time)]);
    }
    let cpu = |seconds: f64| Value::Text(format!("{:.2} s", per_10k(seconds)));
    rows.push(vec![text("CPU per 10,000: nodes"), nodes_cpu.map_or(Value::Null, cpu)]);
    rows.push(vec![text("CPU per 10,000: client"), cpu(outcome.own_cpu_seconds)]);
    if let Some(checked) = outcome.checked {
        rows.push(vec![text("rows read back"), number(checked.keys)]);
        rows.push(vec![text("rows lost"), number(checked.lost)]);
    }
    View::list(&["what", "figure"], rows).json(&document).layout(Layout::Framed)
}

/// A run has failed if it lost data, or if no request succeeded.
fn verdict(outcome: &Outcome) -> Result<(), CliError> {
    let lost = outcome.checked.map_or(0, |checked| checked.lost);
    let message = match &outcome.first_failure {
        _ if lost > 0 => format!("{lost} acknowledged rows are missing or older than acknowledged"),
        Some(why) if outcome.requests == 0 => format!("no request was answered: {why}"),
        _ => return Ok(()),
    };
    Err(CliError::Result { exit: exit::ERROR, message })
}
