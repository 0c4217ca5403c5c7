//! The JSON of Hrana 2 and 3 over HTTP, the protocol of libSQL's drivers. Unlike in ddb's own API, unknown fields are ignored.

mod decode;
mod encode;
mod outline;
mod surrogates;

pub use decode::{Condition, Cursor, Pipeline, Request, Sql, Statement, Step, parse_cursor, parse_pipeline};
pub use encode::{Counts, RowFormat, error_code, http_error, write_description, write_error, write_head};
pub use outline::Outline;
