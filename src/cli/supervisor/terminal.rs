//! Shares the controlling terminal between two process groups: that of `ddb`, which may include a pager or a script, and
//! that of the locked command. Each gets the terminal when it is stopped for using it.

use std::fs::File;

use nix::sys::signal::{SigSet, Signal::SIGTTOU};
use rustix::process::{Pid, Signal, getpgrp, kill_process_group};
use rustix::termios::{tcgetpgrp, tcsetpgrp};

use super::process_tree::is_descendant;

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

    /// The process group in the foreground, if it is the command's or one that the command has started.
    fn borrower(&self) -> Option<Pid> {
        self.foreground().filter(|group| *group == self.command || is_descendant(*group))
    }

    /// Whether the command is in the foreground.
    pub(super) fn is_lent(&self) -> bool {
        self.foreground() == Some(self.command)
    }

    /// Gives it to the command. False if this job is in the background.
    pub(super) fn lend(&self) -> bool {
        self.pass(self.borrower().unwrap_or_else(getpgrp), self.command)
    }

    /// Takes it back from the command. False if that does not have it.
    pub(super) fn take_back(&self) -> bool {
        self.borrower().is_some_and(|group| self.pass(group, getpgrp()))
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
