//! Helpers that the tests of all crates share. No release contains this crate.

pub mod fixtures;
pub mod fuzz;
pub mod schema_changes;
