//! Tables, rows and indexes in the key space, and the effect of each write on them. These files use get, range, put and
//! delete, and never the file itself.

mod alter_table;
pub(super) mod apply;
mod auto_numbers;
pub(super) mod batch;
pub(super) mod catalog;
pub(super) mod catalog_summary;
pub(super) mod cells;
pub(super) mod change_record;
pub(super) mod change_row;
mod create_drop_table;
pub(super) mod delete_expired;
pub(super) mod detect_conflicts;
mod detect_range_conflicts;
pub(super) mod existing_keys;
mod foreign_keys;
pub(super) mod garbage_collection;
pub(super) mod history;
pub(super) mod idempotency;
mod import_rows;
pub(super) mod index;
pub(super) mod keys;
pub(super) mod limits;
pub(super) mod links;
pub(super) mod new_ids;
mod put_delete_row;
pub(super) mod recorder;
pub(super) mod records;
pub(super) mod restore;
pub(super) mod retype;
pub(super) mod reverse_index_scan;
pub(super) mod script;
pub(super) mod transaction;
pub(super) mod users;
mod validate_rows;
