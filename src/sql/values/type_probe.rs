//! Finds out which results of a query are copies of values whose type SQLite lacks.
//!
//! In `json` and untyped columns, `true` and 1 are different values that SQLite sees as the same; so are an array and
//! its text in an untyped one. To tell them apart, a query runs again while such values are shown in another way.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64};

use rusqlite::types::{ToSqlOutput, Value as Owned};

use super::value;
use ddb_model::{ColumnType, Value, ValueRef};

/// Follows an array or object in `Marking::Equivalent`. It is a space for JSON.
const JSON_MARK: char = '\t';

/// How the values are shown.
#[derive(Clone, Copy)]
pub(crate) enum Marking {
    None,
    /// `true` is 1.0, so conditions and orders stay the same. The mark also survives arithmetic.
    Equivalent,
    /// `true` is `'true'`, which only survives a copy.
    Word,
}

/// The marking of a request.
#[derive(Default)]
pub(crate) struct TypeProbe {
    marking: AtomicU8,
    lost_a_type: AtomicBool,
    /// `random()` is a keyed hash of the numbers of the query and of the call, so that another run finds the same rows.
    key: RandomState,
    queries: AtomicU64,
    calls: AtomicU64,
}

impl TypeProbe {
    /// Begins the first run of another query.
    pub(crate) fn next_query(&self) {
        self.queries.fetch_add(1, Relaxed);
        self.lost_a_type.store(false, Relaxed);
        self.run_again(Marking::None);
    }

    /// Begins another run of the same query.
    pub(crate) fn run_again(&self, marking: Marking) {
        self.marking.store(marking as u8, Relaxed);
        self.calls.store(0, Relaxed);
    }

    /// Whether the query was shown such a value.
    pub(crate) fn has_lost_a_type(&self) -> bool {
        self.lost_a_type.load(Relaxed)
    }

    /// The result for the current marking, given one for each `Marking`, or a single one that has no such values.
    pub(crate) fn choose<'r, T>(&self, results: &'r [T]) -> Option<&'r T> {
        if let [only] = results {
            return Some(only);
        }
        self.lost_a_type.store(true, Relaxed);
        results.get(usize::from(self.marking.load(Relaxed)))
    }

    /// The next value of `random()`. As in SQLite, `abs` accepts every one.
    pub(crate) fn random(&self) -> i64 {
        self.key.hash_one((self.queries.load(Relaxed), self.calls.fetch_add(1, Relaxed))).cast_signed().max(-i64::MAX)
    }

    /// Converts a value of a column of type `kind` for SQLite.
    pub(crate) fn shown<'v>(&self, kind: ColumnType, value: ValueRef<'v>) -> ToSqlOutput<'v> {
        if let (ColumnType::Json | ColumnType::Any, ValueRef::Bool(_)) | (ColumnType::Any, ValueRef::Json(_)) =
            (kind, value)
        {
            self.lost_a_type.store(true, Relaxed);
            let is = |marking: Marking| self.marking.load(Relaxed) == marking as u8;
            return ToSqlOutput::Owned(match value {
                ValueRef::Bool(truth) if is(Marking::Equivalent) => Owned::Real(truth.into()),
                ValueRef::Bool(truth) if is(Marking::Word) => Owned::Text(truth.to_string()),
                ValueRef::Json(text) if is(Marking::Equivalent) => Owned::Text(format!("{text}{JSON_MARK}")),
                _ => return value::shown(kind, value),
            });
        }
        value::shown(kind, value)
    }
}

/// Whether a result may be a copy of such a value.
pub(crate) fn is_ambiguous(result: &Value) -> bool {
    matches!(result, Value::Int(0 | 1)) || matches!(result, Value::Text(text) if text.starts_with(['[', '{']))
}

/// Whether a result may be such a boolean that has passed through a JSON function, as in `json_set(doc, '$.a', 1)`.
pub(crate) fn is_ambiguous_json(result: &Value) -> bool {
    matches!(result, Value::Text(text) if text == "0" || text == "1")
}

/// The value that `result` is a copy of, given the same result under both markings. `is_column` says that SQLite took
/// it straight from a column.
pub(crate) fn original(result: &Value, equivalent: &Value, word: Option<&Value>, is_column: bool) -> Option<Value> {
    match (result, equivalent) {
        (Value::Int(number @ (0 | 1)), Value::Float(marked)) if *marked == *number as f64 => {
            let truth = *number == 1;
            (is_column || word == Some(&Value::Text(truth.to_string()))).then_some(Value::Bool(truth))
        }
        (Value::Text(text), Value::Text(marked)) if is_ambiguous_json(result) && *marked == format!("{text}.0") => {
            let truth = text == "1";
            (word == Some(&Value::Text(truth.to_string()))).then_some(Value::Bool(truth))
        }
        (Value::Text(text), Value::Text(marked)) if marked.strip_suffix(JSON_MARK) == Some(text) => {
            Value::parse_json(text).ok().filter(|_| is_ambiguous(result))
        }
        _ => None,
    }
}
