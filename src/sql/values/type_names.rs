//! The column types that the type names of SQL stand for.

use std::borrow::Cow;

use sqlite3_parser::ast::{Expr, Type, TypeSize};

use super::compile_expression::constant;
use crate::errors::refused;
use crate::text::unquoted;
use ddb_model::{ColumnType, ExactType, Failure, Precision, TableKind, Value};

/// The SQL names of column types that SQLite's rules do not give.
const NAMES: [(ColumnType, &[&str]); 10] = [
    (ColumnType::Variant, &["VARIANT"]),
    (ColumnType::Any, &["", "ANY"]),
    (ColumnType::Int, &["SERIAL", "BIGSERIAL", "SMALLSERIAL", "YEAR"]),
    (ColumnType::Bool, &["BOOL", "BOOLEAN"]),
    // A dump has the last one, so that SQLite leaves numbers in it as they are written.
    (ColumnType::Json, &["JSON", "JSONB", "JSON TEXT"]),
    (
        ColumnType::Timestamp,
        &["TIMESTAMP", "TIMESTAMPTZ", "DATETIME", "TIMESTAMP WITH TIME ZONE", "TIMESTAMP WITHOUT TIME ZONE"],
    ),
    (ColumnType::Text, &["UUID", "STRING", "TIME", "ENUM", "SET"]),
    (ColumnType::Date, &["DATE", "STRICT_DATE"]),
    (ColumnType::Bytes, &["BYTEA", "BINARY", "VARBINARY"]),
    (ColumnType::Decimal(None), &["DECIMAL", "NUMERIC", "STRICT_DECIMAL"]),
];

/// SQLite's rules for other names: the first part that one has decides.
const PARTS: [(&str, ColumnType); 8] = [
    ("INT", ColumnType::Int),
    ("CHAR", ColumnType::Text),
    ("CLOB", ColumnType::Text),
    ("TEXT", ColumnType::Text),
    ("BLOB", ColumnType::Bytes),
    ("REAL", ColumnType::Float),
    ("FLOA", ColumnType::Float),
    ("DOUB", ColumnType::Float),
];

/// The names that mean `variant` in a table of release 0.4's kind, as unknown ones do.
const VARIANTS: [&str; 7] = ["DATE", "DATETIME", "TIMESTAMP", "JSON", "JSONB", "DECIMAL", "NUMERIC"];

/// A name that means this type even in a table of release 0.4's kind.
pub(crate) fn strict_name(kind: ColumnType) -> String {
    match kind {
        ColumnType::Timestamp => "TIMESTAMPTZ".into(),
        ColumnType::Date | ColumnType::Decimal(_) => format!("STRICT_{}", declared(kind)),
        _ => declared(kind).into(),
    }
}

/// The type's words in upper case, without quotes.
pub(crate) fn type_name(declared: Option<&Type<'_>>) -> String {
    let words = declared.map_or("", |declared| declared.name).split_whitespace();
    words.map(unquoted).collect::<Vec<_>>().join(" ").to_ascii_uppercase()
}

/// The type of a column in an exact table that is not `STRICT`, by its name in upper case.
pub(crate) fn exact_type(name: &str) -> ExactType {
    match PARTS.iter().find(|(part, _)| name.contains(part)) {
        Some((_, kind)) => ExactType::like(*kind),
        None if name.is_empty() => ExactType::Untyped,
        None if matches!(name, "BOOL" | "BOOLEAN") => ExactType::Boolean,
        None => ExactType::Numeric,
    }
}

/// The type of a column that is declared so.
pub(crate) fn column_type(column: &str, declared: Option<&Type<'_>>, kind: TableKind) -> Result<ColumnType, Failure> {
    let name = type_name(declared);
    if kind == TableKind::Exact {
        return Ok(ColumnType::Exact(exact_type(&name)));
    }
    let named = NAMES.iter().find(|(_, names)| names.contains(&name.as_str())).map(|(kind, _)| *kind);
    let strict = named.or_else(|| PARTS.iter().find(|(part, _)| name.contains(part)).map(|(_, kind)| *kind));
    if kind == TableKind::Legacy && (strict.is_none() || VARIANTS.contains(&name.as_str())) {
        return Ok(ColumnType::Variant);
    }
    let number =
        |size: &Expr<'_>| if let Some(Value::Int(number)) = constant(size) { u32::try_from(number).ok() } else { None };
    let kind = match (strict, declared.and_then(|declared| declared.size.as_ref())) {
        (Some(ColumnType::Decimal(_)), Some(size)) => {
            let (digits, scale) = match size {
                TypeSize::MaxSize(digits) => (number(digits), Some(0)),
                TypeSize::TypeSize(digits, scale) => (number(digits), number(scale)),
            };
            let precision = digits.zip(scale).and_then(|(digits, scale)| Precision::new(digits, scale));
            let what = format!("column \"{column}\" has an invalid precision");
            return precision
                .map(ColumnType::Decimal)
                .ok_or_else(|| refused(what, "write DECIMAL(digits, places), as in DECIMAL(10,2)"));
        }
        (kind, _) => kind,
    };
    let instead = "types are INTEGER, REAL, DECIMAL, TEXT, BLOB, BOOLEAN, TIMESTAMP, DATE and JSON; an exact table takes any name";
    kind.ok_or_else(|| refused(format!("ddb has no type {name}, which column \"{column}\" is to have"), instead))
}

/// The type's name in SQLite. It decides how values are stored, so that numbers in a JSON column stay as written.
pub(crate) fn declared(kind: ColumnType) -> Cow<'static, str> {
    Cow::Borrowed(match kind {
        ColumnType::Any => "",
        ColumnType::Text => "TEXT",
        ColumnType::Int => "INTEGER",
        ColumnType::Float => "REAL",
        ColumnType::Bool => "BOOLEAN",
        ColumnType::Json => "JSON TEXT",
        ColumnType::Timestamp => "TIMESTAMP",
        ColumnType::Date => "DATE",
        ColumnType::Bytes => "BLOB",
        ColumnType::Variant => "VARIANT",
        ColumnType::Exact(exact) => exact.sql(),
        ColumnType::Decimal(_) => return kind.to_string().to_ascii_uppercase().into(),
    })
}
