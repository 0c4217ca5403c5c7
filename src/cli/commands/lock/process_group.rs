//! The process group of a locked command. It is killed if `ddb` ends without saying otherwise, even by `kill -9`.

use std::io::{self, BufRead as _, BufReader, stdin};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};

use nix::sys::signal::{SigSet, Signal::SIGTTOU};
use rustix::process::{Pid, Signal, getpgrp, kill_process_group};
use rustix::termios::{tcgetpgrp, tcsetpgrp};

/// The first process of the group. Its stdin closes when `ddb` ends, and then it kills the group. It also undoes Ctrl-Z,
/// which would stop the command while the lock is renewed.
const WATCHDOG: &str = "trap '' INT TERM HUP QUIT USR1 USR2 TTIN TTOU
trap 'stopped=1; kill -s CONT 0' TSTP
echo ready
while stopped=; read -r line; [ -n \"$stopped\" ]; do :; done
kill -s KILL 0";

/// A new process group. Dropping it leaves its processes running.
pub(super) struct ProcessGroup {
    watchdog: Child,
    /// Whether it was made the foreground group of the terminal.
    pub(super) has_terminal: bool,
}

impl ProcessGroup {
    /// Creates the group, and gives it the terminal if this process has it.
    pub(super) fn new() -> io::Result<ProcessGroup> {
        let mut command = Command::new("/bin/sh");
        command.args(["-c", WATCHDOG]).env_clear().process_group(0);
        let mut watchdog = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
        // Until then a signal for the command would end it.
        watchdog.stdout.take().map(|stdout| BufReader::new(stdout).read_line(&mut String::new())).transpose()?;
        let has_terminal =
            tcgetpgrp(stdin()) == Ok(getpgrp()) && tcsetpgrp(stdin(), Pid::from_child(&watchdog)).is_ok();
        Ok(ProcessGroup { watchdog, has_terminal })
    }

    pub(super) fn id(&self) -> Pid {
        Pid::from_child(&self.watchdog)
    }

    /// Sends a signal to all its processes, also to those that are stopped.
    pub(super) fn signal(&self, signal: Signal) {
        // They may all have ended.
        let _ = kill_process_group(self.id(), signal).and_then(|()| kill_process_group(self.id(), Signal::CONT));
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        // A process in the background is stopped for taking the terminal, unless it blocks that signal.
        if self.has_terminal && SigSet::from(SIGTTOU).thread_block().is_ok() {
            // The terminal may be gone.
            let _ = tcsetpgrp(stdin(), getpgrp());
        }
        // It may have been killed with the group.
        let _ = self.watchdog.kill().and_then(|()| self.watchdog.wait());
    }
}
