//! Reads an archive without a cluster: its periods, its checks, and the backup of a moment.

mod catalog;
mod check;
mod extract;
mod memory;
mod replay;

pub use catalog::{Catalog, Period};
pub use extract::Extracted;
pub use replay::ReadProgress;
