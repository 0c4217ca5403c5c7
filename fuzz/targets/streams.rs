//! Snapshots with arbitrary bytes.

#![no_main]

use ddb_store::fuzz::{stream, streams};

libfuzzer_sys::fuzz_target!(init: ddb_fuzz::seed("streams", &streams()), |bytes: &[u8]| stream(bytes));
