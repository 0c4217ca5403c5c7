//! Records of the log, in valid batches.

#![no_main]

use ddb_replication::fuzz::{log, records};

libfuzzer_sys::fuzz_target!(init: ddb_fuzz::seed("records", &records()), |bytes: &[u8]| log(bytes));
