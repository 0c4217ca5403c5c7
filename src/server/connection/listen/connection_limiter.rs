//! Limits connections: there are slots for everyone, and reserved ones for peers and health checks.
//!
//! The reserve never fills with idle connections: a new connection replaces the oldest one without a request. So a
//! flood of silent connections cannot block health checks.
//!
//! The node's own files come before its clients. While it lacks descriptors, clients are disconnected, the idle ones first.

use std::collections::VecDeque;
use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::AbortHandle;
use tokio::time::{Instant, timeout};

use crate::connection::socket::Traffic;
use ddb_world::{SocketGuard, free_sockets};

/// How long a new connection waits for the replaced one to close: a burst of connections must not use the file
/// descriptors kept for files.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(50);

/// So many clients have a slot however few descriptors there are, so that an operator can ask for the status.
const MIN_CLIENTS: usize = 8;

/// How many clients are disconnected for one shortage of descriptors, and the time for their connections to close.
const SHED_CLIENTS: usize = 32;
const SHED_PAUSE: Duration = Duration::from_millis(200);

/// How long their slots stay empty. The work that needs the descriptors tries again within this time.
const SHED_TIME: Duration = Duration::from_secs(60);

/// All slots of a server.
pub(crate) struct ConnectionLimiter {
    /// Each connection outside the reserve has a clone.
    front: Arc<()>,
    /// The most connections outside the reserve.
    most: Arc<AtomicUsize>,
    reserve: usize,
    /// The reserved connections, the oldest first.
    guests: VecDeque<ReservedConnection>,
    /// The tasks of the other connections. Some have ended.
    clients: Vec<(Arc<Traffic>, AbortHandle)>,
    /// When clients were last disconnected, and how many were left.
    shed: Option<(Instant, usize)>,
}

/// A reserved connection.
struct ReservedConnection {
    traffic: Arc<Traffic>,
    /// Closed once the connection is.
    leave: watch::Sender<bool>,
}

/// The slot of a connection while it is open.
pub(crate) struct ConnectionSlot {
    _front: Option<(Arc<()>, SocketGuard)>,
    leave: Option<watch::Receiver<bool>>,
}

impl ConnectionLimiter {
    /// `most` is the current limit outside the reserve, which can change.
    pub(crate) fn new(most: Arc<AtomicUsize>, reserve: usize) -> ConnectionLimiter {
        ConnectionLimiter {
            front: Arc::new(()),
            most,
            reserve,
            guests: VecDeque::new(),
            clients: Vec::new(),
            shed: None,
        }
    }

    /// The number of connections outside the reserve.
    fn client_count(&self) -> usize {
        // One clone is the limiter's own.
        Arc::strong_count(&self.front) - 1
    }

    /// Whether there is a descriptor for one more of them.
    fn has_descriptor(&self) -> bool {
        let is_needed = self.shed.is_some_and(|(at, left)| self.client_count() >= left && at.elapsed() < SHED_TIME);
        self.client_count() < MIN_CLIENTS || free_sockets() > 0 && !is_needed
    }

    /// Records the task that serves a connection outside the reserve.
    pub(crate) fn add_client(&mut self, traffic: Arc<Traffic>, task: AbortHandle) {
        if self.clients.len() > 2 * self.client_count() {
            self.clients.retain(|(_, task)| !task.is_finished());
        }
        self.clients.push((traffic, task));
    }

    /// Disconnects some clients, to free their descriptors.
    pub(crate) fn shed_clients(&mut self) {
        if self.shed.is_some_and(|(at, _)| at.elapsed() < SHED_PAUSE) {
            return;
        }
        self.clients.retain(|(_, task)| !task.is_finished());
        let left = self.clients.len().saturating_sub(SHED_CLIENTS).max(MIN_CLIENTS);
        self.clients.sort_by_cached_key(|(traffic, _)| traffic.active.load(Ordering::Relaxed) == 0);
        self.clients.drain(left.min(self.clients.len())..).for_each(|(_, task)| task.abort());
        self.shed = Some((Instant::now(), left));
    }

    /// A slot for the connection with this traffic; `None` if all are in use. An operator on the local socket
    /// (`is_local`) gets one even if other connections have used up their files.
    pub(crate) async fn enter(&mut self, traffic: &Arc<Traffic>, is_local: bool) -> Option<ConnectionSlot> {
        if self.client_count() < self.most.load(Ordering::Relaxed) && (is_local || self.has_descriptor()) {
            return Some(ConnectionSlot { _front: Some((self.front.clone(), SocketGuard::acquire())), leave: None });
        }
        self.guests.retain(|guest| !guest.leave.is_closed());
        if self.guests.len() >= self.reserve {
            let idle = self.guests.iter().position(|guest| guest.traffic.active.load(Ordering::Relaxed) == 0)?;
            let guest = self.guests.remove(idle)?;
            guest.leave.send_replace(true);
            let _ = timeout(CLOSE_TIMEOUT, guest.leave.closed()).await;
        }
        let (leave, left) = watch::channel(false);
        self.guests.push_back(ReservedConnection { traffic: traffic.clone(), leave });
        Some(ConnectionSlot { _front: None, leave: Some(left) })
    }
}

impl ConnectionSlot {
    /// Whether it is a reserved slot.
    pub(crate) fn is_reserve(&self) -> bool {
        self.leave.is_some()
    }

    /// Completes when another connection needs the slot.
    pub(crate) async fn is_needed(&mut self) {
        let needed = match &mut self.leave {
            Some(leave) => leave.wait_for(|needed| *needed).await.is_ok(),
            None => false,
        };
        if !needed {
            pending().await
        }
    }
}
