//! Writes of rows: their ids, numbers and foreign keys. Every change goes through `change_row`.

mod auto_numbers;
mod batch_size;
mod by_key;
mod change_row;
mod child_index;
mod children;
mod delete_expired;
mod foreign_keys;
mod import_rows;
mod links;
mod named_rows;
mod new_ids;
mod put_delete_row;
mod row_buffers;
mod transaction;
mod trigger_guard;

pub use batch_size::ExpiryPlan;
pub use by_key::KeyedExecutor;
pub use change_row::IntendedRow;
pub use foreign_keys::ParentChange;

pub(crate) use batch_size::fills_batch;
pub(crate) use child_index::ChildIndexes;
pub(crate) use foreign_keys::{KeyWork, KeyWorkMark};
pub(crate) use links::{LinkCache, Links, check_parent_key};
pub(crate) use row_buffers::RowBuffers;
