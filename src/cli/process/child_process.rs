//! Waits for commands that `ddb` runs for its user, and gives their exit codes as a shell would report them.

use std::io::{self, ErrorKind};
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;

use rustix::process::{Pid, Signal, kill_process};
use tokio::process::Child;

use super::signals::Signals;
use crate::error::{CliError, exit};

/// Waits until a command has ended. The error has its exit code, or that of a signal, which is passed on to it.
pub(crate) async fn wait_passing_signals(mut child: Child, signals: &mut Signals) -> Result<(), CliError> {
    tokio::select! {
        ended = child.wait() => Err(CliError::Said(code_of(ended.map_err(CliError::Runtime)?))),
        code = signals.next() => {
            let heard = if code == exit::INTERRUPTED { Signal::INT } else { Signal::TERM };
            if let Some(pid) = child.id().and_then(|id| Pid::from_raw(i32::try_from(id).ok()?)) {
                // It may have ended already.
                let _ = kill_process(pid, heard);
            }
            child.wait().await.map_err(CliError::Runtime)?;
            Err(CliError::Said(code))
        }
    }
}

/// The exit code of a command that has ended.
pub(crate) fn code_of(ended: ExitStatus) -> u8 {
    let code = ended.code().or_else(|| ended.signal().map(|signal| 128 + signal)).unwrap_or(1);
    u8::try_from(code).unwrap_or(exit::ERROR)
}

/// The error for a command that could not be started.
pub(crate) fn not_run(program: &str, error: &io::Error) -> CliError {
    let exit = if error.kind() == ErrorKind::NotFound { 127 } else { 126 };
    CliError::Result { exit, message: format!("cannot run {program}: {error}") }
}
