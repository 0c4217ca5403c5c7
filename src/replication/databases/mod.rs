//! The databases to which a group applies its log: what each has for itself, how a request finds it, and how a node opens
//! their stores. `ddb_store::Stores` keeps those in order.

mod database_state;
mod open_stores;
mod registry;

pub(crate) use database_state::DatabaseState;
pub use open_stores::find_damaged_store;
pub(crate) use open_stores::{database_files, level_stores, open_stores};
pub(crate) use registry::Databases;
