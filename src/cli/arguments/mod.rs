//! The grammar of the command line, the values in it, and the errors for invalid ones.

mod args;
mod assertions;
mod filter_hints;
mod global;
mod keep;
mod local_time;
mod pasted;
mod session_options;
mod skip;
mod sql_settings;
pub(crate) mod text_file;
mod usage;
pub(crate) mod values;

pub(crate) use args::{Cli, ClientCommand, Command, deepest, grammar, parse};
pub(crate) use assertions::Assertions;
pub(crate) use filter_hints::{filters, warn_of_misfits};
pub(crate) use global::{ColorChoice, Explicit, Global, duration, timeout};
pub(crate) use keep::AmbiguousKeep;
pub(crate) use local_time::{local, moment, resolve_local, time_of_day};
pub(crate) use pasted::{CURLY, is_curly, is_no_break, plain_query};
pub(crate) use session_options::Options;
pub(crate) use skip::SkipUnsupported;
pub(crate) use sql_settings::{SQLITE_TYPES_VARIABLE, SqliteTypes, read_setting, request_settings};
pub(crate) use usage::refusal;
