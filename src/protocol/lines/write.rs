//! Writing a row as a line: a flat JSON object or CSV fields, columns in declared order, the row id first if it is not
//! a column.

use super::super::json::{write_text, write_value};
use super::LineFormat;
use ddb_model::{ColumnType, Row, Table, Value, encode_base64};

/// Appends the header of a CSV file.
pub fn write_csv_head(out: &mut Vec<u8>, table: &Table) {
    let own = table.prints_row_id().then_some("row_id");
    for (at, name) in own.into_iter().chain(table.columns.iter().map(|column| column.name.as_str())).enumerate() {
        if at > 0 {
            out.push(b',');
        }
        // The header of an import decides its separator.
        write_csv_field(out, name, b',', name.contains([';', '|']));
    }
    out.push(b'\n');
}

/// Appends a row as a line.
pub fn write_line(out: &mut Vec<u8>, format: LineFormat, table: &Table, row: &Row) {
    let own = table.prints_row_id().then_some(("row_id", ColumnType::Any, &row.id));
    let columns = table.columns.iter().zip(&row.values);
    let cells = own.into_iter().chain(columns.map(|(column, value)| (column.name.as_str(), column.kind, value)));
    if format == LineFormat::Jsonl {
        out.push(b'{');
    }
    for (at, (name, kind, value)) in cells.enumerate() {
        if at > 0 {
            out.push(b',');
        }
        match format {
            // Quoted, as a row that equals the header would be read as one.
            LineFormat::Csv if at == 0 && matches!(value, Value::Text(text) if text == name) => {
                write_csv_field(out, name, b',', true);
            }
            LineFormat::Csv => write_field(out, kind, value),
            LineFormat::Jsonl => {
                write_text(out, name);
                out.push(b':');
                write_value(out, value);
            }
        }
    }
    out.extend_from_slice(if format == LineFormat::Jsonl { b"}\n" } else { b"\n" });
}

fn write_field(out: &mut Vec<u8>, kind: ColumnType, value: &Value) {
    match value {
        Value::Null => {}
        Value::Text(text) if kind != ColumnType::Json => write_csv_text(out, text),
        Value::Bytes(bytes) => write_csv_text(out, &encode_base64(bytes)),
        other => {
            let mut json = Vec::new();
            write_value(&mut json, other);
            write_csv_field(out, &String::from_utf8_lossy(&json), b',', false);
        }
    }
}

/// Appends a text field.
pub fn write_csv_text(out: &mut Vec<u8>, text: &str) {
    write_csv_field(out, text, b',', text.is_empty());
}

/// Appends a field, in quotes if it needs them or if `always` is set.
pub fn write_csv_field(out: &mut Vec<u8>, text: &str, separator: u8, always: bool) {
    let bytes = text.as_bytes();
    // Quoted: what some readers trim, which is a space at either end and a byte-order mark, and `\N`, which means null.
    let edge = bytes.first() == Some(&b' ') || bytes.last() == Some(&b' ');
    let edge = edge || text.starts_with('\u{feff}') || text == "\\N";
    // At the end of a file it would be taken for the end mark of DOS.
    let edge = edge || text.trim_ascii_end().ends_with('\u{1a}');
    let special = |byte: &u8| *byte == separator || matches!(byte, b'"' | b'\n' | b'\r');
    if !always && !edge && !bytes.iter().any(special) {
        out.extend_from_slice(bytes);
        return;
    }
    out.push(b'"');
    for byte in bytes {
        if *byte == b'"' {
            out.push(b'"');
        }
        out.push(*byte);
    }
    out.push(b'"');
}
