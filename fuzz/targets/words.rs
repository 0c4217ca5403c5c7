//! Filters, orders, cursors and other query values.

#![no_main]

use ddb_protocol::fuzz::{word, words};

libfuzzer_sys::fuzz_target!(init: ddb_fuzz::seed("words", &words()), |bytes: &[u8]| word(bytes));
