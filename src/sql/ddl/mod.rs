//! `CREATE`, `ALTER` and `DROP` of tables, indexes and views.
//!
//! `translate_ddl` translates a declaration with `translate_columns`.
//! `execute_ddl`, `add_constraints` and `indexes` write it to the draft. `source_text` keeps what `sqlite_master`
//! shows.

mod add_constraints;
mod check_rename;
mod convert_constants;
mod create_table_as;
mod describe_ddl;
mod exact_table;
mod execute_ddl;
mod generated_columns;
mod header_field;
mod indexes;
mod redefine_column;
mod rename_in_views;
mod source_text;
mod table_setting;
mod temporary;
mod translate_columns;
pub(crate) mod translate_ddl;
mod unenforced_keys;
mod vector_index;

#[cfg(test)]
mod constraint_tests;
#[cfg(test)]
mod declare_tests;

pub use check_rename::check_rename;

pub(crate) use convert_constants::convert_index;
pub(crate) use create_table_as::parse;
pub(crate) use generated_columns::check_settable;
pub(crate) use indexes::IndexOwners;
pub(crate) use temporary::names_temp_schema;
pub(crate) use translate_columns::{Constraints, column_default};
