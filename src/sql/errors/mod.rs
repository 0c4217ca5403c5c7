//! The errors of SQL, and ddb's errors in SQLite's words for drivers.

mod error;
mod sqlite_messages;
mod unsupported;

pub use error::{SqlError, late, only_reading};
pub use sqlite_messages::in_sqlite_words;

pub(crate) use error::{ATTACH, ATTACH_HINT, FUNCTION_HINT, LOAD_EXTENSION, SCHEMA, shown};
pub(crate) use error::{
    Location, at_statement, bad, ended, in_whole_text, invalid, located, mistake, rowid_hint, said, stopped,
};
pub(crate) use sqlite_messages::not_unique;
pub(crate) use unsupported::{refused, refused_as};
