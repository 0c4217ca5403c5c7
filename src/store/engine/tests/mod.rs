//! Tests of the engine and its file.

mod checkpoint;
mod crash;
mod damage;
mod files;
mod free_pages;
mod map;
mod pages;
mod runs;
mod shrink;
mod transaction;

/// Gives the databases of this thread a cache of a few pages, so that a small checkpoint has several commits.
fn shrink_cache() {
    ddb_model::Thresholds { record_bytes: 64, ..ddb_model::Thresholds::NONE }.install();
}
