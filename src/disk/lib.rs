//! Files in one directory, for the log and the store: the real disk, and a simulated one.
//!
//! `Disk` and `File` have only what these need: positioned reads and writes, lengths, and syncs of data and names.
//! `RealDisk` is a directory. `SimDisk` is for tests: it separates *live* from *durable* bytes, loses the difference on
//! a simulated power failure, and fails or is full on demand. The same seed always loses the same bytes.
//!
//! This module does not know what the files contain, and uses no threads and no clocks.

mod failpoint;
mod file;
mod names;
mod nonblocking;
mod real;
mod sim;
mod sim_file;
#[cfg(test)]
mod tests;

pub use failpoint::fail_point;
pub use file::{Disk, File};
pub use nonblocking::{check_completed, check_may_block, consume_budget, is_nonblocking, try_nonblocking};
pub use real::{RealDisk, RealFile, disable_copy_on_write, lacks_descriptor, punch_hole, supports_nonblocking_reads};
pub use sim::SimDisk;
