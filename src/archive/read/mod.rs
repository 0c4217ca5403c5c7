//! Reads an archive without a cluster: its periods, its checks, and the backup of a moment.

mod catalog;
mod check;
mod extract;
mod find_revision;
mod memory;
mod moment;
mod replay;

pub use catalog::{Catalog, Period};
pub use extract::Extracted;
pub use moment::{Replayed, Wanted};
pub use replay::ReadProgress;
