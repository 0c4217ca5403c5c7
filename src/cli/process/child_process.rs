//! The exit codes of commands that `ddb` runs for its user, as a shell would report them.

use std::io::{self, ErrorKind};
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;

use crate::error::{CliError, exit};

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
