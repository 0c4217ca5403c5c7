//! Linearizable reads: the `barrier` shares one `read_index` round among all waiting reads.

mod barrier;
pub mod blocking;
mod read_index;

pub(crate) use barrier::{Barrier, ReadIndexError};
pub(crate) use read_index::missing;
