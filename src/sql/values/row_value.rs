//! Packs several values into one, so that a subquery can return a whole row and still runs only once.

use rusqlite::functions::{Context, FunctionFlags};
use rusqlite::types::ValueRef;
use rusqlite::{Connection, Error, Result, ffi};
use serde::{Deserialize, Serialize};

use crate::errors::stopped;
use crate::limits::LENGTH;

/// The SQL function that packs its arguments.
pub(crate) const PACK: &str = "_ddb_pack";

#[derive(Serialize, Deserialize)]
enum Packed<'a> {
    Null,
    Integer(i64),
    Real(f64),
    Text(&'a [u8]),
    Blob(&'a [u8]),
}

/// Registers `PACK`.
pub(crate) fn register(connection: &Connection) -> Result<()> {
    connection.create_scalar_function(PACK, -1, FunctionFlags::SQLITE_UTF8, |context| pack(context))
}

fn pack(context: &Context<'_>) -> Result<Vec<u8>> {
    (0..context.len()).try_fold(Vec::new(), |bytes, at| {
        if bytes.len() > LENGTH as usize {
            return Err(stopped(ffi::SQLITE_TOOBIG));
        }
        let value = match context.get_raw(at) {
            ValueRef::Null => Packed::Null,
            ValueRef::Integer(number) => Packed::Integer(number),
            ValueRef::Real(number) => Packed::Real(number),
            ValueRef::Text(text) => Packed::Text(text),
            ValueRef::Blob(bytes) => Packed::Blob(bytes),
        };
        postcard::serialize_with_flavor(&value, bytes).map_err(|error| Error::UserFunctionError(error.into()))
    })
}

/// An expression for the first row of a SELECT with `width` columns, packed; null if there is none.
pub(crate) fn first_row(select: &str, width: usize) -> String {
    let columns = (1..=width).map(|number| format!("_{number}")).collect::<Vec<_>>().join(", ");
    format!("(WITH _ddb_row({columns}) AS ({select}) SELECT {PACK}({columns}) FROM _ddb_row)")
}

/// The values of a packed row, followed by endless nulls.
pub(crate) fn unpack(packed: ValueRef<'_>) -> impl Iterator<Item = ValueRef<'_>> {
    let mut rest = if let ValueRef::Blob(bytes) = packed { bytes } else { &[] };
    std::iter::repeat_with(move || {
        let (value, after) = postcard::take_from_bytes(rest).unwrap_or((Packed::Null, &[]));
        rest = after;
        match value {
            Packed::Null => ValueRef::Null,
            Packed::Integer(number) => ValueRef::Integer(number),
            Packed::Real(number) => ValueRef::Real(number),
            Packed::Text(text) => ValueRef::Text(text),
            Packed::Blob(bytes) => ValueRef::Blob(bytes),
        }
    })
}
