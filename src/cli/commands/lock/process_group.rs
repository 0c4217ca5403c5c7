//! The process group of a locked command. It is killed if `ddb` ends without saying otherwise, even by `kill -9`.

use std::io::{self, ErrorKind};
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

/// The first process of the group. Its stdin closes when `ddb` ends, and then it kills the group. It reports the signals
/// that stop the others.
const WATCHDOG: &str = "trap '' INT TERM HUP QUIT USR1 USR2 PIPE
trap 'again=1; echo TSTP' TSTP
trap 'again=1; echo TTIN' TTIN TTOU
echo ready
while again=; read -r line; [ -n \"$again\" ]; do :; done
kill -s KILL 0";

/// A new process group. Dropping it leaves its processes running.
pub(super) struct ProcessGroup {
    watchdog: Child,
    reports: Lines<BufReader<ChildStdout>>,
    pub(super) id: Pid,
}

impl ProcessGroup {
    pub(super) async fn new() -> io::Result<ProcessGroup> {
        let mut command = Command::new("/bin/sh");
        command.args(["-c", WATCHDOG]).env_clear().process_group(0);
        let mut watchdog = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
        let id = watchdog.id().and_then(|id| Pid::from_raw(id.try_into().ok()?));
        let (id, stdout) = id.zip(watchdog.stdout.take()).ok_or(ErrorKind::BrokenPipe)?;
        let mut reports = BufReader::new(stdout).lines();
        // Until then a signal for the command would end it.
        reports.next_line().await?;
        Ok(ProcessGroup { watchdog, reports, id })
    }

    /// Waits until its processes are stopped: by Ctrl-Z (`TSTP`), or because they need the terminal (`TTIN`).
    pub(super) async fn stopped(&mut self) -> Signal {
        match self.reports.next_line().await {
            Ok(Some(line)) if line == "TSTP" => Signal::TSTP,
            Ok(Some(_)) => Signal::TTIN,
            Ok(None) | Err(_) => std::future::pending().await,
        }
    }

    /// Sends a signal to all its processes, also to those that are stopped.
    pub(super) fn signal(&self, signal: Signal) {
        // They may all have ended.
        let _ = kill_process_group(self.id, signal).and_then(|()| kill_process_group(self.id, Signal::CONT));
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        // Before its stdin closes. It may have been killed with the group.
        let _ = self.watchdog.start_kill();
    }
}
