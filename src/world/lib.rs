//! What a node uses from its environment: network, clock, randomness, and threads for slow work.
//!
//! In production this is the operating system. In a simulation (`tests/sim`) everything follows from one seed: a thread
//! that called `simulate` takes its randomness from the seed and runs slow work as tasks of its own runtime, and its
//! nodes get a `World` with a simulated network and clock. The code of a node is the same in both cases.
//!
//! Timers are not included: tokio's are used everywhere, and a simulation controls the time beneath them.

mod clock;
mod environment;
mod network;
mod random;
mod resolver;
mod sockets;
mod tasks;
pub mod threads;

pub use clock::{Clock, WallClock};
pub use ddb_disk::lacks_descriptor;
pub use environment::{Exposure, World};
pub use network::{Dialled, Listener, Network, Origin, Stream, Tcp};
pub use random::{Chance, random_bytes, random_u64, random_uuid, simulate, simulated, time_uuid, time_uuids};
pub use sockets::{SocketGuard, descriptor_shortage, free_sockets, report_descriptor_shortage, set_socket_limit};
pub use tasks::{BlockingHandle, spawn, spawn_blocking, spawn_low_priority};
pub use threads::{is_throttled, stop_throttling, throttle};
