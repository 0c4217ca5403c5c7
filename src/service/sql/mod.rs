//! Admits SQL, gives it a thread, and streams the rows of queries.

mod cluster_catalog;
mod inline_sql;
mod memory_backoff;
mod query_permit;
mod remote_integrity;
mod remote_schemas;
mod request_settings;
mod row_encoder;
mod schema_cache;
mod sql;

pub use row_encoder::RowEncoder;

pub(crate) use cluster_catalog::GetUsage;
pub(crate) use inline_sql::{Behavior, Behaviors, TextHash};
pub(crate) use memory_backoff::{wait_for_index, wait_for_memory};
pub(crate) use remote_integrity::CheckIntegrity;
pub(crate) use request_settings::pragmas_of;
pub(crate) use schema_cache::{ListSchemas, SchemaCache};
pub(crate) use sql::{CancelOnDrop, sql_failure};
