//! Framed tables; only this file uses comfy-table.

use comfy_table::presets::UTF8_FULL_CONDENSED;
use comfy_table::{Attribute, Cell, CellAlignment, ColumnConstraint, ContentArrangement, Row, Table, Width};

use super::view::value_text;
use super::{Style, escape, prose};
use ddb_model::Value;

/// With fewer characters per column a table is unreadable.
const NARROWEST: usize = 8;

/// A table that fits the terminal: long values are cut, or wrapped if `whole` is set. If the terminal is too narrow,
/// each column gets its own line.
pub(super) fn table(columns: &[String], rows: &[Vec<Value>], null: &str, whole: bool, style: Style) -> String {
    if let Some(width) = style.width
        && usize::from(width) < columns.len() * NARROWEST
        && !rows.is_empty()
    {
        let mut out = String::new();
        prose::lines(&mut out, columns, rows, null, true);
        return out;
    }
    let mut table = Table::new();
    table.load_style(UTF8_FULL_CONDENSED).force_no_tty();
    if style.color {
        table.enforce_styling();
    }
    match style.width {
        Some(width) => table.set_width(width).set_content_arrangement(ContentArrangement::Dynamic),
        None => table.set_content_arrangement(ContentArrangement::Disabled),
    };
    table.set_header(columns.iter().map(|column| Cell::new(escape(column)).add_attribute(Attribute::Bold)));
    for row in rows {
        let mut row = Row::from(row.iter().map(|value| cell(value, null)));
        if !whole && style.width.is_some() {
            row.max_height(1);
        }
        table.add_row(row);
    }
    if let Some(width) = style.width {
        keep_whole(&mut table, columns, rows, usize::from(width));
    }
    table.lines().map(|line| line + "\n").collect()
}

/// Keeps columns of numbers at their full width, and others at least as wide as their names, if there is space: a
/// truncated number would be a different number.
fn keep_whole(table: &mut Table, columns: &[String], rows: &[Vec<Value>], width: usize) {
    let is_number = |value: &Value| matches!(value, Value::Int(_) | Value::Float(_) | Value::Decimal(_));
    let of_numbers = |column: usize| {
        let mut values = rows.iter().filter_map(|row| row.get(column));
        rows.iter().any(|row| row.get(column).is_some_and(is_number))
            && values.all(|value| is_number(value) || *value == Value::Null)
    };
    let widths = table.column_max_content_widths();
    let numbers: Vec<usize> = (0..widths.len()).filter(|column| of_numbers(*column)).collect();
    // Two spaces and a border for each.
    let taken: usize = numbers.iter().map(|column| usize::from(widths[*column]) + 3).sum();
    let others = (0..widths.len()).filter(|column| !numbers.contains(column));
    let named = |column: usize| columns.get(column).map_or(0, |name| name.chars().count()) + 3;
    let constrain = |table: &mut Table, column: usize, constraint| {
        if let Some(column) = table.column_mut(column) {
            column.set_constraint(constraint);
        }
    };
    if taken + others.clone().count() * NARROWEST < width {
        numbers.iter().for_each(|column| constrain(table, *column, ColumnConstraint::ContentWidth));
    }
    if taken + others.clone().map(|column| named(column).max(NARROWEST)).sum::<usize>() < width {
        for column in others {
            let least = u16::try_from(named(column) - 1).unwrap_or(u16::MAX);
            constrain(table, column, ColumnConstraint::LowerBoundary(Width::Fixed(least)));
        }
    }
}

/// The width of the table if nothing is cut.
pub(super) fn natural_width(columns: &[String], rows: &[Vec<Value>], null: &str) -> usize {
    table(columns, rows, null, true, Style::default()).lines().next().map_or(0, |line| line.chars().count())
}

fn cell(value: &Value, null: &str) -> Cell {
    match value {
        Value::Null => Cell::new(null).add_attribute(Attribute::Dim),
        Value::Int(_) | Value::Float(_) | Value::Decimal(_) => {
            Cell::new(value_text(value)).set_alignment(CellAlignment::Right)
        }
        value => Cell::new(escape(&value_text(value))),
    }
}
