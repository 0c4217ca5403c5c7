//! SIGINT and SIGTERM in client commands. They end the program at once, with the usual exit codes. In an interactive
//! session SIGINT only cancels the statement, and it is ignored while a pager uses the terminal.

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Mutex, MutexGuard};
use tempfile::TempDir;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::Notify;

use super::ctrl_c;
use crate::error::{CliError, exit, unwritable};

/// Ends the process on a signal. A separate thread listens, so this works even if the command is blocked on stdin or
/// stdout.
pub(crate) fn end_on_signal() {
    on_signal(|code| {
        let is_held = HELD.load(Ordering::SeqCst) && code == exit::TERMINATED;
        // The second one does not wait.
        if !is_held || ENDS.swap(true, Ordering::SeqCst) {
            leave(code);
        }
    });
}

/// The unfinished file of the running command.
static UNFINISHED: Mutex<Option<PathBuf>> = Mutex::new(None);

/// A file that is removed unless it is finished, even if a signal ends the program.
pub(crate) struct Unfinished(());

impl Unfinished {
    /// Registers `path` for removal.
    pub(crate) fn new(path: &Path) -> Unfinished {
        *unfinished() = Some(path.into());
        Unfinished(())
    }

    /// Keeps the file: it is complete, or was renamed.
    pub(crate) fn finish(self) {
        *unfinished() = None;
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        remove_unfinished();
    }
}

fn unfinished() -> MutexGuard<'static, Option<PathBuf>> {
    UNFINISHED.lock()
}

fn remove_unfinished() {
    if let Some(path) = unfinished().take() {
        // The program ends, or has already reported the error.
        let _ = std::fs::remove_file(path);
    }
}

/// The temporary directories of the running command.
static SCRATCH: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

/// A private directory in `TMPDIR` that is removed, even if a signal ends the program.
pub(crate) struct Scratch(TempDir);

impl Scratch {
    pub(crate) fn new() -> Result<Scratch, CliError> {
        let directory = tempfile::Builder::new().prefix("ddb-").permissions(Permissions::from_mode(0o700)).tempdir();
        let directory = directory.map_err(|error| unwritable(&std::env::temp_dir(), &error))?;
        scratch().push(directory.path().into());
        Ok(Scratch(directory))
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        scratch().retain(|path| path != self.path());
    }
}

fn scratch() -> MutexGuard<'static, Vec<PathBuf>> {
    SCRATCH.lock()
}

/// Whether SIGTERM has to wait for the current work, and whether it has arrived.
static HELD: AtomicBool = AtomicBool::new(false);
static ENDS: AtomicBool = AtomicBool::new(false);

/// Runs `work` to its end, even if SIGTERM arrives; the caller then calls `end_if_told`.
pub(crate) async fn holding<T>(work: impl Future<Output = T>) -> T {
    HELD.store(true, Ordering::SeqCst);
    let done = work.await;
    HELD.store(false, Ordering::SeqCst);
    done
}

/// Ends the program if SIGTERM arrived during `holding`.
pub(crate) fn end_if_told() {
    if ENDS.load(Ordering::SeqCst) {
        leave(exit::TERMINATED);
    }
}

/// Ends the program.
fn leave(code: u8) {
    scratch().iter().for_each(|path| drop(std::fs::remove_dir_all(path)));
    remove_unfinished();
    crate::terminal::interrupt();
    if code == exit::INTERRUPTED {
        ctrl_c::end_if_pressed();
    }
    std::process::exit(i32::from(code));
}

/// Calls `act` with the exit code of each signal, on a separate thread.
fn on_signal(act: impl Fn(u8) + Send + 'static) {
    // The handlers are installed before the command begins, because the thread may start late.
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_io().build() else { return };
    let signals = {
        let _context = runtime.enter();
        Signals::listen()
    };
    std::thread::spawn(move || {
        let Ok(mut signals) = signals else { return };
        loop {
            match runtime.block_on(signals.next()) {
                exit::INTERRUPTED if PAGED.load(Ordering::Relaxed) => ctrl_c::mark_handled(),
                code => act(code),
            }
        }
    });
}

/// Whether a pager uses the terminal: then Ctrl-C is meant for it.
pub(crate) static PAGED: AtomicBool = AtomicBool::new(false);

/// SIGINT in an interactive session: cancels the running statement, and does nothing at the prompt.
#[derive(Clone)]
pub(crate) struct Interrupts(Arc<Heard>);

struct Heard {
    running: AtomicBool,
    heard: AtomicBool,
    told: Notify,
}

/// Marks a statement as running while it exists.
pub(crate) struct Running<'a>(&'a Interrupts);

impl Interrupts {
    /// Starts listening. SIGTERM, or a second SIGINT during a statement, ends the program, because the statement may be
    /// blocked.
    pub(crate) fn listen() -> Interrupts {
        let heard = Heard { running: false.into(), heard: false.into(), told: Notify::new() };
        let interrupts = Interrupts(Arc::new(heard));
        let Interrupts(own) = interrupts.clone();
        on_signal(move |code| {
            let running = own.running.load(Ordering::SeqCst);
            if code != exit::INTERRUPTED || (running && own.heard.swap(true, Ordering::SeqCst)) {
                leave(code);
            }
            own.told.notify_one();
        });
        interrupts
    }

    /// Marks the beginning of a statement.
    pub(crate) fn begin(&self) -> Running<'_> {
        self.0.heard.store(false, Ordering::SeqCst);
        self.0.running.store(true, Ordering::SeqCst);
        Running(self)
    }

    /// Completes when the running statement is interrupted.
    pub(crate) async fn heard(&self) {
        loop {
            self.0.told.notified().await;
            // Signals from before the statement do not count.
            if self.0.heard.load(Ordering::SeqCst) {
                return;
            }
        }
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.0.running.store(false, Ordering::SeqCst);
    }
}

/// SIGINT and SIGTERM, collected from its creation on.
pub(crate) struct Signals {
    interrupt: Signal,
    terminate: Signal,
}

impl Signals {
    /// Starts listening; must be called inside a runtime.
    ///
    /// # Errors
    /// The system refuses.
    pub(crate) fn listen() -> io::Result<Signals> {
        let interrupt = ctrl_c::record_before(|| signal(SignalKind::interrupt()))?;
        Ok(Signals { interrupt, terminate: signal(SignalKind::terminate())? })
    }

    /// The exit code of the next signal.
    pub(crate) async fn next(&mut self) -> u8 {
        tokio::select! {
            _ = self.interrupt.recv() => exit::INTERRUPTED,
            _ = self.terminate.recv() => exit::TERMINATED,
        }
    }
}
