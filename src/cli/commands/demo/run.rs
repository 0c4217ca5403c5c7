//! Running a demo: start the nodes, show the tour or run a command, and end everything.

use std::io::{ErrorKind, IsTerminal as _, stdin};
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::ExitStatus;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tokio::process::Command;

use super::cluster::Cluster;
use super::tour::{Tour, failed, until};
use crate::cli::commands::status::{Screen, view};
use crate::cli::context::Context;
use crate::cli::error::{CliError, exit};
use crate::cli::output;
use crate::cli::print::Format;
use crate::cli::signals::Signals;
use crate::client::{Client, Endpoint};
use crate::model::{ClusterStatus, Level};

/// The interval at which the live status is updated.
const PAUSE: Duration = Duration::from_millis(500);

const EXAMPLES: &str = "\
Examples:
  ddb demo                       a tour, then a live status until Ctrl-C
  ddb demo --once                only the tour
  ddb demo --nodes 5 -- bash     a shell with DDB_ENDPOINTS set
  ddb demo -- ./my-test.sh       a test with its own cluster";

/// Run a temporary cluster on this machine, to try ddb or to run a command.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The number of nodes
    #[arg(long, value_name = "N", default_value = "3", value_parser = clap::value_parser!(u8).range(1..=9))]
    nodes: u8,
    /// End after the tour
    #[arg(long, conflicts_with = "command")]
    once: bool,
    /// The command to run, with DDB_ENDPOINTS set; its exit code is returned
    #[arg(value_name = "CMD", last = true)]
    command: Vec<String>,
}

pub(crate) fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(CliError::Runtime)?;
    runtime.block_on(async {
        // Handled from the start, so that a signal leaves nothing behind.
        let mut signals = Signals::listen().map_err(CliError::Runtime)?;
        let started = tokio::select! {
            started = start(usize::from(args.nodes)) => started,
            code = signals.next() => Err(CliError::Said(code)),
        };
        let (mut cluster, client) = started?;
        if let [program, words @ ..] = args.command.as_slice() {
            return command(program, words, &cluster, &mut signals).await;
        }
        tokio::select! {
            shown = show(&mut cluster, &client, context, args.once) => shown,
            code = signals.next() => Err(CliError::Said(code)),
        }
    })
}

/// Starts a cluster and waits until it is healthy.
async fn start(size: usize) -> Result<(Cluster, Client), CliError> {
    let cluster = Cluster::start(size).await.map_err(failed)?;
    let client = client(&cluster)?;
    until(&client, "the cluster is up", |status| status.healthy).await?;
    Ok((cluster, client))
}

fn client(cluster: &Cluster) -> Result<Client, CliError> {
    let endpoints = cluster.endpoints();
    let endpoints: Result<Vec<Endpoint>, _> = endpoints.split(',').map(Endpoint::parse).collect();
    let endpoints = endpoints.map_err(|bad| CliError::Usage { message: bad.to_string(), hint: None })?;
    Ok(Client::new(&endpoints, Duration::from_secs(60), Level::Linearizable)?)
}

/// Shows the tour, and then the status of the cluster until the user ends it.
async fn show(cluster: &mut Cluster, client: &Client, context: &Context, once: bool) -> Result<(), CliError> {
    let somebody_reads = !once && context.style.terminal && stdin().is_terminal();
    Tour { context, client, cluster, somebody_reads }.run().await?;
    if once {
        return Ok(());
    }
    output::result(&what_next(cluster))?;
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

fn what_next(cluster: &Cluster) -> String {
    let pid = cluster.pid(1).unwrap_or_default();
    let ddb = program();
    let unset = if std::env::var_os("DDB_LOCAL").is_some() { "  unset DDB_LOCAL\n" } else { "" };
    format!(
        "
The cluster runs until Ctrl-C, which also ends a node that you start, and leaves
nothing behind. Try, in another terminal:

{unset}  export DDB_ENDPOINTS={}
  {ddb} search students
  {ddb} insert students 4 name=Omar grade=B
  kill -9 {pid}
  {ddb} serve --id 1 --config {}

Logs and data are in {}
",
        cluster.endpoints(),
        word(&cluster.config()),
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
    let path = path.display().to_string();
    let is_plain = path.chars().all(|char| char.is_alphanumeric() || "/._-+".contains(char));
    if is_plain { path } else { format!("'{}'", path.replace('\'', r"'\''")) }
}

/// Runs a command against the cluster. Signals are passed on to it, and its exit code is returned.
async fn command(program: &str, words: &[String], cluster: &Cluster, signals: &mut Signals) -> Result<(), CliError> {
    let mut command = Command::new(program);
    command.args(words).env("DDB_ENDPOINTS", cluster.endpoints()).env_remove("DDB_LOCAL").kill_on_drop(true);
    let mut child = command.spawn().map_err(|error| not_run(program, &error))?;
    tokio::select! {
        ended = child.wait() => Err(CliError::Said(code_of(ended.map_err(failed)?))),
        code = signals.next() => {
            let heard = if code == exit::INTERRUPTED { Signal::INT } else { Signal::TERM };
            if let Some(pid) = child.id().and_then(|id| Pid::from_raw(i32::try_from(id).ok()?)) {
                // It may have ended already.
                let _ = kill_process(pid, heard);
            }
            child.wait().await.map_err(failed)?;
            Err(CliError::Said(code))
        }
    }
}

/// The exit code that a shell would report.
fn code_of(ended: ExitStatus) -> u8 {
    let code = ended.code().or_else(|| ended.signal().map(|signal| 128 + signal)).unwrap_or(1);
    u8::try_from(code).unwrap_or(exit::ERROR)
}

fn not_run(program: &str, error: &std::io::Error) -> CliError {
    // As in shells.
    let exit = if error.kind() == ErrorKind::NotFound { 127 } else { 126 };
    CliError::Result { exit, message: format!("cannot run {program}: {error}") }
}
