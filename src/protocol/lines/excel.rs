//! CSV for spreadsheets: no text is taken for a formula. Unlike plain CSV it is not exact.

use super::write_csv_field;
use ddb_model::{Value, encode_base64};

/// The byte-order mark by which spreadsheets recognize UTF-8.
pub const EXCEL_MARK: &str = "\u{feff}";

/// The text of a field, without quotes.
pub fn excel_text(value: &Value, decimal_comma: bool) -> String {
    match value {
        Value::Null => String::new(),
        Value::Text(text) if is_computed(text, decimal_comma) => format!("'{text}"),
        Value::Text(text) => text.clone(),
        Value::Bytes(bytes) => excel_text(&Value::Text(encode_base64(bytes)), decimal_comma),
        other => {
            let mut json = String::new();
            other.write_json(&mut json);
            if decimal_comma && matches!(other, Value::Float(_) | Value::Decimal(_)) {
                json.replace('.', ",")
            } else {
                json
            }
        }
    }
}

/// Whether a spreadsheet would interpret a text as a formula, or drop its sign. A negative number is safe.
fn is_computed(text: &str, decimal_comma: bool) -> bool {
    let digit = |byte: u8| byte.is_ascii_digit() || byte == b'.' && !decimal_comma;
    let is_number = text.len() > 1 && text.starts_with('-') && text.bytes().skip(1).all(digit);
    text.starts_with(['=', '+', '-', '@', '\t', '\r']) && !is_number
}

/// Appends the beginning of a file with these columns.
pub fn write_excel_head<'a>(out: &mut Vec<u8>, columns: impl Iterator<Item = &'a str>) {
    out.extend_from_slice(EXCEL_MARK.as_bytes());
    write_excel_row(out, &columns.map(|name| Value::Text(name.into())).collect::<Vec<_>>());
}

/// Appends a row.
pub fn write_excel_row<'a>(out: &mut Vec<u8>, row: impl IntoIterator<Item = &'a Value>) {
    for (at, value) in row.into_iter().enumerate() {
        if at > 0 {
            out.push(b',');
        }
        let text = excel_text(value, false);
        write_csv_field(out, &text, b',', text.is_empty() && *value != Value::Null);
    }
    out.push(b'\n');
}
