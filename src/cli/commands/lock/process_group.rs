//! The process group of a locked command. It is killed if `ddb` ends without saying otherwise, even by `kill -9`.
//!
//! Descendants may leave the group, as `timeout` and the jobs of a shell do. On Linux they are found by a variable that
//! they have inherited.

use std::io::{self, ErrorKind};
use std::process::Stdio;

use rustix::process::{Pid, Signal, getpgid, kill_process, kill_process_group};
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use uuid::Uuid;

/// The first process of the group. Its stdin closes when `ddb` ends, and then it kills all that have the variable `$1`,
/// and the group. It reports the signals that stop the others.
const WATCHDOG: &str = "trap '' INT TERM HUP QUIT USR1 USR2 PIPE
trap 'again=1; echo TSTP' TSTP
trap 'again=1; echo TTIN' TTIN TTOU
echo ready
while again=; read -r line; [ -n \"$again\" ]; do :; done
for round in 1 2 3; do
    for file in $(grep -alsF \"$1=\" /proc/[0-9]*/environ); do pid=${file#/proc/}; kill -s KILL \"${pid%/*}\"; done
done
kill -s KILL 0";

/// A new process group. Dropping it leaves its processes running.
pub(super) struct ProcessGroup {
    watchdog: Child,
    reports: Lines<BufReader<ChildStdout>>,
    pub(super) id: Pid,
    /// The name of the variable that marks the command and its descendants. Nested locks have one each.
    marker: String,
}

impl ProcessGroup {
    pub(super) async fn new() -> io::Result<ProcessGroup> {
        let (mut command, marker) = (Command::new("/bin/sh"), format!("DDB_LOCK_{}", Uuid::new_v4().simple()));
        command.args(["-c", WATCHDOG, "ddb-lock", &marker]).env_clear().process_group(0);
        let mut watchdog = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
        let id = watchdog.id().and_then(|id| Pid::from_raw(id.try_into().ok()?));
        let (id, stdout) = id.zip(watchdog.stdout.take()).ok_or(ErrorKind::BrokenPipe)?;
        let mut reports = BufReader::new(stdout).lines();
        // Until then a signal for the command would end it.
        reports.next_line().await?;
        Ok(ProcessGroup { watchdog, reports, id, marker })
    }

    /// Starts a command in the group.
    pub(super) fn spawn(&self, command: &mut Command) -> io::Result<Child> {
        command.process_group(self.id.as_raw_nonzero().get()).env(&self.marker, "1").spawn()
    }

    /// Waits until its processes are stopped: by Ctrl-Z (`TSTP`), or because they need the terminal (`TTIN`).
    pub(super) async fn stopped(&mut self) -> Signal {
        match self.reports.next_line().await {
            Ok(Some(line)) if line == "TSTP" => Signal::TSTP,
            Ok(Some(_)) => Signal::TTIN,
            Ok(None) | Err(_) => std::future::pending().await,
        }
    }

    /// Lets its stopped processes go on.
    pub(super) fn resume(&self) {
        // They may all have ended.
        let _ = kill_process_group(self.id, Signal::CONT);
    }

    /// Sends a signal to the command and its descendants, also to those that are stopped.
    pub(super) fn signal(&self, signal: Signal) {
        // Any of them may have ended.
        let _ = kill_process_group(self.id, signal).map(|()| self.resume());
        for pid in self.outside_descendants() {
            let _ = kill_process(pid, signal).and_then(|()| kill_process(pid, Signal::CONT));
        }
    }

    /// The descendants of the command in other process groups.
    fn outside_descendants(&self) -> impl Iterator<Item = Pid> {
        std::fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(|entry| {
            let pid = Pid::from_raw(entry.file_name().to_str()?.parse().ok()?)?;
            let variables = std::fs::read(entry.path().join("environ")).ok()?;
            let is_marked = variables.split(|byte| *byte == 0).any(|entry| entry.starts_with(self.marker.as_bytes()));
            (is_marked && getpgid(Some(pid)) != Ok(self.id)).then_some(pid)
        })
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        // Before its stdin closes. It may have been killed with the group.
        let _ = self.watchdog.start_kill();
    }
}
