//! The file descriptors that client connections and connections to other shards share. Like the limit of open files, the
//! count belongs to the process. Simulations set no limit.
//!
//! The count only keeps new connections out. If the node's own files need the descriptors of earlier ones, the work that
//! has failed reports a shortage and tries again, and the server closes some.

use std::sync::atomic::{AtomicIsize, Ordering::Relaxed};

use tokio::sync::Notify;
use tokio::sync::futures::Notified;

static LIMIT: AtomicIsize = AtomicIsize::new(isize::MAX);
static OPEN: AtomicIsize = AtomicIsize::new(0);
static SHORTAGE: Notify = Notify::const_new();

/// Sets how many sockets fit into the limit of open files.
pub fn set_socket_limit(sockets: usize) {
    LIMIT.store(sockets.try_into().unwrap_or(isize::MAX), Relaxed);
}

/// How many more sockets fit; negative if the limit is exceeded.
pub fn free_sockets() -> isize {
    LIMIT.load(Relaxed) - OPEN.load(Relaxed)
}

/// Tells the server that the node's own work has found no free descriptor.
pub fn report_descriptor_shortage() {
    SHORTAGE.notify_waiters();
}

/// Completes at the first such report after this call.
pub fn descriptor_shortage() -> Notified<'static> {
    SHORTAGE.notified()
}

/// Counts a socket until it is dropped.
pub struct SocketGuard(());

impl SocketGuard {
    /// Counts a socket, even beyond the limit.
    pub fn acquire() -> SocketGuard {
        OPEN.fetch_add(1, Relaxed);
        SocketGuard(())
    }
}

impl Drop for SocketGuard {
    fn drop(&mut self) {
        OPEN.fetch_sub(1, Relaxed);
    }
}
