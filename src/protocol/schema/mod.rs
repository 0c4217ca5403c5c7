//! Columns, indexes and constraints.

pub(crate) mod column_json;
mod constraints;
mod profiles;
mod schema;

pub use constraints::{ForeignKeyInfo, NamedSql};
pub(crate) use constraints::{checks, generated_columns, primary_key, triggers};
pub use profiles::ProfileInfo;
pub use schema::{
    IndexInfo, TypeChange, encode_alter_table, encode_create_index, encode_rename_table, index_path, parse_alter_table,
    parse_create_index,
};
