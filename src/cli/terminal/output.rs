//! Writing to stdout and stderr: a closed pipe is reported as such, nothing panics, and no value controls a terminal.

use std::io::{self, ErrorKind, IsTerminal as _, Write};
use std::sync::LazyLock;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::Errno;
use tokio::sync::oneshot;

use crate::error::CliError;
use crate::print::escape_for_terminal;

pub(super) static STDOUT_IS_TERMINAL: LazyLock<bool> = LazyLock::new(|| io::stdout().is_terminal());
static STDERR_IS_TERMINAL: LazyLock<bool> = LazyLock::new(|| io::stderr().is_terminal());

fn write(out: &mut impl Write, is_terminal: bool, bytes: &[u8]) -> io::Result<()> {
    if is_terminal {
        out.write_all(escape_for_terminal(&String::from_utf8_lossy(bytes)).as_bytes())
    } else {
        out.write_all(bytes)
    }
}

/// Writes a result to stdout.
pub(crate) fn result(text: &str) -> Result<(), CliError> {
    result_bytes(text.as_bytes())
}

/// `result` for bytes.
pub(crate) fn result_bytes(bytes: &[u8]) -> Result<(), CliError> {
    let mut stdout = io::stdout().lock();
    match write(&mut stdout, *STDOUT_IS_TERMINAL, bytes).and_then(|()| stdout.flush()) {
        Ok(()) => Ok(()),
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Err(CliError::ReaderGone),
        Err(error) => Err(CliError::Output(error)),
    }
}

/// Ends when the reader of stdout has gone, as in `| head -1`, even if nothing is written.
pub(crate) async fn reader_gone() {
    let (told, gone) = oneshot::channel();
    let watch = move || {
        let stdout = io::stdout();
        // Without any flags, only the end and errors are reported.
        let mut watched = [PollFd::new(&stdout, PollFlags::empty())];
        while poll(&mut watched, None) == Err(Errno::INTR) {}
        if watched[0].revents().intersects(PollFlags::ERR | PollFlags::HUP) {
            // The receiver is gone if the command has ended.
            let _ = told.send(());
        }
    };
    let watches = std::thread::Builder::new().name("ddb-stdout".into()).spawn(watch).is_ok();
    if !watches || gone.await.is_err() {
        std::future::pending().await
    }
}

/// Writes to stderr; errors are ignored.
pub(crate) fn remark(text: &str) {
    remark_bytes(text.as_bytes());
}

/// `remark` for bytes.
pub(crate) fn remark_bytes(bytes: &[u8]) {
    // An empty write would still wait for the log thread.
    if !bytes.is_empty() {
        let _ = write(&mut io::stderr().lock(), *STDERR_IS_TERMINAL, bytes);
    }
}
