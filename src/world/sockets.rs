//! The file descriptors that client connections and connections to other shards share. Like the limit of open files, the
//! count belongs to the process. Simulations set no limit.

use std::sync::atomic::{AtomicIsize, Ordering::Relaxed};

static LIMIT: AtomicIsize = AtomicIsize::new(isize::MAX);
static OPEN: AtomicIsize = AtomicIsize::new(0);

/// Sets how many sockets fit into the limit of open files.
pub fn set_socket_limit(sockets: usize) {
    LIMIT.store(sockets.try_into().unwrap_or(isize::MAX), Relaxed);
}

/// How many more sockets fit; negative if the limit is exceeded.
pub fn free_sockets() -> isize {
    LIMIT.load(Relaxed) - OPEN.load(Relaxed)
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
