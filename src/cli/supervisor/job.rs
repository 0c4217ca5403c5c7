//! A running command: it gets the signals of `ddb`, and the terminal when it needs it.

use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;
use std::time::Duration;

use rustix::process::Signal;
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::process_group::{ProcessGroup, is_nested};
use super::signals::Signals;
use super::terminal::{Terminal, signal_own_group};
use crate::context::warn;
use crate::error::{CliError, exit};
use crate::process::{code_of, ctrl_c, not_run};

/// How often a command that waits for the terminal tries again. A shell does not tell a running job about `fg`.
const TERMINAL_INTERVAL: Duration = Duration::from_millis(200);

const NOT_SUSPENDED: &str = "a command that holds a lock cannot be suspended";

/// A command in its own process group.
pub(crate) struct Job {
    child: Child,
    terminal: Terminal,
    group: ProcessGroup,
    stops: Signals,
    exits: Signals,
    /// When the command tries again to get the terminal.
    retry_at: Option<Instant>,
    has_warned: bool,
}

impl Job {
    pub(crate) async fn spawn(command: &mut Command) -> Result<Job, CliError> {
        // These would stop the renewals while the command goes on.
        let stops = Signals::listen([Signal::TSTP, Signal::TTIN, Signal::TTOU])?;
        let group = ProcessGroup::new().await.map_err(|error| not_run("/bin/sh", &error))?;
        let (exits, terminal) = (Signals::listen([Signal::CHILD])?, Terminal::open(group.id));
        let child =
            group.spawn(command).map_err(|error| not_run(&command.as_std().get_program().to_string_lossy(), &error))?;
        Ok(Job { child, terminal, group, stops, exits, retry_at: None, has_warned: false })
    }

    /// Passes `signals` on until the command ends. It is cancel safe.
    pub(crate) async fn wait(&mut self, signals: &mut Signals) -> Result<ExitStatus, CliError> {
        let status = loop {
            tokio::select! {
                biased;
                status = self.child.wait() => break status.map_err(CliError::Runtime)?,
                signal = signals.next() => self.group.signal(signal),
                signal = self.stops.next() => if signal == Signal::TSTP {
                    warn(NOT_SUSPENDED);
                    signal_own_group(Signal::CONT);
                } else if self.terminal.take_back() {
                    signal_own_group(Signal::CONT);
                },
                signal = self.group.stopped() => self.handle_stop(signal),
                () = sleep_until(self.retry_at.unwrap_or_else(Instant::now)), if self.retry_at.is_some() => {
                    self.retry_at = None;
                    self.group.resume();
                }
                _ = self.exits.next() => self.group.reap_orphans(&self.child),
            }
        };
        if self.terminal.is_lent() && status.signal() == Some(Signal::INT.as_raw()) {
            ctrl_c::mark_intercepted();
        } else if code_of(status) != exit::INTERRUPTED {
            ctrl_c::mark_handled();
        }
        Ok(status)
    }

    fn handle_stop(&mut self, signal: Signal) {
        if signal == Signal::TSTP {
            warn(NOT_SUSPENDED);
            self.group.resume();
        } else if self.terminal.lend() {
            self.group.resume();
        } else {
            self.retry_at = Some(Instant::now() + TERMINAL_INTERVAL);
            if is_nested() {
                // The outer lock then lends the terminal to this group, or warns.
                signal_own_group(Signal::TTIN);
            } else if !std::mem::replace(&mut self.has_warned, true) {
                warn("the command waits for the terminal, and keeps its lock; use fg");
            }
        }
    }

    /// Sends SIGTERM, and SIGKILL at `kill_at`. Returns the processes that still run.
    pub(crate) async fn stop(mut self, kill_at: Instant) -> Vec<String> {
        self.group.signal(Signal::TERM);
        // Its exit code no longer matters.
        let _ = timeout_at(kill_at, self.child.wait()).await;
        self.terminal.take_back();
        self.group.kill(&mut self.child).await
    }
}
