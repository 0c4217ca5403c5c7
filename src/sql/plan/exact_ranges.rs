//! The ranges of an index on an exact table that have all rows which SQLite may find to pass.
//!
//! A virtual table gets values before any affinity is applied. That of a numeric column always is. In other columns a
//! number may be compared as it is, or with the texts that spell numbers.

use super::rows_to_read::{MOST_CHOICES, Sought, apart};
use super::{Comparison, ReadPlan, Sign};
use ddb_model::{ExactType, IndexSpan, KeyRange, Table, Value, Walk};

/// The value that an index is searched for, and whether numeric texts may pass too.
fn comparand(exact: ExactType, sign: Sign, value: &Value) -> Option<(Value, bool)> {
    Some(match (exact, value) {
        _ if exact.is_numeric() => (ExactType::Numeric.store(value.clone()).ok()?, false),
        (ExactType::Text, Value::Int(number)) if sign == Sign::Literal => (Value::Text(number.to_string()), false),
        (_, Value::Int(_) | Value::Float(_)) => (value.clone(), exact == ExactType::Text || sign != Sign::Literal),
        _ => (value.clone(), false),
    })
}

/// The ranges of a plan's comparisons: equalities on the first columns, then perhaps bounds on the next.
struct Ranges {
    /// The entries that pass the equalities so far. Each range begins with their encoded values.
    points: Vec<KeyRange>,
    /// Entries that may pass without having those values.
    loose: Vec<KeyRange>,
}

impl Ranges {
    fn within(&self, spans: &[IndexSpan]) -> Vec<KeyRange> {
        self.points.iter().flat_map(|point| spans.iter().filter_map(|span| span.entries(&point.from))).collect()
    }

    fn add_equality(&mut self, table: &Table, (column, sign): Comparison, sought: &Sought) {
        let read = |value: Option<&Value>| comparand(ExactType::like(column.kind(table)), sign, value?);
        let values: Option<Vec<_>> =
            if sign == Sign::Null { Some(vec![(Value::Null, false)]) } else { sought.values().map(read).collect() };
        let Some(values) = values.filter(|values| values.len() * self.points.len() <= MOST_CHOICES) else {
            return self.loose.append(&mut self.points);
        };
        if values.iter().any(|(_, has_texts)| *has_texts) {
            self.loose.extend(self.within(&[IndexSpan::numeric_texts()]));
        }
        self.points = self.within(
            &values.iter().map(|(value, _)| IndexSpan::point(value, column.is_nocase(table))).collect::<Vec<_>>(),
        );
    }

    fn of(table: &Table, comparisons: &[Comparison], values: &[Sought]) -> Ranges {
        let (mut ranges, mut bounded) = (Ranges { points: vec![KeyRange::default()], loose: Vec::new() }, None);
        let mut has_numeric_texts = false;
        for (&(column, sign), sought) in comparisons.iter().zip(values) {
            if sign.is_equal() {
                ranges.add_equality(table, (column, sign), sought);
                continue;
            }
            let (span, exact) = (bounded.get_or_insert_with(IndexSpan::not_null), ExactType::like(column.kind(table)));
            let bound = sought.values().flatten().next().and_then(|value| comparand(exact, sign, value));
            // In a text column, a number may also count as its text.
            if let Some((bound, has_texts)) =
                bound.filter(|(_, has_texts)| sign != Sign::NotNull && !(*has_texts && exact == ExactType::Text))
            {
                span.narrow(
                    &bound,
                    column.is_nocase(table),
                    matches!(sign, Sign::Less | Sign::AtMost),
                    matches!(sign, Sign::AtMost | Sign::AtLeast),
                );
                has_numeric_texts |= has_texts;
            }
        }
        if let Some(span) = bounded {
            let spans: Vec<IndexSpan> =
                [span].into_iter().chain(has_numeric_texts.then(IndexSpan::numeric_texts)).collect();
            ranges.points = apart(ranges.within(&spans));
        }
        ranges
    }
}

pub(super) fn unordered(table: &Table, comparisons: &[Comparison], values: &[Sought]) -> Vec<KeyRange> {
    let Ranges { points, loose } = Ranges::of(table, comparisons, values);
    apart([points, loose].concat())
}

/// As `index_order::ordered_ranges`.
pub(super) fn ordered(table: &Table, index: usize, plan: &ReadPlan, values: &[Sought]) -> Option<Vec<KeyRange>> {
    let ranges = Some(Ranges::of(table, &plan.bounds, values)).filter(|ranges| ranges.loose.is_empty())?;
    let has_nulls =
        plan.bounds.iter().all(|(_, sign)| sign.is_equal()) && plan.bounds.len() < table.indexes[index].columns.len();
    let mut all = if has_nulls {
        ranges.within(&[IndexSpan::point(&Value::Null, false), IndexSpan::not_null()])
    } else {
        ranges.points
    };
    if plan.walk != Some(Walk::Forward) {
        all.reverse();
    }
    Some(all)
}
