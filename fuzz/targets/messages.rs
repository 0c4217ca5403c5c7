//! Messages from peers.

#![no_main]

use ddb_replication::fuzz::{message, messages};

libfuzzer_sys::fuzz_target!(init: ddb_fuzz::seed("messages", &messages()), |bytes: &[u8]| message(bytes));
