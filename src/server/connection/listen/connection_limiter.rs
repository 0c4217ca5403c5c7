//! Limits connections: there are slots for everyone, and reserved ones for peers and health checks.
//!
//! The reserve never fills with idle connections: a new connection replaces the oldest one without a request. So a
//! flood of silent connections cannot block health checks.

use std::collections::VecDeque;
use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;

use crate::connection::socket::Traffic;
use ddb_world::{SocketGuard, free_sockets};

/// How long a new connection waits for the replaced one to close: a burst of connections must not use the file
/// descriptors kept for files.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(50);

/// All slots of a server.
pub(crate) struct ConnectionLimiter {
    /// Each connection outside the reserve has a clone.
    front: Arc<()>,
    /// The most connections outside the reserve.
    most: Arc<AtomicUsize>,
    reserve: usize,
    /// The reserved connections, the oldest first.
    guests: VecDeque<ReservedConnection>,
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
        ConnectionLimiter { front: Arc::new(()), most, reserve, guests: VecDeque::new() }
    }

    /// A slot for the connection with this traffic; `None` if all are in use. An operator on the local socket
    /// (`is_local`) gets one even if other connections have used up their files.
    pub(crate) async fn enter(&mut self, traffic: &Arc<Traffic>, is_local: bool) -> Option<ConnectionSlot> {
        // One clone is the limiter's own.
        if Arc::strong_count(&self.front) <= self.most.load(Ordering::Relaxed) && (is_local || free_sockets() > 0) {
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
