//! SQLite's catalog: `sqlite_master`, `sqlite_sequence` and the PRAGMAs that describe tables.
//!
//! Each `relation` is a `vtab`, and a `pragma` becomes a SELECT from one. Its `rows` come from the tables in the reader's
//! `scope`. SQLite itself describes a table, after creating it in a `scratch` database from the user's text, or else from
//! one that `generate` writes. A database for each table keeps the time linear in their number.

mod capabilities;
mod columns;
mod constants;
pub(crate) mod generate;
mod linked_tables;
mod literals;
mod pragma;
mod relation;
mod remote_schemas;
mod rows;
mod scope;
mod scratch;
mod setting;
mod table_setting;
mod usage;
pub(crate) mod vtab;

#[cfg(test)]
mod pragma_tests;
#[cfg(test)]
mod tests;

pub use linked_tables::LinkedTables;
pub use remote_schemas::RemoteSchemas;
pub use scope::ClusterCatalog;
pub use setting::Setting;
pub use usage::ShardUsage;

pub(crate) use columns::{column_of, place};
pub(crate) use generate::NOT_ROW_ID;
pub(crate) use literals::is_mangled;
pub(crate) use pragma::{Pragma, select_for};
pub(crate) use relation::{Kind, Relation, with_module_names, without_module_names};
pub(crate) use scope::Scope;
pub(crate) use scratch::Scratch;
pub(crate) use setting::NAMES;
pub(crate) use table_setting::TableSetting;
pub(crate) use usage::Measure;

#[cfg(test)]
pub(crate) use literals::without_affinity;
