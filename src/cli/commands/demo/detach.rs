//! `--detach` and `--stop`: a demo that outlives its command.
//!
//! A second process, the keeper, owns the nodes. It holds a lock on a file with its process id in the demo's directory,
//! so `--stop` never signals a process that has only inherited that id.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process, setsid};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::Command;
use tokio::sync::oneshot;

use super::cluster::{Cluster, DIRECTORY_PREFIX};
use super::fixtures::Fixture;
use super::load::{LoadOptions, load};
use super::tour::failed;
use crate::arguments::grammar;
use crate::connect::FAILED_DEMO;
use crate::connect::environment::{self, Target, overriding_variables};
use crate::context::Context;
use crate::error::{CliError, exit, usage};
use crate::print::{Layout, View, text};
use crate::process::signals::Signals;
use crate::terminal::output;

const PID_FILE: &str = "keeper.pid";

/// What the keeper writes to stdout once the cluster is ready.
#[derive(Serialize, Deserialize)]
struct Ready {
    target: Target,
    directory: String,
}

/// Starts a keeper, loads the files, and prints the variables that name the demo.
pub(super) async fn detach(
    (nodes, shards): (u8, u8),
    fixtures: &[Fixture],
    (options, env): (&LoadOptions, &[String]),
    signals: &mut Signals,
    context: &Context,
) -> Result<(), CliError> {
    let mut command = Command::new(std::env::current_exe().map_err(failed)?);
    command
        .args(["demo", "--keeper", "--nodes", &nodes.to_string(), "--shards", &shards.to_string()])
        .args(context.cluster.given_database()?.map(|name| format!("--database={name}")))
        .env_remove("DDB_ENDPOINTS")
        .env("DDB_OUTPUT", "table");
    // It holds none of the caller's pipes, whose readers wait for their end.
    let mut keeper =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().map_err(failed)?;
    let (stdin, stdout) = (keeper.stdin.take(), keeper.stdout.take());
    let prepare = async {
        let (mut stdin, stdout) = stdin.zip(stdout).ok_or_else(|| failed(io::Error::from(ErrorKind::BrokenPipe)))?;
        let line = BufReader::new(stdout).lines().next_line().await.map_err(failed)?;
        let ready: Ready = serde_json::from_str(&line.ok_or(CliError::Said(exit::ERROR))?).map_err(failed)?;
        load(fixtures, options, &ready.target, context).await?;
        show(&ready, env, context)?;
        stdin.write_all(b"\n").await.map_err(failed)
    };
    let prepared = tokio::select! {
        prepared = prepare => prepared,
        code = signals.next() => Err(CliError::Said(code)),
    };
    if prepared.is_err() {
        // Its stdin has closed without a line, so it removes the cluster.
        output::remark_bytes(&keeper.wait_with_output().await.map_err(failed)?.stderr);
    }
    prepared
}

/// The variables that lead later commands to this target and to no other.
fn variables(target: &Target, directory: &str, env: &[String]) -> String {
    let endpoints = &target.endpoints;
    let own = target.database_variable().into_iter().chain(environment::variables(env, endpoints));
    let own: String = own.map(|(name, value)| format!("{name}={value}\n")).collect();
    let cleared: String = overriding_variables().map(|name| format!("{name}=\n")).collect();
    format!("DDB_ENDPOINTS={endpoints}\nDDB_DEMO={directory}\n{cleared}{own}")
}

/// Prints variables with which later commands fail. `export $(ddb demo --detach)` hides the exit code; without any
/// output it would list the environment, and leave the script with the cluster that it had before.
pub(crate) fn print_failed_variables(env: &[String]) {
    // The error of the demo says more.
    let _ = output::result(&variables(&Target { endpoints: FAILED_DEMO.into(), database: None }, "", env));
}

/// The names after `--env` in an invalid command line.
pub(crate) fn env_names(words: &[String]) -> Vec<String> {
    let names = words
        .windows(2)
        .filter_map(|pair| if pair[0] == "--env" { Some(&*pair[1]) } else { pair[1].strip_prefix("--env=") });
    names.filter_map(|name| environment::variable_name(name).ok()).collect()
}

/// Whether an invalid command line was meant as `ddb demo --detach`.
pub(crate) fn asks_to_detach(words: &[String]) -> bool {
    let root = grammar();
    let mut words = words.iter().take_while(|word| *word != "--");
    words.find(|word| root.find_subcommand(word).is_some()).is_some_and(|command| command == "demo")
        && words.any(|word| word == "-d" || word.trim_start_matches('-').starts_with("det"))
}

fn show(Ready { target, directory }: &Ready, env: &[String], context: &Context) -> Result<(), CliError> {
    if context.wants_plain_values() {
        return output::result(&variables(target, directory, env));
    }
    context.show(&View::single(&["endpoints", "demo"], vec![text(&target.endpoints), text(directory)]))
}

/// Keeps a cluster until a signal arrives, or until stdin closes before its parent has written to it.
pub(super) async fn keep(cluster: Cluster, signals: &mut Signals) -> Result<(), CliError> {
    // Away from the terminal and the process group of its parent.
    setsid().map_err(failed)?;
    let mut file = File::create(cluster.dir().join(PID_FILE)).map_err(failed)?;
    file.lock().and_then(|()| write!(file, "{}", std::process::id())).map_err(failed)?;
    let ready = Ready { target: cluster.target(), directory: cluster.dir().display().to_string() };
    output::result(&format!("{}\n", serde_json::json!(ready)))?;
    let (sender, is_wanted) = oneshot::channel();
    // On a thread that is not joined: a signal may end the demo in the meantime.
    std::thread::spawn(move || sender.send(io::stdin().read(&mut [0]).is_ok_and(|length| length > 0)));
    tokio::select! {
        Ok(false) = is_wanted => {}
        _ = signals.next() => {}
    }
    // The lock is released last, as `stop` waits for it.
    drop(cluster);
    Ok(())
}

/// Ends the demo that `DDB_DEMO` names, and removes its files.
pub(super) fn stop(context: &Context) -> Result<(), CliError> {
    let Some(directory) = std::env::var_os("DDB_DEMO").filter(|name| !name.is_empty()).map(PathBuf::from) else {
        return Err(usage("DDB_DEMO is not set", "export the variables that ddb demo --detach has printed"));
    };
    let is_demo = directory.file_name().is_some_and(|name| name.to_string_lossy().starts_with(DIRECTORY_PREFIX));
    let shown = directory.display().to_string();
    match File::open(directory.join(PID_FILE)) {
        Ok(file) if is_demo => {
            end_keeper(&file, &directory).map_err(failed)?;
        }
        Err(error) if is_demo && error.kind() != ErrorKind::NotFound => return Err(failed(error)),
        _ => return Err(CliError::Result { exit: exit::NOT_FOUND, message: format!("there is no demo in {shown}") }),
    }
    context.done(&View::single(&["demo"], vec![text(&shown)]).layout(Layout::Sentence("stopped the demo".into())))
}

fn end_keeper(file: &File, directory: &Path) -> io::Result<()> {
    if file.try_lock().is_err() {
        let pid = io::read_to_string(file)?.parse().ok().filter(|pid| *pid > 1).and_then(Pid::from_raw);
        kill_process(pid.ok_or(ErrorKind::InvalidData)?, Signal::TERM)?;
        file.lock()?;
    }
    // A keeper that was killed has left its files behind.
    match fs::remove_dir_all(directory) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}
