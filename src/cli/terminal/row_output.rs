//! Rows on stdout that an import may read. If their command fails or gets a signal, they end with a marker, so that the import
//! does not take a part for all of them.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};

use super::output::{self, STDOUT_IS_TERMINAL};
use crate::error::CliError;
use ddb_ingest::INCOMPLETE_MARKER;

/// The most bytes that the marker has to wait for.
const SLICE_BYTES: usize = 32 << 10;

/// How long a signal waits for a reader that takes nothing.
const MARKER_TIMEOUT: Duration = Duration::from_secs(2);

/// The last byte of rows that have begun and not ended. It is locked during a write.
static LAST_BYTE: Mutex<Option<u8>> = Mutex::new(None);

static IS_INTERRUPTED: AtomicBool = AtomicBool::new(false);

fn last_byte() -> MutexGuard<'static, Option<u8>> {
    LAST_BYTE.lock()
}

/// Marks its rows as incomplete unless it is finished.
pub(crate) struct RowOutput;

impl RowOutput {
    pub(crate) fn write(&self, bytes: &[u8]) -> Result<(), CliError> {
        if *STDOUT_IS_TERMINAL {
            return output::result_bytes(bytes);
        }
        for slice in bytes.chunks(SLICE_BYTES) {
            let mut last = last_byte();
            if IS_INTERRUPTED.load(Ordering::SeqCst) {
                drop(last);
                // The signal's thread ends the program.
                loop {
                    std::thread::park();
                }
            }
            *last = slice.last().copied();
            output::result_bytes(slice)?;
        }
        Ok(())
    }

    pub(crate) fn finish(self) {
        *last_byte() = None;
    }
}

impl Drop for RowOutput {
    fn drop(&mut self) {
        mark_incomplete();
    }
}

fn mark_incomplete() {
    if let Some(last) = last_byte().take() {
        // A byte that is not UTF-8 keeps a cut line from being read as a whole one.
        let cut: &[u8] = if last == b'\n' { b"" } else { b"\xff" };
        // The command's own error says more.
        let _ = output::result_bytes(&[cut, INCOMPLETE_MARKER].concat());
    }
}

/// Marks unfinished rows before a signal ends the program.
pub(crate) fn interrupt() {
    IS_INTERRUPTED.store(true, Ordering::SeqCst);
    if LAST_BYTE.try_lock().is_some_and(|last| last.is_none()) {
        return;
    }
    // A full pipe gets room for the last slice and the marker.
    #[cfg(target_os = "linux")]
    if let Ok(size) = rustix::pipe::fcntl_getpipe_size(std::io::stdout()) {
        let _ = rustix::pipe::fcntl_setpipe_size(std::io::stdout(), size + 2 * SLICE_BYTES);
    }
    let (done, marked) = mpsc::channel::<()>();
    let _ = std::thread::Builder::new().spawn(move || {
        mark_incomplete();
        drop(done);
    });
    let _ = marked.recv_timeout(MARKER_TIMEOUT);
}
