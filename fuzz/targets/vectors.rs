//! Texts and blobs that are taken for vectors.

#![no_main]

use ddb_sql::fuzz::{vector, vectors};

libfuzzer_sys::fuzz_target!(init: ddb_fuzz::seed("vectors", &vectors()), |bytes: &[u8]| vector(bytes));
