//! Open transactions over Hrana: law L9 under random faults, and scenarios for their locks, failures and shards.
//! `triggers` has their law, and large transactions.

pub(crate) mod failures;
mod locks;
pub(crate) mod random;
mod scenario;
mod shards;
pub(crate) mod triggers;
