//! Shares the controlling terminal between two process groups: that of `ddb`, which may include a pager or a script, and
//! that of the locked command. Each gets the terminal when it is stopped for using it.

use std::fs::File;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use nix::sys::signal::{SigSet, Signal::SIGTTOU};
use rustix::process::{Pid, Signal, getpgrp, kill_process_group};
use rustix::termios::{tcgetpgrp, tcsetpgrp};

/// The controlling terminal, if there is one. Dropping it takes it back from the command.
pub(super) struct Terminal {
    file: Option<File>,
    command: Pid,
}

impl Terminal {
    /// `command` is the process group of the command.
    pub(super) fn open(command: Pid) -> Terminal {
        Terminal { file: File::open("/dev/tty").ok(), command }
    }

    fn foreground(&self) -> Option<Pid> {
        tcgetpgrp(self.file.as_ref()?).ok()
    }

    /// Whether the command is in the foreground.
    pub(super) fn is_lent(&self) -> bool {
        self.foreground() == Some(self.command)
    }

    /// Gives it to the command. False if this job is in the background.
    pub(super) fn lend(&self) -> bool {
        self.pass(getpgrp(), self.command) || self.is_lent()
    }

    /// Takes it back from the command. False if that does not have it.
    pub(super) fn take_back(&self) -> bool {
        self.pass(self.command, getpgrp())
    }

    fn pass(&self, from: Pid, to: Pid) -> bool {
        let Some(file) = self.file.as_ref().filter(|_| self.foreground() == Some(from)) else { return false };
        // A process in the background is stopped for taking the terminal, unless it blocks that signal.
        let blocked = SigSet::from(SIGTTOU);
        blocked.thread_block().is_ok() && tcsetpgrp(file, to).is_ok() & blocked.thread_unblock().is_ok()
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        self.take_back();
    }
}

/// Sends a signal to the process group of `ddb`.
pub(super) fn signal_own_group(signal: Signal) {
    // It fails only for processes of other users.
    let _ = kill_process_group(getpgrp(), signal);
}

/// In the foreground of a terminal, ends this process by SIGINT: only then does a shell end its script after Ctrl-C. If
/// the command had the terminal, the rest of the job has not got the signal yet.
pub(super) fn end_as_interrupted(was_lent: bool) {
    if File::open("/dev/tty").is_ok_and(|file| tcgetpgrp(file) == Ok(getpgrp())) {
        // A new program has the default action for the signal. If it cannot be run, the exit code has to do.
        let _ = Command::new("/bin/sh").args(["-c", if was_lent { "kill -s INT 0" } else { "kill -s INT $$" }]).exec();
    }
}
