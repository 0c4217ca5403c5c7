//! Running a demo: start the nodes, show the tour or run a command, and end everything.

use std::io::{IsTerminal as _, stdin};
use std::path::Path;
use std::time::Duration;

use super::cluster::Cluster;
use super::detach;
use super::fixtures::{Fixture, find_fixtures};
use super::load::{LoadOptions, load};
use super::tour::{Tour, failed, until};
use crate::arguments::Global;
use crate::commands::status::{Screen, view};
use crate::connect::environment::{self, overriding_variables};
use crate::context::Context;
use crate::error::CliError;
use crate::print::Format;
use crate::process::signals::Signals;
use crate::process::{not_run, wait_passing_signals};
use crate::terminal::output;
use ddb_client::{Client, Endpoint};
use ddb_model::{ClusterStatus, Level, shell_word};

/// The interval at which the live status is updated.
const PAUSE: Duration = Duration::from_millis(500);

const EXAMPLES: &str = "\
--load takes an SQL file or dump, a backup, an SQLite file, a file of rows for
the table of its name, or a directory of these. Of a directory, backups are
restored first, then SQL files run as by ddb migrate, then rows are imported.
Rollback sections never run.

The demo creates and uses the database that --database, DDB_DATABASE or
DDB_ENDPOINTS names.

In a script, check that the demo has started before you export its variables:
  vars=$(ddb demo --detach) || exit; export $vars
If it fails, it prints a DDB_ENDPOINTS with which later commands fail too.

Examples:
  ddb demo                       a tour, then a live status until Ctrl-C
  ddb demo --once                only the tour
  ddb demo --nodes 5 -- bash     a shell with DDB_ENDPOINTS set
  ddb demo --shards 3 -- bash    the same with three shards of three nodes
  ddb demo -- ./my-test.sh       a test with its own cluster
  ddb demo --database shop --env DATABASE_URL -- npm test
  ddb demo --load migrations/ --load fixtures/ -- make test
  ddb demo --detach --load schema.sql > demo.env || exit
  ddb demo --stop                ends the cluster that DDB_DEMO names";

/// Run a temporary cluster on this machine, to try ddb or to run a command.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The number of nodes
    #[arg(long, value_name = "N", default_value = "3", value_parser = clap::value_parser!(u8).range(1..=9))]
    nodes: u8,
    /// The number of shards, each with that many nodes
    #[arg(long, value_name = "N", default_value = "1", value_parser = clap::value_parser!(u8).range(1..=4))]
    shards: u8,
    /// End after the tour
    #[arg(long, conflicts_with = "command")]
    once: bool,
    #[command(flatten)]
    files: LoadOptions,
    /// Leave the cluster running in the background, and print DDB_ENDPOINTS and DDB_DEMO once it is ready
    #[arg(long, conflicts_with_all = ["command", "once"])]
    detach: bool,
    /// End the detached cluster that DDB_DEMO names, and remove its files
    #[arg(long, conflicts_with_all = ["command", "once", "load", "detach", "nodes", "shards"])]
    stop: bool,
    /// Set this variable to the address of one node, for the command or with --detach; may be repeated
    #[arg(long, value_name = "NAME", value_parser = environment::variable_name, conflicts_with_all = ["once", "stop"])]
    env: Vec<String>,
    /// Be the process that keeps a detached cluster
    #[arg(long, hide = true)]
    keeper: bool,
    /// The command to run, with DDB_ENDPOINTS set; its exit code is returned
    #[arg(value_name = "CMD", last = true)]
    command: Vec<String>,
}

impl Args {
    fn has_tour(&self) -> bool {
        self.command.is_empty() && self.files.load.is_empty() && !self.keeper
    }
}

pub(crate) fn run(args: Args, global: &Global) -> Result<(), CliError> {
    let context = &Context::new(global);
    if args.stop {
        return detach::stop(context);
    }
    let result = run_cluster(&args, context);
    if result.is_err() && args.detach && context.wants_plain_values() {
        detach::print_failed_variables(&args.env);
    }
    result
}

fn run_cluster(args: &Args, context: &Context) -> Result<(), CliError> {
    if args.detach || !args.command.is_empty() {
        environment::warn_of_other_database(&args.env, context);
    }
    let fixtures = find_fixtures(&args.files.load)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(CliError::Runtime)?;
    runtime.block_on(async {
        // Handled from the start, so that a signal leaves nothing behind.
        let mut signals = Signals::listen().map_err(CliError::Runtime)?;
        if args.detach {
            return detach::detach(
                (args.nodes, args.shards),
                &fixtures,
                (&args.files, &args.env),
                &mut signals,
                context,
            )
            .await;
        }
        let started = tokio::select! {
            started = start(args, &fixtures, context) => started,
            code = signals.next() => Err(CliError::Said(code)),
        };
        let (mut cluster, client) = started?;
        if args.keeper {
            return detach::keep(cluster, &mut signals).await;
        }
        if let [program, words @ ..] = args.command.as_slice() {
            if std::io::stderr().is_terminal() {
                context.note(&format!(
                    "the dashboard is at {}",
                    cluster.endpoints().rsplit(',').next().unwrap_or_default()
                ));
            }
            let child = environment::application(program, words, &args.env, &cluster.target()).spawn();
            wait_passing_signals(child.map_err(|error| not_run(program, &error))?, &mut signals).await
        } else {
            tokio::select! {
                shown = show(&mut cluster, &client, context, args) => shown,
                code = signals.next() => Err(CliError::Said(code)),
            }
        }
    })
}

/// Starts a cluster, waits until it is healthy, and fills it.
async fn start(args: &Args, fixtures: &[Fixture], context: &Context) -> Result<(Cluster, Client), CliError> {
    let database = context.cluster.given_database()?;
    let cluster = Cluster::start(args.nodes.into(), args.shards.into(), database).await.map_err(failed)?;
    let client = client(&cluster.endpoints())?;
    until(&client, "the cluster is up", |status| status.healthy).await?;
    for shard in cluster.shards() {
        client.add_shard(&shard).await?;
    }
    if let Some(name) = cluster.named_database() {
        client.create_database(name).await?;
    }
    load(fixtures, &args.files, &cluster.target(), context).await?;
    Ok((cluster, client))
}

pub(super) fn client(endpoints: &str) -> Result<Client, CliError> {
    let endpoints: Result<Vec<Endpoint>, _> = endpoints.split(',').map(Endpoint::parse).collect();
    let endpoints = endpoints.map_err(|bad| CliError::Usage { message: bad.to_string(), hint: None })?;
    Ok(Client::new(&endpoints, Duration::from_secs(60), Level::Linearizable)?)
}

/// Shows the tour, and then the status of the cluster until the user ends it.
async fn show(cluster: &mut Cluster, client: &Client, context: &Context, args: &Args) -> Result<(), CliError> {
    let (has_tour, somebody_reads) = (args.has_tour(), !args.once && context.style.terminal && stdin().is_terminal());
    if has_tour {
        Tour { context, client, cluster, somebody_reads }.run().await?;
    }
    if args.once {
        return Ok(());
    }
    output::result(&what_next(cluster, has_tour))?;
    let mut screen = Screen::new(context);
    let mut shown = None;
    let mut ticks = tokio::time::interval(PAUSE);
    loop {
        ticks.tick().await;
        let said = match client.until(Duration::from_secs(1)).status().await {
            Ok(status) if shown.as_ref() == Some(&essence(&status)) && !context.style.terminal => continue,
            Ok(status) => {
                shown = Some(essence(&status));
                view(&status, Format::Table).render(Format::Table, context.style)
            }
            Err(error) if shown.take().is_some() || context.style.terminal => {
                CliError::from(error).report(Format::Table, false)
            }
            Err(_) => continue,
        };
        screen.say(&said)?;
    }
}

/// The parts of the status whose change is worth an update: who is up, and who leads.
fn essence(status: &ClusterStatus) -> (Option<u64>, Vec<bool>, bool) {
    let up = status.nodes.iter().map(|node| node.up).collect();
    (status.leader.as_ref().map(|leader| leader.id), up, status.healthy)
}

fn what_next(cluster: &Cluster, has_students: bool) -> String {
    let pid = cluster.pid(1).unwrap_or_default();
    let ddb = program();
    let unset: String = overriding_variables().map(|name| format!("  unset {name}\n")).collect();
    let database =
        cluster.target().database_variable().map_or(String::new(), |(name, value)| format!(" {name}={value}"));
    let first = match has_students {
        true => format!("search students\n  {ddb} insert students 4 name=Omar grade=B"),
        false => "table list".into(),
    };
    format!(
        "
The cluster runs until Ctrl-C, which also ends a node that you start, and leaves
nothing behind. Try, in another terminal:

{unset}  export DDB_ENDPOINTS={}{database}
  {ddb} {first}
  kill -9 {pid}
  {ddb} serve --id 1 --config {}

The dashboard is at {}
Logs and data are in {}
",
        cluster.endpoints(),
        word(&cluster.config()),
        cluster.endpoints().rsplit(',').next().unwrap_or_default(),
        cluster.dir().display(),
    ) + "\n"
}

/// How to run this program from a shell: its name if that is in the PATH, else its path.
fn program() -> String {
    let Ok(own) = std::env::current_exe() else { return "ddb".into() };
    let paths = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&paths).map(|dir| dir.join("ddb")).find(|path| path.is_file());
    let is_own = found.and_then(|path| path.canonicalize().ok()).is_some_and(|path| path == own);
    if is_own { "ddb".into() } else { word(&own) }
}

/// A path, quoted for a shell.
fn word(path: &Path) -> String {
    shell_word(&path.to_string_lossy())
}
