//! Snapshots with valid checksums and arbitrary contents.

#![no_main]

use ddb_store::fuzz::{content, contents};

libfuzzer_sys::fuzz_target!(init: ddb_fuzz::seed("contents", &contents()), |bytes: &[u8]| content(bytes));
