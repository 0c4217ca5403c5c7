//! The statements that check, count and write the rows of one table.
//!
//! The checks run before any statement writes. Each is a `CASE`, which alone has an order of evaluation.

use super::merge::Merge;
use super::row_match::{State, any, differ};
use super::script::UndoOptions;
use crate::migration::{Cause, Migration, Pair};
use ddb_model::{Table, Value, quote_if_needed, sql_literal};

/// The statements for a table's rows.
#[derive(Default)]
pub(super) struct RowStatements {
    pub(super) checks: Vec<String>,
    /// They need the table with its old declaration, and empty if it is copied.
    pub(super) writes: Vec<String>,
}

pub(super) fn text(text: &str) -> String {
    sql_literal(&Value::Text(text.into()))
}

/// The positions of the columns that are not generated.
pub(super) fn stored(table: &Table) -> impl Iterator<Item = usize> {
    (0..table.columns.len()).filter(|place| table.generated(*place).is_none())
}

/// A branch of a check.
pub(super) fn refuse(condition: &str, cause: Cause, state: State<'_>, column: Option<&str>) -> String {
    refuse_with(condition, cause, state, &column.map_or("NULL".into(), text))
}

/// The same with an expression in place of the column.
pub(super) fn refuse_with(condition: &str, cause: Cause, state: State<'_>, column: &str) -> String {
    let table = text(&state.table.name);
    format!("WHEN {condition}\n    THEN ddb_refuse('{}', {table}, {column}, {})", cause.name(), state.row_name())
}

/// The FROM of a query, and a WHERE that fails for a row which a branch refuses. A row without the condition `only` is
/// left out before its other tables are joined.
pub(super) fn checked(from: &str, only: Option<&str>, branches: &[String]) -> String {
    let check = (!branches.is_empty()).then(|| format!("CASE\n  {}\n  ELSE 1 END", branches.join("\n  ")));
    match &Vec::from_iter(only.into_iter().chain(check.as_deref()))[..] {
        [] => from.into(),
        conditions => format!("{from}\nWHERE {}", conditions.join(" AND ")),
    }
}

/// A query that counts rows of a table. The names of `counts` are those in `RevertedRows`.
pub(super) fn count(table: &Table, counts: &[(&str, String)], from: &str) -> String {
    let counts: String = counts.iter().map(|(name, count)| format!(",\n  {count} AS {name}")).collect();
    format!("SELECT {} AS table_name{counts}\nFROM {from}", text(&table.name))
}

/// A query that only fails, for a row with this condition.
pub(super) fn refuse_any(from: &str, condition: &str, cause: Cause, state: State<'_>) -> String {
    format!("SELECT count(*) AS checked\nFROM {}", checked(from, None, &[refuse(condition, cause, state, None)]))
}

pub(super) fn count_if(condition: &str) -> String {
    format!("count(*) FILTER (WHERE {condition})")
}

/// An INSERT of these values into their columns. A declared `ON CONFLICT` must not lose rows.
pub(super) fn insert(table: &Table, values: &[(String, String)], from: &str, condition: Option<&str>) -> String {
    let (columns, values): (Vec<&str>, Vec<&str>) = values.iter().map(|(column, value)| (&**column, &**value)).unzip();
    format!(
        "INSERT OR ABORT INTO {} (\n  {}\n)\nSELECT\n  {}\nFROM {from}{}",
        quote_if_needed(&table.name),
        columns.join(",\n  "),
        values.join(",\n  "),
        condition.map_or(String::new(), |condition| format!("\nWHERE {condition}"))
    )
}

/// The values for the old table: its rowid, unless a column has that, and the columns for which there is a value.
pub(super) fn row_values(
    original: State<'_>,
    rowid: Option<String>,
    value: impl Fn(usize) -> Option<String>,
) -> Vec<(String, String)> {
    let old = original.table;
    let rowid = rowid.filter(|_| old.id_column().is_none()).map(|rowid| (original.rowid_name(), rowid));
    let columns =
        stored(old).filter_map(|place| Some((quote_if_needed(&old.columns[place].name).into(), value(place)?)));
    rowid.into_iter().chain(columns).collect()
}

/// The condition that a present row differs from the one that the migration left, or is none of those.
pub(super) fn is_written_since(present: State<'_>, migrated: State<'_>) -> String {
    let changes = stored(present.table).map(|place| differ(&present.column(place), &migrated.column(place)));
    any([migrated.is_missing()].into_iter().chain(changes))
}

pub(super) fn row_statements(
    migration: &Migration,
    pair: &Pair,
    is_copied: bool,
    options: UndoOptions,
) -> RowStatements {
    // The documents for external content are made again from that.
    let has_own_rows = |table: &&Table| table.external_content().is_none();
    match (pair.old.as_deref().filter(has_own_rows), pair.new.as_deref().filter(has_own_rows)) {
        (None, None) => RowStatements::default(),
        (Some(old), None) => {
            let original = State::original(migration, pair, old);
            let count = count(old, &[("restored", "count(*)".into())], &original.source());
            RowStatements { checks: vec![count], writes: vec![insert_original(original)] }
        }
        (None, Some(new)) => {
            let (present, migrated) = (State::present(pair, new), State::migrated(migration, pair, new));
            let from = present.source() + &migrated.join_earlier(present);
            let checks = [
                refuse_any(&from, &is_written_since(present, migrated), Cause::NewTable, present),
                refuse_any(&migrated.source(), &migrated.is_gone_from(present), Cause::DeletedFromNew, migrated),
            ];
            let count = count(new, &[("deleted", "count(*)".into())], &present.source());
            let checks = checks.into_iter().filter(|_| !options.discards_new).chain([count]).collect();
            RowStatements { checks, writes: Vec::new() }
        }
        (Some(old), Some(new)) => {
            let original = State::original(migration, pair, old);
            let (migrated, present) = (State::migrated(migration, pair, new), State::present(pair, new));
            Merge { pair, original, migrated, present, is_copied, options }.statements()
        }
    }
}

pub(super) fn insert_original(original: State<'_>) -> String {
    let values = row_values(original, original.table.has_rowid().then(|| original.rowid()), |place| {
        Some(original.column(place))
    });
    insert(original.table, &values, &original.source(), None)
}
