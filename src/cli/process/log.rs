//! The log of a node: lines on stderr, written by a separate thread.
//!
//! A stderr that nobody reads must not block the node. If the thread is `MAX_QUEUED_LINES` behind, further lines are
//! dropped, and their number is logged later. All other output of the node to stderr must go through this thread as
//! well: a direct write could wait forever.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::fmt::Display;
use std::io::{self, IsTerminal as _, Write};
use std::panic;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::time::Duration;

use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::SubscriberExt as _;

use crate::error::{CliError, usage};
use crate::terminal::output;
use ddb_server::RecentLog;

/// The most lines waiting to be written.
const MAX_QUEUED_LINES: usize = 4_096;

/// How long the process waits at its end for the last lines.
const LAST_LINES: Duration = Duration::from_secs(1);

enum Message {
    Line(Vec<u8>),
    Flush(SyncSender<()>),
}

/// The log; clones are cheap.
#[derive(Clone)]
pub(crate) struct Log {
    lines: SyncSender<Message>,
    dropped: Arc<AtomicU64>,
}

/// The log filter, which can change.
pub(crate) struct Levels {
    /// The filter given by options, if any.
    option: Option<&'static str>,
    set: Box<dyn Fn(EnvFilter) + Send + Sync>,
}

impl Levels {
    /// Applies the filter of the configuration, unless an option overrides it.
    ///
    /// # Errors
    /// The filter is not valid; nothing changes.
    pub(crate) fn follow(&self, configured: &str) -> Result<(), CliError> {
        (self.set)(filter(self.option, configured)?);
        Ok(())
    }
}

/// The filter: `DDB_LOG`, which is also in the configuration, overrides the options, which override the file.
fn filter(option: Option<&str>, configured: &str) -> Result<EnvFilter, CliError> {
    let is_set = std::env::var_os("DDB_LOG").is_some_and(|text| !text.is_empty());
    let wanted = option.filter(|_| !is_set).unwrap_or(configured);
    // A level alone applies to ddb; the log of libraries has to be requested by name.
    let bare = wanted.chars().all(|c| c.is_ascii_alphabetic());
    let filter = if bare { format!("off,ddb={wanted}") } else { with_crate_targets(wanted) };
    // Only the setting `audit` decides about those lines. Of two directives for one target, the later one holds.
    EnvFilter::try_new(format!("{filter},ddb::audit=info")).map_err(|error| {
        let name = if is_set { "DDB_LOG" } else { "log" };
        usage(format!("{name}: {error}"), "write info or debug, or name a library: info,openraft=info")
    })
}

/// Lets a directive for `ddb::store`, the public path of a module, also match `ddb_store`, the crate that logs.
fn with_crate_targets(filter: &str) -> String {
    if filter.contains("ddb::") { format!("{filter},{}", filter.replace("ddb::", "ddb_")) } else { filter.into() }
}

/// Starts logging for the whole process, with the filter of the options, else the configuration.
///
/// # Errors
/// The filter is not valid.
pub(crate) fn start(verbose: bool, quiet: bool, color: bool, configured: &str) -> Result<(Log, Levels), CliError> {
    let option = match (verbose, quiet) {
        (true, _) => Some("debug"),
        (_, true) => Some("warn"),
        _ => None,
    };
    let filter = filter(option, configured)?;
    let log = Log::new(output::remark_bytes);
    let panics = log.clone();
    panic::set_hook(Box::new(move |panic| {
        if !panic.location().is_some_and(|location| ddb_sql::is_expected_panic(location.file())) {
            panics.panicked(panic);
        }
    }));
    let subscriber = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(log.clone())
        .with_ansi(color && io::stderr().is_terminal())
        .with_filter_reloading();
    let handle = subscriber.reload_handle();
    // Fails only if logging was already started, which then continues.
    let _ = tracing::subscriber::set_global_default(subscriber.finish().with(RecentLog));
    // Fails only when logging has ended.
    let set = Box::new(move |filter| drop(handle.reload(filter)));
    Ok((log, Levels { option, set }))
}

impl Log {
    fn new(sink: impl FnMut(&[u8]) + Send + 'static) -> Log {
        let (lines, waiting) = sync_channel(MAX_QUEUED_LINES);
        let dropped = Arc::new(AtomicU64::new(0));
        let told = dropped.clone();
        std::thread::spawn(move || write_all(&waiting, &told, sink));
        Log { lines, dropped }
    }

    /// Writes a text, regardless of the level.
    pub(crate) fn write(&self, text: &str) {
        let _ = self.make_writer().write_all(text.as_bytes());
    }

    /// Logs a panic and flushes, as the process may be about to end.
    fn panicked(&self, panic: &dyn Display) {
        let thread = std::thread::current();
        let trace = Backtrace::capture();
        let trace = if trace.status() == BacktraceStatus::Captured { trace.to_string() } else { String::new() };
        self.write(&format!("thread '{}' {panic}\n{trace}", thread.name().unwrap_or("<unnamed>")));
        self.flush();
    }

    /// Waits until everything logged so far is written, for a limited time.
    pub(crate) fn flush(&self) {
        let (done, wait) = sync_channel(1);
        // If the queue is full, nobody reads it, so waiting is useless.
        if self.lines.try_send(Message::Flush(done)).is_ok() {
            let _ = wait.recv_timeout(LAST_LINES);
        }
    }
}

fn write_all(waiting: &Receiver<Message>, dropped: &AtomicU64, mut sink: impl FnMut(&[u8])) {
    for message in waiting {
        match message {
            Message::Line(line) => sink(&line),
            Message::Flush(done) => {
                // The waiting thread may have given up.
                let _ = done.send(());
            }
        }
        let lost = dropped.swap(0, Ordering::Relaxed);
        if lost > 0 {
            sink(format!("{lost} log lines were dropped: stderr was not read\n").as_bytes());
        }
    }
}

impl<'a> MakeWriter<'a> for Log {
    type Writer = Line<'a>;

    fn make_writer(&'a self) -> Line<'a> {
        Line { log: self, text: Vec::new(), has_crate_target: false }
    }

    fn make_writer_for(&'a self, event: &tracing::Metadata<'_>) -> Line<'a> {
        Line { log: self, text: Vec::new(), has_crate_target: event.target().starts_with("ddb_") }
    }
}

/// A line under construction; it is sent when dropped.
pub(crate) struct Line<'a> {
    log: &'a Log,
    text: Vec<u8>,
    /// Whether the event comes from a crate of this workspace.
    has_crate_target: bool,
}

impl Write for Line<'_> {
    fn write(&mut self, piece: &[u8]) -> io::Result<usize> {
        self.text.extend_from_slice(piece);
        Ok(piece.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Line<'_> {
    fn drop(&mut self) {
        // `ddb_store` is shown as `ddb::store`: tokens begin with `ddb_`, and people search logs for leaked ones.
        if self.has_crate_target
            && let Some(start) = memchr::memmem::find(&self.text, b"ddb_")
        {
            self.text.splice(start..start + 4, *b"ddb::");
        }
        let line = Message::Line(std::mem::take(&mut self.text));
        if let Err(TrySendError::Full(_)) = self.log.lines.try_send(line) {
            self.log.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use super::*;

    #[test]
    fn filters_and_lines_name_crates_by_their_public_path() {
        let (seen, lines) = channel();
        let log = Log::new(move |line: &[u8]| drop(seen.send(String::from_utf8_lossy(line).into_owned())));
        let filter = filter(None, "warn,ddb::store=debug,ddb::audit=off").unwrap();
        let subscriber = tracing_subscriber::fmt().with_env_filter(filter).with_writer(log).with_ansi(false);
        tracing::subscriber::with_default(subscriber.without_time().finish(), || {
            tracing::debug!(target: "ddb_store::engine", "table ddb_locks");
            tracing::info!(target: "ddb_server", "hidden");
            tracing::info!(target: "ddb::audit", "table ddb_locks");
        });
        let lines = [(); 2].map(|()| lines.recv_timeout(Duration::from_secs(30)).unwrap());
        assert_eq!(lines, ["DEBUG ddb::store::engine: table ddb_locks\n", " INFO ddb::audit: table ddb_locks\n"]);
    }

    #[test]
    fn a_panic_is_told_and_waits_for_no_reader() {
        let (seen, lines) = channel();
        let log = Log::new(move |line: &[u8]| drop(seen.send(String::from_utf8_lossy(line).into_owned())));
        log.panicked(&"panicked at a.rs:1:2:\nwhy");
        let told = lines.try_recv().unwrap();
        assert!(told.contains("a_panic_is_told") && told.contains("' panicked at a.rs:1:2:\nwhy\n"), "{told}");
        let (_keep, blocked) = channel::<()>();
        let log = Log::new(move |_: &[u8]| {
            let _ = blocked.recv();
        });
        log.panicked(&"panicked");
    }

    #[test]
    fn a_blocked_sink_drops_lines_and_says_how_many() {
        let (seen, lines) = channel();
        let (unblock, blocked) = channel::<()>();
        let log = Log::new(move |line: &[u8]| {
            let _ = blocked.recv();
            let _ = seen.send(String::from_utf8_lossy(line).into_owned());
        });
        // One line is being written and `MAX_QUEUED_LINES` are waiting, so at least one of these is dropped.
        for _ in 0..MAX_QUEUED_LINES + 2 {
            log.make_writer().write_all(b"x\n").unwrap();
        }
        drop(unblock);
        let told = std::iter::from_fn(|| lines.recv_timeout(Duration::from_secs(30)).ok())
            .find(|line| line.contains("log lines were dropped"));
        assert!(told.is_some());
    }
}
