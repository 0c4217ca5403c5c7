//! Enforces the deadlines of a connection: a stream that fails if the other side is silent for too long.
//!
//! hyper's own header timeout also runs between requests, and allocates memory for each. Here each connection has one
//! timer, which is set once and only checked when it fires.

use std::future::Future as _;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::task::unconstrained;
use tokio::time::{Instant, Sleep};

use super::limits::Limits;

/// Facts that the service shares with the socket.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    /// The requests in flight on this connection.
    pub(crate) active: AtomicUsize,
    /// The number of requests begun so far.
    pub(crate) begun: AtomicU64,
    /// Whether the connection has switched to another protocol, which enforces its own deadlines.
    pub(crate) upgraded: AtomicBool,
    /// Whether its answer is a backup, whose reader may pause for longer.
    pub(crate) sends_backup: AtomicBool,
    /// Whether it uses HTTP/2, where bytes also arrive between requests.
    pub(crate) http2: AtomicBool,
    /// The requests in flight on all connections of the server.
    pub(crate) everywhere: Arc<Everywhere>,
}

/// The requests in flight on all connections of a server. They are counted by HTTP version, so that many HTTP/2 streams
/// do not crowd out clients that use a connection per request.
#[derive(Debug, Default)]
pub(crate) struct Everywhere {
    http1: AtomicUsize,
    http2: AtomicUsize,
}

impl Traffic {
    /// The requests in flight on all connections with the same HTTP version.
    pub(crate) fn alike(&self) -> &AtomicUsize {
        if self.http2.load(Ordering::Relaxed) { &self.everywhere.http2 } else { &self.everywhere.http1 }
    }
}

/// A stream with deadlines.
pub(crate) struct Socket<S> {
    stream: S,
    traffic: Arc<Traffic>,
    head: Duration,
    idle: Duration,
    progress: Duration,
    backup_progress: Duration,
    /// When bytes last moved in either direction; `None` if some arrived since the clock was last read. After such a
    /// read, hyper reads again at once or answers.
    moved: Option<Instant>,
    head_arriving: Head,
    /// For HTTP/2: when a request was last seen to begin, to be in flight, or to have ended.
    asked: Instant,
    /// Whether a request was in flight at the last check.
    busy: bool,
    /// When writes stopped making progress.
    stuck_since: Option<Instant>,
    /// The value of `traffic.begun` at the last check.
    begun: u64,
    timer: Option<Pin<Box<Sleep>>>,
    /// The waker of the task that the timer wakes.
    woken: Option<Waker>,
}

/// The head of a request that is arriving.
#[derive(Clone, Copy)]
enum Head {
    /// No head is arriving.
    No,
    /// It began to arrive after the clock was last read.
    Begun,
    /// When it began to arrive; the first one begins with the connection.
    Since(Instant),
}

impl<S> Socket<S> {
    pub(crate) fn new(stream: S, traffic: Arc<Traffic>, limits: &Limits) -> Socket<S> {
        let now = Instant::now();
        let Limits { head, idle, progress, .. } = *limits;
        Socket {
            stream,
            traffic,
            head,
            idle,
            progress,
            backup_progress: limits.backup_progress(),
            moved: Some(now),
            head_arriving: Head::Since(now),
            asked: now,
            busy: false,
            stuck_since: None,
            begun: 0,
            timer: None,
            woken: None,
        }
    }

    /// Checks whether a request has begun since the last check: then its head is complete.
    fn look(&mut self) {
        let begun = self.traffic.begun.load(Ordering::Relaxed);
        if begun != self.begun {
            self.begun = begun;
            self.head_arriving = Head::No;
            if self.traffic.http2.load(Ordering::Relaxed) {
                self.asked = self.moved();
            }
        }
    }

    /// When bytes last moved.
    fn moved(&mut self) -> Instant {
        *self.moved.get_or_insert_with(Instant::now)
    }

    /// Whether the timer is running and will wake this task.
    fn wakes(&self, cx: &Context<'_>) -> bool {
        let woken = self.woken.as_ref().is_some_and(|woken| woken.will_wake(cx.waker()));
        woken && self.timer.as_ref().is_some_and(|timer| !timer.is_elapsed())
    }

    /// Fails once `deadline` has passed; otherwise sets the timer for it.
    fn wait(&mut self, cx: &mut Context<'_>, deadline: Instant) -> Poll<io::Error> {
        let wakes = self.wakes(cx);
        let timer = self.timer.get_or_insert_with(|| Box::pin(tokio::time::sleep_until(deadline)));
        if timer.deadline() > deadline {
            timer.as_mut().reset(deadline);
        } else if wakes {
            return Poll::Pending;
        }
        self.woken = Some(cx.waker().clone());
        // Without `unconstrained`, a task that has used up its budget would not start the timer, though `wakes` would
        // say that it is running.
        while pin!(unconstrained(timer.as_mut())).poll(cx).is_ready() {
            if Instant::now() >= deadline {
                return Poll::Ready(io::ErrorKind::TimedOut.into());
            }
            timer.as_mut().reset(deadline);
        }
        Poll::Pending
    }

    /// Fails if a read without data has waited too long.
    fn silent(&mut self, cx: &mut Context<'_>) -> Poll<io::Error> {
        if self.traffic.upgraded.load(Ordering::Relaxed) {
            return Poll::Pending;
        }
        let deadline = if self.traffic.active.load(Ordering::Relaxed) > 0 {
            // The reader of the body has its own deadline. The timer is still needed: hyper does not read again when
            // the request ends, and the connection must be checked then. A timer that is already running is early
            // enough, as none is longer than the idle timeout.
            self.busy = true;
            if self.wakes(cx) {
                return Poll::Pending;
            }
            Instant::now() + self.idle
        } else if self.traffic.http2.load(Ordering::Relaxed) {
            // Bytes between requests need not be the head of one, so they do not keep the connection open.
            if std::mem::take(&mut self.busy) {
                self.asked = Instant::now();
            }
            self.asked + self.idle
        } else {
            let moved = self.moved();
            if let Head::Begun = self.head_arriving {
                self.head_arriving = Head::Since(moved);
            }
            match self.head_arriving {
                Head::Since(since) => since + self.head,
                _ => moved + self.idle,
            }
        };
        self.wait(cx, deadline)
    }

    /// Fails if a write has made no progress for too long.
    fn stuck(&mut self, cx: &mut Context<'_>) -> Poll<io::Error> {
        if self.traffic.upgraded.load(Ordering::Relaxed) {
            return Poll::Pending;
        }
        // Incoming bytes do not count: over HTTP/2 they arrive even while a write is stuck.
        let since = *self.stuck_since.get_or_insert_with(Instant::now);
        let sends_backup = self.traffic.sends_backup.load(Ordering::Relaxed);
        self.wait(cx, since + if sends_backup { self.backup_progress } else { self.progress })
    }

    fn wrote(&mut self, cx: &mut Context<'_>, result: Poll<io::Result<usize>>) -> Poll<io::Result<usize>> {
        match result {
            Poll::Pending => self.stuck(cx).map(Err),
            Poll::Ready(result) => {
                self.stuck_since = None;
                self.moved = Some(Instant::now());
                Poll::Ready(result)
            }
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Socket<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        this.look();
        let before = buf.filled().len();
        match Pin::new(&mut this.stream).poll_read(cx, buf) {
            Poll::Pending => this.silent(cx).map(Err),
            Poll::Ready(result) => {
                if buf.filled().len() > before {
                    this.moved = None;
                    if matches!(this.head_arriving, Head::No) && this.traffic.active.load(Ordering::Relaxed) == 0 {
                        this.head_arriving = Head::Begun;
                    }
                }
                Poll::Ready(result)
            }
        }
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Socket<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let result = Pin::new(&mut this.stream).poll_write(cx, bytes);
        this.wrote(cx, result)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let result = Pin::new(&mut this.stream).poll_write_vectored(cx, parts);
        this.wrote(cx, result)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::future::poll_fn;

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::task::coop::{consume_budget, has_budget_remaining};

    use super::*;

    /// The result of `poll` in a task that has used up its budget before the first call.
    pub(crate) async fn first_without_a_turn<T>(mut poll: impl FnMut(&mut Context<'_>) -> Poll<T>) -> T {
        let mut fresh = true;
        poll_fn(|cx| {
            while std::mem::take(&mut fresh) && has_budget_remaining() {
                fresh = pin!(consume_budget()).poll(cx).is_ready();
            }
            poll(cx)
        })
        .await
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_connection_outlasts_those_of_load_balancers() {
        let traffic = Arc::<Traffic>::default();
        let (near, mut far) = tokio::io::duplex(1);
        let mut socket = Socket::new(near, traffic.clone(), &Limits::default());
        far.write_all(b"x").await.unwrap();
        socket.read_u8().await.unwrap();
        traffic.begun.fetch_add(1, Ordering::Relaxed);
        let began = Instant::now();
        assert_eq!(socket.read_u8().await.unwrap_err().kind(), io::ErrorKind::TimedOut);
        // Google's keep theirs for 600 s.
        assert!(began.elapsed() > Duration::from_secs(600), "{:?}", began.elapsed());
    }

    #[tokio::test(start_paused = true)]
    async fn the_reader_of_a_backup_may_pause_for_minutes() {
        for (sends_backup, seconds) in [(false, 30), (true, 600)] {
            let traffic = Arc::<Traffic>::default();
            traffic.sends_backup.store(sends_backup, Ordering::Relaxed);
            let (near, _far) = tokio::io::duplex(1);
            let mut socket = Socket::new(near, traffic, &Limits::default());
            let began = Instant::now();
            assert_eq!(socket.write_all(b"xy").await.unwrap_err().kind(), io::ErrorKind::TimedOut);
            assert_eq!(began.elapsed().as_secs(), seconds);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_deadline_also_holds_where_the_first_look_finds_the_tasks_turn_used_up() {
        let limits = Limits::default();
        let (near, _far) = tokio::io::duplex(1);
        let mut socket = Socket::new(near, Arc::default(), &limits);
        let read = first_without_a_turn(|cx| Pin::new(&mut socket).poll_read(cx, &mut ReadBuf::new(&mut [0])));
        let read = tokio::time::timeout(limits.idle * 2, read).await;
        assert_eq!(read.expect("the socket gives up by itself").unwrap_err().kind(), io::ErrorKind::TimedOut);
    }
}
