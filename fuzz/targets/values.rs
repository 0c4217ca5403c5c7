//! Round trips of numbers and texts.

#![no_main]

use ddb_protocol::fuzz::{value, values};

libfuzzer_sys::fuzz_target!(init: ddb_fuzz::seed("values", &values()), |bytes: &[u8]| value(bytes));
