//! Tests of what writes do to tables.

mod attempts;
mod cascades;
mod checkpoint_bound;
mod child_index;
mod copied_pages;
mod existing_keys;
mod garbage_collection;
mod goldens;
mod grants;
mod imports;
mod indexes;
mod limits;
mod refusals;
mod restore;
mod retype;
