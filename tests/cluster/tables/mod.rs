//! Tables: schemas, keys, defaults, views and expiry.

mod cascades;
mod computed_defaults;
mod expiry;
mod generated_columns;
mod large_defaults;
mod primary_keys;
mod schema;
mod schemas;
mod sqlite_types;
mod views;
