//! SQL texts, which are split into statements and cut into clauses.

#![no_main]

use ddb_sql::fuzz::{script, scripts};

libfuzzer_sys::fuzz_target!(init: ddb_fuzz::seed("scripts", &scripts()), |bytes: &[u8]| script(bytes));
