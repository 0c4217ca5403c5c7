//! The SQL functions of vectors. Each takes a vector as a blob or as text.

use std::borrow::Cow;
use std::ops::Deref;
use std::sync::Arc;

use rusqlite::functions::{Context, FunctionFlags};
use rusqlite::types::{Null, ValueRef};
use rusqlite::{Connection, Error, Result};

use super::distance::distance;
use super::print::vector_text;
use crate::functions::PURE;
use crate::limits::{HeapCharge, LONG_VALUE};
use ddb_model::{self as model, DIMENSION_BYTES, Metric, VECTOR_INDEX_MARKER, VectorError, parse_vector, vector_blob};

pub(crate) const NAMES: [&str; 5] =
    ["vector", "vector32", "vector_extract", "vector_distance_cos", "vector_distance_l2"];

/// The hint for other formats, functions and modules of vectors.
pub(crate) const HINT: &str = "ddb keeps vectors as blobs of 32-bit floats: declare a column F32_BLOB(n), fill it with \
                               vector32(), and compare by vector_distance_cos() or vector_distance_l2()";

/// Registers one of `NAMES`. A call with a long vector first asks `check_cancelled` whether its request has ended.
pub(crate) fn register(
    connection: &Connection,
    name: &'static str,
    check_cancelled: impl Fn() -> Result<()> + Send + 'static,
) -> Result<()> {
    let check = move |context: &Context<'_>| {
        let is_long = |at| context.get_raw(at).as_bytes().is_ok_and(|bytes| bytes.len() > LONG_VALUE);
        if (0..context.len()).any(is_long) { check_cancelled() } else { Ok(()) }
    };
    match name {
        "vector" | "vector32" => connection.create_scalar_function(name, 1, PURE, move |context| {
            check(context)?;
            Ok(blob_of(context.get_raw(0)).map_err(invalid)?.into_owned())
        }),
        "vector_extract" => connection.create_scalar_function(name, 1, PURE, move |context| {
            check(context)?;
            Ok(vector_text(&blob_of(context.get_raw(0)).map_err(invalid)?))
        }),
        _ => {
            let metric = if name == "vector_distance_l2" { Metric::L2 } else { Metric::Cosine };
            connection.create_scalar_function(name, 2, PURE, move |context| {
                check(context)?;
                measure(context, metric)
            })
        }
    }
}

/// Lets SQLite itself create a vector index, where it only describes or stages a table.
pub(crate) fn register_marker(connection: &Connection) -> Result<()> {
    connection.create_scalar_function(VECTOR_INDEX_MARKER, -1, PURE | FunctionFlags::SQLITE_INNOCUOUS, |_| Ok(Null))
}

/// The blob of one of SQLite's values, whose texts need not be UTF-8.
pub(super) fn blob_of(value: ValueRef<'_>) -> Result<Cow<'_, [u8]>, VectorError> {
    vector_blob(match value {
        ValueRef::Text(text) => return parse_vector(text).map(Cow::Owned),
        ValueRef::Blob(blob) => model::ValueRef::Bytes(blob),
        ValueRef::Integer(number) => model::ValueRef::Int(number),
        ValueRef::Real(number) => model::ValueRef::Float(number),
        ValueRef::Null => model::ValueRef::Null,
    })
}

fn measure(context: &Context<'_>, metric: Metric) -> Result<Option<f64>> {
    let left = Argument::of(context, 0)?;
    let right = Argument::of(context, 1)?;
    if left.len() != right.len() {
        let lengths = format!("{} != {}", left.len() / DIMENSION_BYTES, right.len() / DIMENSION_BYTES);
        let message = format!("vector_distance: vectors must have the same length: {lengths}");
        return Err(Error::UserFunctionError(message.into()));
    }
    Ok(distance(metric, &left, &right))
}

fn invalid(error: VectorError) -> Error {
    Error::UserFunctionError(error.into())
}

/// The blob of a text. SQLite keeps it from row to row if the text is constant.
struct ParsedText {
    blob: Vec<u8>,
    _charge: HeapCharge,
}

enum Argument<'v> {
    Blob(Cow<'v, [u8]>),
    Text(Arc<ParsedText>),
}

impl<'v> Argument<'v> {
    fn of(context: &'v Context<'_>, at: u8) -> Result<Argument<'v>> {
        let value = context.get_raw(at.into());
        let ValueRef::Text(text) = value else { return blob_of(value).map(Argument::Blob).map_err(invalid) };
        if let Some(parsed) = context.get_aux(at.into())? {
            return Ok(Argument::Text(parsed));
        }
        let blob = parse_vector(text).map_err(invalid)?;
        let _charge = HeapCharge::new(blob.capacity())?;
        context.set_aux(at.into(), ParsedText { blob, _charge }).map(Argument::Text)
    }
}

impl Deref for Argument<'_> {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            Argument::Blob(blob) => blob,
            Argument::Text(parsed) => &parsed.blob,
        }
    }
}
