//! Reads the results and the errors of an undo's script. The results are stored with its commit, so a repeated request gets
//! the same numbers without a plan.

use std::collections::BTreeMap;

use super::functions::CORRECT_OR_EDIT;
use ddb_model::{Code, ColumnType, Failure, MAX_KEPT_ANSWER, SqlColumn, SqlResult, Value};

/// What an undo does to the rows of a table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RevertedRows {
    /// The rows that get earlier values back.
    pub changed: u64,
    /// The rows that are deleted.
    pub deleted: u64,
    /// The rows that come back.
    pub restored: u64,
    /// The later rows that get the default of a column that comes back.
    pub defaulted: u64,
    /// The names of the columns whose values return, separated by commas.
    pub columns: String,
}

impl RevertedRows {
    /// The number of all these rows.
    pub fn total(&self) -> u64 {
        self.changed + self.deleted + self.restored + self.defaulted
    }
}

/// What the script of an undo has counted.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct UndoCounts {
    /// The number of its changes to schemas.
    pub schema_changes: u64,
    /// By the names of tables.
    pub tables: BTreeMap<String, RevertedRows>,
}

impl UndoCounts {
    /// Adds up the results of its statements.
    pub fn of(results: &[SqlResult]) -> UndoCounts {
        let mut counts = UndoCounts::default();
        for result in results {
            let values = result.columns.iter().map(|column| column.name.as_str()).zip(result.rows.iter().flatten());
            let mut rows = None;
            for (name, value) in values {
                match (name, value, &mut rows) {
                    ("schema_changes", Value::Int(count), _) => counts.schema_changes = count.unsigned_abs(),
                    ("table_name", Value::Text(table), _) => {
                        rows = Some((table, counts.tables.remove(table).unwrap_or_default()))
                    }
                    ("changed", Value::Int(count), Some((_, rows))) => rows.changed += count.unsigned_abs(),
                    ("deleted", Value::Int(count), Some((_, rows))) => rows.deleted += count.unsigned_abs(),
                    ("restored", Value::Int(count), Some((_, rows))) => rows.restored += count.unsigned_abs(),
                    ("defaulted", Value::Int(count), Some((_, rows))) => rows.defaulted += count.unsigned_abs(),
                    ("columns", Value::Text(names), Some((_, rows))) => rows.columns.clone_from(names),
                    _ => {}
                }
            }
            counts.tables.extend(rows.map(|(table, rows)| (table.clone(), rows)));
        }
        counts
    }
}

/// Adds up the results of an undo's script if they are too large to be stored.
pub(crate) fn fit_answer(results: Vec<SqlResult>) -> Vec<SqlResult> {
    if results.iter().map(SqlResult::bytes).sum::<usize>() <= MAX_KEPT_ANSWER {
        return results;
    }
    let counts = UndoCounts::of(&results);
    let sum = |count: fn(&RevertedRows) -> u64| Value::Int(counts.tables.values().map(count).sum::<u64>() as i64);
    let cells = [
        ("schema_changes", Value::Int(counts.schema_changes as i64)),
        ("table_name", Value::Text("all tables".into())),
        ("changed", sum(|rows| rows.changed)),
        ("deleted", sum(|rows| rows.deleted)),
        ("restored", sum(|rows| rows.restored)),
        ("defaulted", sum(|rows| rows.defaulted)),
    ];
    let (columns, row) = cells.into_iter().map(|(name, value)| (SqlColumn::new(name, ColumnType::Any), value)).unzip();
    vec![SqlResult { columns, rows: vec![row], changed: None }]
}

/// The error of an undo's script, as the refusal of that undo.
pub fn explain_undo_failure(failure: Failure) -> Failure {
    let failure = failure.without_part();
    match failure.code {
        Code::UniqueViolation | Code::RowExists | Code::ForeignKeyViolation => failure.hint(CORRECT_OR_EDIT),
        Code::NotNullViolation | Code::CheckViolation | Code::TypeMismatch => {
            Failure { code: Code::ConditionFailed, ..failure.hint(CORRECT_OR_EDIT) }
        }
        Code::TooLarge => {
            let backup = "a backup may have the earlier tables: ddb restore --table";
            let hint = match failure.hint.as_ref().is_some_and(|hint| hint.contains("transaction_mb")) {
                true => format!("raise transaction_mb on all nodes; otherwise {backup}"),
                false => backup.into(),
            };
            failure.hint(hint)
        }
        _ => failure,
    }
}
