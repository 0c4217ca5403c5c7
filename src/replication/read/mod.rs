//! Linearizable reads: the `barrier` shares a `read_index` round among the reads that arrive together. Reads at the
//! level `leader` skip it under the `leader_lease`.

mod access_lease;
mod await_applied;
mod barrier;
pub mod blocking;
mod fresh_view;
mod leader_lease;
mod read_index;

pub(crate) use access_lease::AccessLease;
pub(crate) use barrier::{Barrier, ReadIndexError};
pub(crate) use leader_lease::LeaderLease;
pub(crate) use read_index::missing;
