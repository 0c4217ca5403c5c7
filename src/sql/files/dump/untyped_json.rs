//! Booleans, arrays and objects in untyped columns, for which SQL has no values.
//!
//! A dump has them as SQLite stores them, followed by a comment that `sqlite3` ignores: `1/*json*/`, `'[2]'/*json*/`. Staging
//! turns such a literal into a blob of that comment and the JSON. An untyped column has no other blobs.

use std::borrow::Cow;

use crate::catalog::generate::literal;
use crate::text::lex;
use ddb_model::{ColumnType, Value};

const MARKER: &str = "/*json*/";

/// The literal of a value in a dump.
pub(super) fn marked_literal(kind: ColumnType, value: &Value) -> String {
    let is_marked = kind == ColumnType::Any && matches!(value, Value::Bool(_) | Value::Json(_));
    literal(kind, value) + if is_marked { MARKER } else { "" }
}

/// An `INSERT` with blobs in place of its marked literals.
pub(super) fn with_blobs(insert: &str) -> Cow<'_, str> {
    if !insert.contains(MARKER) {
        return insert.into();
    }
    let mut staged = String::new();
    let mut copied = 0;
    for (token, _) in lex(insert).filter(|(token, _)| insert[token.end..].starts_with(MARKER)) {
        let json = match &insert[token.clone()] {
            "0" => "'false'",
            "1" => "'true'",
            text => text,
        };
        staged += &insert[copied..token.start];
        staged += &format!("CAST('{MARKER}' || {json} AS BLOB)");
        copied = token.end;
    }
    (staged + &insert[copied..]).into()
}

/// The value that such a blob stands for. Any other stays as it is.
pub(super) fn unmarked(kind: ColumnType, value: Value) -> Value {
    if let (ColumnType::Any, Value::Bytes(blob)) = (kind, &value)
        && let Some(json) = blob.strip_prefix(MARKER.as_bytes())
        && let Ok(parsed) = Value::parse_json(&String::from_utf8_lossy(json))
    {
        return parsed;
    }
    value
}
