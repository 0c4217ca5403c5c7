//! `unbase64`, by which a parameter becomes a blob: JSON has no bytes.

use rusqlite::types::ValueRef;
use rusqlite::{Connection, Error, Result};

use super::builtins::PURE;
use ddb_model::decode_base64;

pub(super) const NAME: &str = "unbase64";

pub(super) fn register(connection: &Connection) -> Result<()> {
    connection.create_scalar_function(NAME, 1, PURE, |context| match context.get_raw(0) {
        ValueRef::Null => Ok(None),
        value => match value.as_str().ok().and_then(decode_base64) {
            Some(bytes) => Ok(Some(bytes)),
            None => Err(Error::UserFunctionError("the argument of unbase64() is not base64".into())),
        },
    })
}
