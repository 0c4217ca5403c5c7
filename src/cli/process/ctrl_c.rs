//! Ends the process by SIGINT after Ctrl-C. Only then does a shell end its script too: an exit code, even 130, tells it
//! that the key was handled. After `kill -INT` the caller gets the exit code.

use std::fs::File;

use parking_lot::{Mutex, MutexGuard};
use rustix::process::{Signal, getpid, kill_current_process_group};
use signal_hook::consts::SIGINT;
use signal_hook::iterator::SignalsInfo;
use signal_hook::iterator::exfiltrator::WithRawSiginfo;
use signal_hook::low_level::emulate_default_handler;

/// The `si_code` of a signal from the terminal on Linux.
const SI_KERNEL: i32 = 0x80;

/// Where an interrupt came from.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    Kill,
    Terminal,
    /// Ctrl-C was pressed, but this job got no signal.
    Intercepted,
}

struct State {
    signals: Option<SignalsInfo<WithRawSiginfo>>,
    source: Option<Source>,
}

/// The state, with the signals so far.
fn state() -> MutexGuard<'static, State> {
    static STATE: Mutex<State> = Mutex::new(State { signals: None, source: None });
    let mut state = STATE.lock();
    let received = state.signals.iter_mut().flat_map(SignalsInfo::pending).map(|info| source_of(info.si_code)).max();
    state.source = state.source.max(received);
    state
}

fn source_of(code: i32) -> Source {
    // Other systems do not tell the sender, and `ddb lock` and `ddb txn` pass Ctrl-C on with `kill`.
    let is_supervised =
        ["DDB_LOCK_REVISION", "DDB_TRANSACTION_DIR"].iter().any(|name| std::env::var_os(name).is_some());
    let is_unknown = !cfg!(target_os = "linux") || is_supervised;
    if code == SI_KERNEL || is_unknown && File::open("/dev/tty").is_ok() { Source::Terminal } else { Source::Kill }
}

/// Records the source of each SIGINT from now on. The signal no longer ends the process, so the caller must handle it.
pub(crate) fn record() {
    // If the system refuses, the exit code has to do.
    state().signals = SignalsInfo::new([SIGINT]).ok();
}

/// Calls `listen`, which adds a handler for SIGINT, so that the source is known by the time that handler runs.
pub(crate) fn record_before<T>(listen: impl FnOnce() -> T) -> T {
    let is_first = state().signals.is_none();
    if is_first {
        record();
    }
    let listener = listen();
    if is_first && state().source.is_some() {
        // It arrived between the two handlers.
        let _ = signal_hook::low_level::raise(SIGINT);
    }
    listener
}

/// Notes a Ctrl-C that was read as a character, or that went to another process group.
pub(crate) fn mark_intercepted() {
    state().source = Some(Source::Intercepted);
}

/// Forgets each Ctrl-C so far: a pager, the interactive shell or a locked command has dealt with it.
pub(crate) fn mark_handled() {
    state().source = None;
}

/// Ends the process if Ctrl-C was pressed. If that fails, the exit code has to do.
pub(crate) fn end_if_pressed() {
    let source = state().source;
    if source == Some(Source::Intercepted) {
        let _ = kill_current_process_group(Signal::INT);
    }
    // The first process of a container is immune to the signal, and would be aborted.
    if source >= Some(Source::Terminal) && !getpid().is_init() {
        let _ = emulate_default_handler(SIGINT);
    }
}
