//! Segments of the log with arbitrary bytes.

#![no_main]

use ddb_replication::fuzz::{segment, segments};

libfuzzer_sys::fuzz_target!(init: ddb_fuzz::seed("segments", &segments()), |bytes: &[u8]| segment(bytes));
