//! SQLite's catalog: `sqlite_master`, `sqlite_sequence` and the PRAGMAs that describe tables.
//!
//! Each `relation` is a `vtab`, and a `pragma` becomes a SELECT from one. Its `rows` come from the tables in the reader's
//! `scope`. SQLite itself describes a table, after creating it in a `scratch` database from the user's text, or else from
//! one that `generate` writes. A database for each table keeps the time linear in their number.

pub(crate) mod generate;
pub(crate) mod pragma;
pub(crate) mod relation;
mod rows;
pub(crate) mod scope;
pub(crate) mod scratch;
#[cfg(test)]
mod tests;
pub(crate) mod vtab;

pub use scope::ClusterCatalog;
