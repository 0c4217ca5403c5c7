//! Listens for the signals that concern a running command.

use futures::future::select_all;
use rustix::process::Signal;
use tokio::signal::unix::{self, SignalKind};

use crate::error::CliError;
use crate::process::ctrl_c;

const FORWARDED: [Signal; 6] = [Signal::INT, Signal::TERM, Signal::QUIT, Signal::USR1, Signal::USR2, Signal::HUP];

fn exit_code(signal: Signal) -> u8 {
    128 + signal.as_raw() as u8
}

/// Signals that this process handles.
pub(crate) struct Signals(Vec<(Signal, unix::Signal)>);

impl Signals {
    /// The signals that are passed on to a command.
    pub(crate) fn forwarded() -> Result<Signals, CliError> {
        let wanted = FORWARDED.into_iter().filter(|signal| *signal != Signal::HUP || !is_ignored(*signal));
        ctrl_c::record_before(|| Signals::listen(wanted))
    }

    /// Whether a command with this exit code was ended by a signal that is passed on.
    pub(crate) fn caused(code: u8) -> bool {
        FORWARDED.map(exit_code).contains(&code)
    }

    /// Runs `work`, unless a signal comes first: then the error is its exit code.
    pub(crate) async fn interrupt<T>(
        &mut self,
        work: impl Future<Output = Result<T, CliError>>,
    ) -> Result<T, CliError> {
        tokio::select! {
            result = work => result,
            signal = self.next() => Err(CliError::Said(exit_code(signal))),
        }
    }

    pub(super) fn listen(signals: impl IntoIterator<Item = Signal>) -> Result<Signals, CliError> {
        let listen = |signal: Signal| Ok((signal, unix::signal(SignalKind::from_raw(signal.as_raw()))?));
        signals.into_iter().map(listen).collect::<Result<_, _>>().map(Signals).map_err(CliError::Runtime)
    }

    pub(crate) async fn next(&mut self) -> Signal {
        let (_, at, _) = select_all(self.0.iter_mut().map(|(_, stream)| Box::pin(stream.recv()))).await;
        self.0[at].0
    }
}

/// Whether this process was started with a signal ignored, as by `nohup`. The command inherits that.
fn is_ignored(signal: Signal) -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    mask.is_some_and(|mask| mask >> (signal.as_raw() - 1) & 1 == 1)
}
