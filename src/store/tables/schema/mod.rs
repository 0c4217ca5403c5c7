//! Creates, changes, drops and restores tables.

mod alter_table;
mod create_drop_table;
pub(crate) mod restore;
mod resume_keys;
mod retained_tables;
mod retype;
mod validate_rows;
