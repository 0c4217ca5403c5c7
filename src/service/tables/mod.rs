//! Lists, describes, changes and drops tables.

mod drop_table;
mod table_sizes;
mod tables;

pub(crate) use drop_table::ListDrops;
pub(crate) use table_sizes::SizeCache;
pub(crate) use tables::describe;
