//! Linearizable reads: the `barrier` shares one `read_index` round among all waiting reads.

mod access_lease;
mod await_applied;
mod barrier;
pub mod blocking;
mod overlap;
mod read_index;

pub(crate) use access_lease::AccessLease;
pub(crate) use barrier::{Barrier, ReadIndexError};
pub(crate) use read_index::missing;
