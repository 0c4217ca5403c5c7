//! The stores of a node's databases, to which one log is applied.

mod stores;

pub use stores::Stores;
