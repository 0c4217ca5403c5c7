//! The JSON functions and operators. No library parses for them, since their results must never change.
//!
//! SQLite accepts JSON5 and its own binary format, which `jsonb` decodes. `minify` turns a document into standard JSON
//! without whitespace. `path` finds values in that text, and `functions` converts them to SQL values.

mod functions;
mod jsonb;
mod minify;
mod path;

pub(super) use functions::{arrow, call};
