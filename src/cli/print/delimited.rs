//! CSV and TSV output. Null is an empty field in both; in CSV an empty text is `""`.

use super::Style;
use super::escape;
use super::view::value_text;
use ddb_model::Value;
use ddb_protocol::{EXCEL_MARK, excel_text, write_csv_field};

/// The header of a CSV file.
pub(super) fn csv_head(columns: &[String]) -> String {
    let mut out = String::new();
    write(&mut out, &[names(columns)], b',', |_, name| (value_text(name), false));
    out
}

fn names(columns: &[String]) -> Vec<Value> {
    columns.iter().cloned().map(Value::Text).collect()
}

/// Appends rows as in RFC 4180, but with `\n` at the end of lines.
pub(super) fn csv(out: &mut String, columns: &[String], rows: &[Vec<Value>], terminal: bool) {
    write(out, rows, b',', |at, value| {
        let text = value_text(value);
        // Quoted, as a row that equals the header would be read as one.
        let repeats = at == 0 && columns.first() == Some(&text);
        let quoted = repeats || text.is_empty() && *value != Value::Null;
        (if terminal { escape(&text).into_owned() } else { text }, quoted)
    });
}

/// The header of a CSV file for spreadsheets.
pub(super) fn excel_head(columns: &[String], style: Style) -> String {
    let mut out = String::from(if style.terminal { "" } else { EXCEL_MARK });
    excel(&mut out, &[names(columns)], style);
    out
}

/// Appends rows for spreadsheets: texts are not interpreted as formulas, and numbers have the local decimal separator.
pub(super) fn excel(out: &mut String, rows: &[Vec<Value>], style: Style) {
    write(out, rows, if style.decimal_comma { b';' } else { b',' }, |_, value| {
        let text = excel_text(value, style.decimal_comma);
        let is_empty_text = text.is_empty() && *value != Value::Null;
        (if style.terminal { escape(&text).into_owned() } else { text }, is_empty_text)
    });
}

/// Appends rows; `field` gives the text of each field, and whether it always needs quotes.
fn write(out: &mut String, rows: &[Vec<Value>], separator: u8, field: impl Fn(usize, &Value) -> (String, bool)) {
    let mut bytes = Vec::new();
    for row in rows {
        for (at, value) in row.iter().enumerate() {
            if at > 0 {
                bytes.push(separator);
            }
            let (text, quoted) = field(at, value);
            write_csv_field(&mut bytes, &text, separator, quoted);
        }
        bytes.push(b'\n');
    }
    out.push_str(&String::from_utf8_lossy(&bytes));
}

/// The header of a TSV file.
pub(super) fn tsv_head(columns: &[String]) -> String {
    let mut out = String::new();
    tsv(&mut out, &[names(columns)]);
    out
}

/// Appends rows with tabs, line breaks and backslashes escaped, so that each row is one line.
pub(super) fn tsv(out: &mut String, rows: &[Vec<Value>]) {
    for row in rows {
        for (at, value) in row.iter().enumerate() {
            if at > 0 {
                out.push('\t');
            }
            let text = value_text(value).replace('\\', "\\\\");
            let text = escape(&text);
            // Some readers would search for the end of a quote that begins a field.
            if text.trim_start_matches(' ').starts_with('"') {
                out.push_str(&format!("\"{}\"", text.replace('"', "\"\"")));
            } else {
                out.push_str(&text);
            }
        }
        out.push('\n');
    }
}

/// Appends rows as plain values with tabs between them.
pub(super) fn raw(out: &mut String, rows: &[Vec<Value>]) {
    for row in rows {
        out.push_str(&row.iter().map(value_text).collect::<Vec<_>>().join("\t"));
        out.push('\n');
    }
}
