//! Finds the cells of clean lines that misfit the profiles of their columns, and words the warnings about them.

use super::convert_cell::{null_hint, spelled};
use super::decimal::Decimal;
use crate::columns::clean_rows;
use crate::options::Options;
use ddb_model::{Cell, ColumnProfile, ColumnType, InputNotice, InputSource, Meaning};
use ddb_protocol::LineFormat;

/// Adds to the warning about a misfit the hint that a strict column would give.
pub fn with_misfit_hint(warning: String, profile: &ColumnProfile, cell: &Cell, format: LineFormat) -> String {
    let Some(word) = cell.as_text() else { return warning };
    let kind = match profile.meaning {
        Meaning::Timestamp => ColumnType::Timestamp,
        Meaning::Date => ColumnType::Date,
        Meaning::Number => ColumnType::Decimal(None),
        _ => ColumnType::Text,
    };
    let hint =
        null_hint(word).or_else(|| spelled(word, false, kind, &mut Decimal::Point, &Options::default()).err()?);
    match (hint, format) {
        (Some(hint), LineFormat::Csv) => format!("{warning}; {hint}"),
        (Some(hint), LineFormat::Jsonl) if hint.contains("--dates") => format!("{warning}; {hint}"),
        // The rows of a workbook arrive as JSON too.
        (Some(hint), LineFormat::Jsonl) => format!("{warning}; unless the file is JSON: {hint}"),
        (None, _) => warning,
    }
}

/// The warning about the first misfit of each column in clean lines.
pub fn find_misfits(profiles: &[ColumnProfile], format: LineFormat, lines: &[u8]) -> Vec<String> {
    let mut unchecked: Vec<&ColumnProfile> = profiles.iter().filter(|profile| profile.can_misfit()).collect();
    let mut warnings = Vec::new();
    for (name, word) in clean_rows(format, lines).flatten() {
        if unchecked.is_empty() {
            break;
        }
        let Some(at) = unchecked.iter().position(|profile| profile.name == name) else { continue };
        let profile = unchecked[at];
        let Some(mut cell) = word.map(Cell::Text).filter(|cell| profile.applies_to(cell)) else { continue };
        if let Some(InputNotice::Misfit(warning)) = profile.convert(&mut cell, InputSource::File, 0) {
            warnings.push(with_misfit_hint(warning, profile, &cell, format));
            unchecked.swap_remove(at);
        }
    }
    warnings
}
