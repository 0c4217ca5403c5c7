//! Runs shell scripts that use `ddb`, as users do: one at a time, in the background, or many while leaders are killed.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use crate::harness::{Cluster, eventually};

/// The environment of a user in the directory of `cluster`, with `ddb` in the PATH.
pub(crate) fn at_home(command: &mut Command, cluster: &Cluster) {
    let bin = Path::new(env!("CARGO_BIN_EXE_ddb")).parent().unwrap();
    let paths = std::env::var_os("PATH").unwrap_or_default();
    let paths: Vec<PathBuf> = std::iter::once(bin.into()).chain(std::env::split_paths(&paths)).collect();
    command.env_clear().env("PATH", std::env::join_paths(paths).unwrap()).current_dir(cluster.path());
    command.env("HOME", cluster.path()).env("TMPDIR", cluster.path());
    command.envs([("TERM", "dumb"), ("LC_ALL", "C.UTF-8"), ("PS1", "ready> ")]);
    command.envs(cluster.database().map(|name| ("DDB_DATABASE", name)));
}

/// A script that runs in the background. It is killed if the test ends first.
pub(crate) struct Script(Option<Child>);

impl Script {
    /// Starts a script, which ends at its first failure.
    pub(crate) fn start(cluster: &Cluster, script: &str) -> Script {
        let mut command = Command::new("sh");
        at_home(command.args(["-euc", script]), cluster);
        Script(Some(command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()))
    }

    pub(crate) fn signal(&self, signal: rustix::process::Signal) {
        rustix::process::kill_process(rustix::process::Pid::from_child(self.0.as_ref().unwrap()), signal).unwrap();
    }

    pub(crate) fn has_ended(&mut self) -> bool {
        self.0.as_mut().unwrap().try_wait().unwrap().is_some()
    }

    /// Waits until it, and all that have its output, have ended. Returns stdout and stderr.
    #[track_caller]
    pub(crate) fn finish(mut self, code: i32) -> (String, String) {
        let output = self.0.take().unwrap().wait_with_output().unwrap();
        let (stdout, stderr) = (String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap());
        assert_eq!(output.status.code().unwrap_or(-1), code, "{stdout}{stderr}");
        (stdout, stderr)
    }
}

impl Drop for Script {
    fn drop(&mut self) {
        if let Some(mut child) = self.0.take() {
            let _ = child.kill().and_then(|()| child.wait());
        }
    }
}

/// The stdout of a script that succeeds.
#[track_caller]
pub(crate) fn stdout_of(cluster: &Cluster, script: &str) -> String {
    Script::start(cluster, script).finish(0).0
}

/// The stderr of a script that ends with this code.
#[track_caller]
pub(crate) fn stderr_of(cluster: &Cluster, script: &str, code: i32) -> String {
    Script::start(cluster, script).finish(code).1
}

/// The lines of a file in the directory of `cluster`; none if it is missing.
pub(crate) fn lines_of(cluster: &Cluster, file: &str) -> Vec<String> {
    std::fs::read_to_string(cluster.path().join(file)).unwrap_or_default().lines().map(String::from).collect()
}

/// Waits until a file has this many lines.
pub(crate) async fn wait_for_lines(cluster: &Cluster, file: &str, count: usize) {
    eventually(&format!("{file} has {count} lines"), async || (lines_of(cluster, file).len() >= count).then_some(()))
        .await;
}

/// Runs copies of a script at once. The leader is killed and started again each time `file` has reached one of
/// `kills` lines.
pub(crate) async fn run_under_leader_kills(
    cluster: &mut Cluster,
    script: &str,
    copies: usize,
    file: &str,
    kills: &[usize],
) {
    let mut scripts: Vec<Script> = (0..copies).map(|_| Script::start(cluster, script)).collect();
    for count in kills {
        let is_due = async || {
            (lines_of(cluster, file).len() >= *count || scripts.iter_mut().all(Script::has_ended)).then_some(())
        };
        eventually("the scripts get on", is_due).await;
        let leader = cluster.leader().await;
        cluster.kill(leader);
        cluster.spawn(leader);
    }
    scripts.into_iter().for_each(|script| drop(script.finish(0)));
}
