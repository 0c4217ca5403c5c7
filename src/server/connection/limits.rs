//! The limits of the HTTP server: numbers, sizes and timeouts.

use std::time::Duration;

/// The number of files reserved for the node itself, with some to spare: its log, its store, its peer connections,
/// and a few connections to other shards.
const OWN_FILES: u64 = 64;

/// The limits of the HTTP server.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The most client connections.
    pub connections: usize,
    /// Additional connections for peers and health checks when clients use all others. On these, only peer and health
    /// routes are served.
    pub reserve: usize,
    /// The most requests in flight, until almost all of the answer was read; health checks do not count. HTTP/1 and
    /// HTTP/2 are counted separately, and each HTTP/2 connection may have one more.
    pub requests: usize,
    /// The most requests in flight on one HTTP/2 connection.
    pub streams: u32,
    /// The largest request body, in bytes.
    pub body: usize,
    /// The most requests in flight with more than `small_body` bytes of body.
    pub large_bodies: usize,
    /// The size up to which a body counts as small, in bytes.
    pub small_body: usize,
    /// The memory for answers to reads that clients have not read yet, in bytes; SQL and small answers do not count.
    pub answers: usize,
    /// The timeout for receiving the head of a request, also for the first one after connecting.
    pub head: Duration,
    /// How long a connection may be idle between requests. This is longer than load balancers keep theirs; otherwise
    /// they would send requests on connections that are being closed.
    pub idle: Duration,
    /// How long a body may make no progress, in either direction. An answer over HTTP/2 must hand over a piece within
    /// this time.
    pub progress: Duration,
    /// The time for requests in flight to finish when the server stops.
    pub drain: Duration,
}

impl Limits {
    /// As `progress`, for the transfer of a backup: its other end may be a pipe that waits for a passphrase or a disk.
    pub(crate) fn backup_progress(&self) -> Duration {
        self.progress * 20
    }

    /// Reduces the connections to what fits into a limit of `files` open files: without file descriptors a node could
    /// not write its log.
    #[must_use]
    pub fn within(self, files: u64) -> Limits {
        let reserve = self.reserve.min((files / 4) as usize);
        let left = files - OWN_FILES.min(files / 2) - reserve as u64;
        Limits { connections: self.connections.min(left as usize), reserve, ..self }
    }
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            connections: 4_096,
            reserve: 64,
            requests: 4_096,
            streams: 128,
            body: 2 << 20,
            large_bodies: 64,
            small_body: 64 << 10,
            answers: 256 << 20,
            head: Duration::from_secs(10),
            idle: Duration::from_secs(620),
            progress: Duration::from_secs(30),
            drain: Duration::from_secs(5),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_leave_files_to_the_node() {
        for (files, connections, reserve) in
            [(u64::MAX, 4_096, 64), (4_224, 4_096, 64), (4_223, 4_095, 64), (1_024, 896, 64), (64, 16, 16), (0, 0, 0)]
        {
            let limits = Limits::default().within(files);
            assert_eq!((limits.connections, limits.reserve), (connections, reserve), "{files}");
        }
    }
}
