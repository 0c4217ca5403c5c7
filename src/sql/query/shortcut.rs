//! Answers without a scan: the number of rows in a table, and the minimum and maximum of row ids and indexed columns.
//!
//! SQLite has already prepared the query, so it is valid and its columns have names.

use std::sync::Arc;

use super::environment::Environment;
use crate::plan::RowsToRead;
use crate::text::Tokens;
use crate::text::tree::{ExprKind, ResultColumn, Tree};
use crate::values::value;
use ddb_model::{ColumnType, IndexPlan, MAX_INDEXED_BYTES, Order, RowIdPlan, Table, Value, Walk};
use ddb_mutants::{Mutant, on};
use ddb_store::{StoreError, View};

/// A value that a query asks for.
#[derive(Debug, PartialEq)]
enum Asked {
    Count,
    /// The minimum or maximum of a column.
    End {
        column: String,
        greatest: bool,
    },
}

/// A query that consists of `count(*)`, `min` and `max` over a whole table.
pub(super) struct Shortcut {
    asked: Vec<Asked>,
    table: String,
}

impl Shortcut {
    pub(super) fn of(tokens: &Tokens<'_>, tree: &Tree<'_>) -> Option<Shortcut> {
        let (query, select, table) = tree.simple_select()?;
        if query.range.end != select.from[0].range.end {
            return None;
        }
        let asked = |result: &ResultColumn<'_>| {
            let ExprKind::Call(call) = result.value.as_ref()?.kind else { return None };
            match (tokens.name(call.range.start).to_ascii_lowercase().as_str(), call.arguments) {
                _ if !call.is_plain() => None,
                ("count", []) => Some(Asked::Count),
                (name @ ("min" | "max"), [argument]) => Some(Asked::End {
                    column: tokens.name(argument.column()?).to_ascii_lowercase(),
                    greatest: name == "max",
                }),
                _ => None,
            }
        };
        let asked = select.results.iter().map(asked).collect::<Option<_>>()?;
        Some(Shortcut { asked, table: tokens.name(table.name).into() })
    }

    /// The only row of the answer, if all its values are known without a scan.
    pub(super) fn answer(&self, view: &View, env: &Environment) -> Result<Option<Vec<Value>>, StoreError> {
        let [table] = &view.tables_ignoring_case(&self.table)[..] else { return Ok(None) };
        let mut rows = view.cursor(table);
        let record = |reach: RowsToRead, walk: Walk, end: Option<&[u8]>, mutant: Mutant| {
            if let Some(reads) = env.reads.as_ref().filter(|_| !on(mutant)) {
                reads.begin(table, &reach);
                reads.note(table, (reach, walk), std::iter::empty(), end);
            }
        };
        let known = |asked: &Asked| -> Result<Option<Value>, StoreError> {
            let Asked::End { column, greatest } = asked else {
                record(RowsToRead::Rows(RowIdPlan::Scan), Walk::Forward, None, Mutant::CountNotRecorded);
                return Ok(Some(Value::Int(i64::try_from(view.rows(table)?).unwrap_or(i64::MAX))));
            };
            let path = path_to_end(table, column, *greatest).filter(|_| env.remote.is_none());
            let Some((place, reach, walk)) = path else { return Ok(None) };
            reach.clone().open(&mut rows, view, table, walk)?;
            let has_row = rows.advance()?;
            record(reach, walk, if has_row { rows.position() } else { None }, Mutant::ExtremeNotRecorded);
            Ok(match place {
                _ if !has_row => Some(Value::Null),
                None => Some(rows.row()?.1.id),
                Some(place) => {
                    Some(value::as_read(table.columns[place].kind, rows.value(place)?)).filter(is_as_scanned)
                }
            })
        };
        self.asked.iter().map(known).collect()
    }
}

/// Whether a scan would answer with this value from the end of an index.
fn is_as_scanned(value: &Value) -> bool {
    match value {
        // 0.0 and -0.0 are equal, and SQLite returns the one that it finds first.
        Value::Float(0.0) => false,
        // The form of these depends on the client.
        Value::Float(number) => number.is_finite(),
        Value::Bytes(_) => false,
        // Long texts with the same beginning are in no order.
        _ => value.size() <= MAX_INDEXED_BYTES,
    }
}

/// The position of a column (`None` for the id), and the rows that begin with its minimum or maximum.
fn path_to_end(table: &Arc<Table>, name: &str, greatest: bool) -> Option<(Option<usize>, RowsToRead, Walk)> {
    let sign = if greatest { "-" } else { "" };
    if matches!(crate::catalog::place(table, name), Ok(None)) {
        let walk = if greatest { Walk::Backward } else { Walk::Forward };
        // Untyped ids that sort as texts may spell numbers, for which a scan gives a warning.
        let may_warn = table.id_type() == Some(ColumnType::Any) && !table.has_numeric_ids();
        return (!may_warn).then_some((None, RowsToRead::Rows(RowIdPlan::Scan), walk));
    }
    let mut alike = (0..table.columns.len()).filter(|place| table.columns[*place].name.eq_ignore_ascii_case(name));
    let (Some(place), None) = (alike.next(), alike.next()) else { return None };
    let column = &table.columns[place];
    // Other types have a different order in SQL, or are shown differently from how they are stored.
    if table.is_nocase(place)
        || !matches!(
            column.kind.for_commands(),
            ColumnType::Int | ColumnType::Float | ColumnType::Text | ColumnType::Date | ColumnType::Timestamp
        )
    {
        return None;
    }
    let by = |index: usize| {
        let columns = table.index_columns(&table.indexes[index]);
        let order = columns.iter().map(|column| format!("{sign}{column},")).collect::<String>() + sign + "row_id";
        let order =
            if table.has_named_rows() || table.has_ordinary_row_id() { order.rsplit_once(',')?.0 } else { &order };
        let order = Order::parse(table, order).ok()??;
        IndexPlan::of(table, index, &[], Some(&order)).filter(|by| by.ordered)
    };
    let begins = |index: &usize| table.indexes[*index].columns.first() == Some(&column.id);
    let by = (0..table.indexes.len()).filter(begins).find_map(by)?;
    Some((Some(place), RowsToRead::Index(by.index, by.ranges), by.walk))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::query::tests::{TABLES, ask, same, tables_of};

    #[test]
    fn a_shortcut_answers_as_a_scan_does() {
        let indexes: [(&str, &[&str], bool); 6] = [
            ("students", &["age"], false),
            ("students", &["score", "age"], false),
            ("students", &["grade"], false),
            ("students", &["born"], false),
            ("students", &["note"], false),
            ("marks", &["teacher"], false),
        ];
        let (view, plain) = tables_of(&TABLES, &indexes);
        for (items, table, known) in [
            ("count(*)", "students", true),
            ("COUNT( * ) AS n, min(id), max(id)", "Students;", true),
            ("min(age), max(age), min(grade), max(grade)", "students", true),
            ("min(born), max(\"students\".\"born\")", "students", true),
            ("min(age || '.')", "students", false),
            ("min(score)", "students", true),
            // In an index on several columns nulls may come first when read backwards.
            ("max(score)", "students", false),
            ("min(row_id), max(row_id)", "teachers", true),
            ("min(teacher), max(teacher)", "marks", true),
            // For these the index has a different order, or there is none.
            ("max(note)", "students", false),
            ("max(name)", "students", false),
            ("max(id)", "marks", false),
            ("count(age)", "students", false),
            ("count(*) + 1", "students", false),
            ("count(*)", "students, marks", false),
            ("count(*)", "students WHERE age > 20", false),
        ] {
            let query = format!("SELECT {items} FROM {table}");
            same(&view, &plain, &query);
            let scanned = format!("SELECT * FROM ({})", query.trim_end_matches(';'));
            assert_eq!(ask(&view, &query).unwrap().rows, ask(&view, &scanned).unwrap().rows);
            let tokens = Tokens::new(&query, &Default::default()).unwrap();
            let arena = crate::text::tree::Arena::new(&Default::default());
            let shortcut = Shortcut::of(&tokens, &arena.statement(&tokens, tokens.indexes()).unwrap());
            let answer = shortcut.and_then(|shortcut| shortcut.answer(&view, &Environment::default()).unwrap());
            assert_eq!(answer.is_some(), known, "{query}");
        }
    }
}
