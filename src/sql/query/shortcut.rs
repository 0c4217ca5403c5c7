//! Answers without a scan: the number of rows in a table, and the minimum and maximum of row ids and indexed columns.
//!
//! SQLite has already prepared the query, so it is valid and its columns have names.

use std::sync::Arc;

use crate::text::Tokens;
use crate::text::words::word;
use crate::values::value;
use ddb_model::{ColumnType, IndexPlan, KeyRange, MAX_INDEXED_BYTES, Order, Table, Value};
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

/// The most tokens of a query that is answered here.
const MAX_TOKENS: usize = 1_000;

/// The words of a query for `answer`; none for a long one.
pub(super) fn words(tokens: &Tokens<'_>) -> Vec<String> {
    let count = if tokens.len() <= MAX_TOKENS { tokens.len() } else { 0 };
    (0..count).map(|at| word(tokens, at).into_owned()).collect()
}

/// The only row of the answer to a query, if it consists of `count(*)`, `min` and `max` over a whole table, and all of
/// them are known without a scan.
pub(super) fn answer(view: &View, words: &[String], has_rows: bool) -> Result<Option<Vec<Value>>, StoreError> {
    let Some((asked, name)) = read(words) else { return Ok(None) };
    let [table] = &view.tables_ignoring_case(&name)[..] else { return Ok(None) };
    let known = |asked: &Asked| match asked {
        Asked::Count => Ok(Some(Value::Int(i64::try_from(view.rows(table)?).unwrap_or(i64::MAX)))),
        Asked::End { .. } if !has_rows => Ok(None),
        Asked::End { column, greatest } => end(view, table, column, *greatest),
    };
    asked.iter().map(known).collect()
}

/// Parses the query into the requested values and its table.
fn read(words: &[String]) -> Option<(Vec<Asked>, String)> {
    let is = |word: &str, own: &str| word.eq_ignore_ascii_case(own);
    let (first, mut rest) = words.split_first()?;
    let mut asked = Vec::new();
    if !is(first, "select") {
        return None;
    }
    loop {
        let [function, open, inside @ ..] = rest else { return None };
        let (argument, close, after) = match inside {
            [_table, dot, argument, close, after @ ..] if dot == "." => (argument, close, after),
            [argument, close, after @ ..] => (argument, close, after),
            _ => return None,
        };
        asked.push(match function.to_ascii_lowercase().as_str() {
            "count" if argument == "*" => Asked::Count,
            "min" => Asked::End { column: argument.clone(), greatest: false },
            "max" => Asked::End { column: argument.clone(), greatest: true },
            _ => return None,
        });
        if open != "(" || close != ")" {
            return None;
        }
        rest = match after {
            [word, _, after @ ..] if is(word, "as") => after,
            after => after,
        };
        match rest {
            [comma, after @ ..] if comma == "," => rest = after,
            [from, table] if is(from, "from") => return Some((asked, table.clone())),
            [from, table, end] if is(from, "from") && end == ";" => return Some((asked, table.clone())),
            _ => return None,
        }
    }
}

/// The minimum or maximum of a column, if it is at an end of the row ids or of an index.
fn end(view: &View, table: &Arc<Table>, name: &str, greatest: bool) -> Result<Option<Value>, StoreError> {
    let sign = if greatest { "-" } else { "" };
    if matches!(crate::transaction::place(table, name), Ok(None)) {
        // Without a type they may be numeric texts, for which a scan gives a warning.
        if table.id_type() == Some(ColumnType::Any) {
            return Ok(None);
        }
        let all = KeyRange::default();
        let first = if greatest { view.range_back(table, &all).next() } else { view.range(table, &all).next() };
        return Ok(Some(first.transpose()?.map_or(Value::Null, |(_, row)| row.id)));
    }
    let mut alike = (0..table.columns.len()).filter(|place| table.columns[*place].name.eq_ignore_ascii_case(name));
    let (Some(place), None) = (alike.next(), alike.next()) else { return Ok(None) };
    let column = &table.columns[place];
    // Other types have a different order in SQL, or are shown differently from how they are stored.
    if table.is_nocase(place)
        || !matches!(
            column.kind.for_commands(),
            ColumnType::Int | ColumnType::Float | ColumnType::Text | ColumnType::Date | ColumnType::Timestamp
        )
    {
        return Ok(None);
    }
    let by = |index: usize| {
        let columns = table.index_columns(&table.indexes[index]);
        let order = columns.iter().map(|column| format!("{sign}{column},")).collect::<String>() + sign + "row_id";
        let order = if table.has_named_rows() { order.rsplit_once(',')?.0 } else { &order };
        let order = Order::parse(table, order).ok()??;
        IndexPlan::of(table, index, &[], Some(&order)).filter(|by| by.ordered)
    };
    let begins = |index: &usize| table.indexes[*index].columns.first() == Some(&column.id);
    let Some(by) = (0..table.indexes.len()).filter(begins).find_map(by) else { return Ok(None) };
    let Some(key) = view.walk(table, &by).next().transpose()? else { return Ok(Some(Value::Null)) };
    let found = view.row(table, &key)?.map(|row| value::as_read(column.kind, &row.values[place]));
    // 0.0 and -0.0 are equal, and SQLite returns the one that it finds first.
    // Long texts with the same beginning are in no order.
    Ok(found.filter(|value| *value != Value::Float(0.0) && value.size() <= MAX_INDEXED_BYTES))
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
            let answer = answer(&view, &words(&Tokens::new(&query, &Default::default()).unwrap()), true).unwrap();
            assert_eq!(answer.is_some(), known, "{query}");
        }
    }
}
