//! The number of threads of commands.

use std::io;
use std::thread::available_parallelism;
use std::time::Duration;

use tokio::runtime::{Builder, Runtime};

use ddb_config::Config;

/// The part of a cgroup's memory limit for each thread, whose heap keeps some of what it has freed.
const THREAD_BYTES: u64 = 64 << 20;

/// How long an idle thread for slow work is kept. Its memory, such as the lines of an import, is freed with it.
const IDLE: Duration = Duration::from_millis(100);

/// A runtime with this many threads; 0 means one thread on up to two cores, else one per core if memory allows.
///
/// With a single thread no task has to wake another thread during a request, which costs a third less on few cores.
/// Slow work and the log always have their own threads.
pub(crate) fn with_threads(threads: usize) -> io::Result<Runtime> {
    let threads = match (threads, available_parallelism().map_or(1, usize::from)) {
        (0, 1 | 2) => 1,
        (0, cores) => {
            Config::cgroup_limit().map_or(cores, |(bytes, _)| cores.min((bytes / THREAD_BYTES).max(1) as usize))
        }
        (threads, _) => threads,
    };
    let mut builder = if threads == 1 { Builder::new_current_thread() } else { Builder::new_multi_thread() };
    // With one thread the number of workers has no effect.
    builder.worker_threads(threads).enable_all().thread_keep_alive(IDLE).build()
}

/// The runtime of a client. One thread is sufficient, and starts quickly. A client that `streams` an answer has a second
/// one, which reads from the node while the first waits for the reader of its output.
pub(crate) fn for_client(streams: bool) -> io::Result<Runtime> {
    let mut builder = if streams { Builder::new_multi_thread() } else { Builder::new_current_thread() };
    builder.worker_threads(1).enable_all().build()
}
