//! Import, export and dumps.

mod doubtful_files;
mod dump_round_trip;
mod dump_triggers;
mod files;
mod import;
mod irregular_files;
mod later_files;
mod long_integers;
mod ordinary_files;
mod pasted_hints;
mod saved_text;
mod sqlite_files;
