//! The ranges of an index that have all rows which SQLite may find to pass a plan's bounds.
//!
//! Each column is searched by the rules of its type. One of ddb's types takes a value as a filter does. An exact column
//! or an expression gets it before any affinity is applied. SQLite always applies a numeric column's affinity. In other
//! columns a number may be compared as it is, or with the texts that spell numbers.

use super::choose_index::{Sign, VtabColumn};
use super::index_order::{index_columns, unfixed};
use super::read_plan::{Comparison, ReadPlan};
use super::rows_to_read::{MOST_CHOICES, Sought, apart, filter};
use ddb_model::{ColumnType, ExactType, IndexSpan, KeyRange, Table, Value, Walk};

/// The encoded values of one column that may pass a comparison.
#[derive(Default)]
struct Passing {
    /// Each of these is one value.
    points: Vec<KeyRange>,
    spans: Vec<KeyRange>,
}

fn nulls() -> KeyRange {
    IndexSpan::point(&Value::Null, false).entries(&[]).unwrap_or_default()
}

fn not_null() -> KeyRange {
    KeyRange { from: Vec::new(), to: Some(nulls().from) }
}

impl Passing {
    /// `None` if any value may pass.
    fn new(table: &Table, (column, sign): Comparison, sought: &Sought, now_ms: u64) -> Option<Passing> {
        let mut passing = Passing::default();
        match (sign, column.kind(table)) {
            (Sign::Null, _) => passing.points.push(nulls()),
            (Sign::NotNull, _) => passing.spans.push(not_null()),
            (_, ColumnType::Exact(exact)) => {
                sought
                    .values()
                    .try_for_each(|value| passing.add_exact(exact, column.is_nocase(table), sign, value?))?;
            }
            (_, kind) => {
                let position = column.position()?;
                for value in sought.values() {
                    let condition = filter(table, column.name(table), sign, value?, now_ms)?.bind(table).ok()?;
                    match condition.index_points(position) {
                        Some(points) => passing.points.extend(points),
                        None => passing.spans.extend(condition.index_spans(position, kind)?),
                    }
                }
            }
        }
        passing.points.sort_unstable_by(|left, right| left.from.cmp(&right.from));
        passing.points.dedup();
        Some(Passing { points: passing.points, spans: apart(passing.spans) })
    }

    fn add_exact(&mut self, exact: ExactType, is_nocase: bool, sign: Sign, value: &Value) -> Option<()> {
        let (value, has_texts) = match (exact, value) {
            _ if exact.is_numeric() => (ExactType::Numeric.store(value.clone()).ok()?, false),
            (ExactType::Text, Value::Int(number)) if sign == Sign::Literal => (Value::Text(number.to_string()), false),
            // The bound may also count as its text.
            (ExactType::Text, Value::Int(_) | Value::Float(_)) if !sign.is_equal() => return None,
            (_, Value::Int(_) | Value::Float(_)) => (value.clone(), exact == ExactType::Text || sign != Sign::Literal),
            _ => (value.clone(), false),
        };
        if has_texts && self.spans.is_empty() {
            self.spans.extend(IndexSpan::numeric_texts().entries(&[]));
        }
        if sign.is_equal() {
            self.points.extend(IndexSpan::point(&value, is_nocase).entries(&[]));
        } else {
            let mut span = IndexSpan::not_null();
            let is_upper = matches!(sign, Sign::Less | Sign::AtMost);
            span.narrow(&value, is_nocase, is_upper, matches!(sign, Sign::AtMost | Sign::AtLeast));
            self.spans.extend(span.entries(&[]));
        }
        Some(())
    }
}

/// The ranges of a plan's comparisons: equalities on the first columns, then perhaps bounds on the next.
#[derive(Default)]
struct Ranges {
    /// The entries that pass the equalities, in order. Each range begins with their encoded values.
    points: Vec<KeyRange>,
    /// The values of the next column, if it is bounded.
    spans: Option<Vec<KeyRange>>,
    /// Entries that may pass without having the values of a point.
    loose: Vec<KeyRange>,
    /// Whether a value may be in more than one place, as the number 7 is in a text column: `'7'` and `'07'`.
    has_spellings: bool,
}

impl Ranges {
    fn new(table: &Table, comparisons: &[Comparison], values: &[Sought], now_ms: u64) -> Ranges {
        let mut ranges = Ranges { points: vec![KeyRange::default()], ..Ranges::default() };
        for (&(column, sign), sought) in comparisons.iter().zip(values) {
            let passing = Passing::new(table, (column, sign), sought, now_ms);
            match passing.filter(|passing| passing.points.len() * ranges.points.len() <= MOST_CHOICES) {
                Some(Passing { points, spans }) if sign.is_equal() => {
                    ranges.has_spellings |= sign != Sign::AnyOf && points.len() > 1;
                    ranges.loose.extend(within(&ranges.points, &spans));
                    ranges.points = within(&ranges.points, &points);
                }
                Some(Passing { spans, .. }) => {
                    ranges.spans = Some(intersection(ranges.spans.as_ref().unwrap_or(&spans), &spans));
                }
                None if sign.is_equal() => ranges.loose.append(&mut ranges.points),
                None => {}
            }
        }
        if let Some(blobs) = blobs_with_prefix(table, comparisons, values) {
            ranges.spans = ranges.spans.map(|spans| apart([spans, vec![blobs]].concat()));
        }
        ranges.has_spellings |= !ranges.loose.is_empty();
        ranges
    }

    fn into_entries(self) -> Vec<KeyRange> {
        let mut entries = if let Some(spans) = &self.spans { within(&self.points, spans) } else { self.points };
        entries.extend(self.loose);
        entries
    }
}

/// SQLite turns `c GLOB 'ab*'` into the bounds `c >= 'ab' AND c < 'ac'`, and `LIKE` likewise. The pattern also matches
/// blobs, which sort after all texts. This is their span, if two bounds have that form.
fn blobs_with_prefix(table: &Table, comparisons: &[Comparison], values: &[Sought]) -> Option<KeyRange> {
    let (column, _) = comparisons.last()?;
    if !matches!(column.kind(table), ColumnType::Exact(_) | ColumnType::Variant) {
        return None;
    }
    let bounds = |wanted: Sign| {
        comparisons.iter().zip(values).filter_map(move |((_, sign), sought)| match sought {
            Sought::One(Some(Value::Text(text))) if *sign == wanted && !text.is_empty() => Some(text.as_bytes()),
            _ => None,
        })
    };
    let (lower, upper) = bounds(Sign::AtLeast)
        .flat_map(|lower| bounds(Sign::Less).map(move |upper| (lower, upper)))
        .find(|(lower, upper)| lower[..lower.len() - 1].eq_ignore_ascii_case(&upper[..upper.len() - 1]))?;
    let mut span = IndexSpan::not_null();
    span.narrow(&Value::Bytes(lower.into()), false, false, true);
    span.narrow(&Value::Bytes(upper.into()), false, true, false);
    span.entries(&[])
}

/// For each point, its entries whose next value is in each of these spans.
fn within(points: &[KeyRange], spans: &[KeyRange]) -> Vec<KeyRange> {
    let join = |point: &KeyRange, span: &KeyRange| KeyRange {
        from: [&point.from[..], &span.from[..]].concat(),
        to: span.to.as_ref().map(|to| [&point.from[..], &to[..]].concat()),
    };
    points.iter().flat_map(|point| spans.iter().map(move |span| join(point, span))).collect()
}

/// The values that are in both lists of spans, each of which has an end.
fn intersection(left: &[KeyRange], right: &[KeyRange]) -> Vec<KeyRange> {
    let common = |left: &KeyRange, right: &KeyRange| {
        let from = std::cmp::max(&left.from, &right.from);
        let to = std::cmp::min(left.to.as_ref()?, right.to.as_ref()?);
        (from < to).then(|| KeyRange { from: from.clone(), to: Some(to.clone()) })
    };
    left.iter().flat_map(|left| right.iter().filter_map(move |right| common(left, right))).collect()
}

/// The ranges in the order of the index; `None` if the values restrict nothing.
pub(super) fn unordered_ranges(
    table: &Table,
    comparisons: &[Comparison],
    values: &[Sought],
    now_ms: u64,
) -> Option<Vec<KeyRange>> {
    Some(apart(Ranges::new(table, comparisons, values, now_ms).into_entries()))
        .filter(|ranges| *ranges != [KeyRange::default()])
}

/// The ranges of a plan's index in the order in which they give its rows; `None` if the rows have to be sorted.
pub(crate) fn ordered_ranges(
    table: &Table,
    index: usize,
    plan: &ReadPlan,
    values: &[Sought],
    now_ms: u64,
) -> Option<Vec<KeyRange>> {
    let mut ranges = Ranges::new(table, &plan.bounds, values, now_ms);
    let columns = index_columns(table, index)?;
    let fixed = plan.bounds.iter().filter(|(_, sign)| sign.is_equal()).count();
    let next = unfixed(table, &columns[..fixed], &plan.order).next().filter(|term| term.column != VtabColumn::RowId);
    let moves_nulls = ranges.spans.is_none() && next.is_some_and(|term| term.has_nulls_first(table));
    if ranges.has_spellings {
        // Rows hardly ever pass with different spellings, so ties alone are not worth a sort.
        let is_plain = plan.order.iter().all(|term| term.is_tie && !term.is_descending)
            && plan.indexed_terms.is_none()
            && !moves_nulls;
        return is_plain.then(|| unordered_ranges(table, &plan.bounds, values, now_ms)).flatten();
    }
    if moves_nulls {
        ranges.spans = Some(vec![nulls(), not_null()]);
    }
    if let Some(spans) = ranges.spans.as_mut().filter(|_| plan.walk != Some(Walk::Forward)) {
        spans.reverse();
    }
    let list = plan.order.iter().find(|term| plan.bounds.contains(&(term.column, Sign::AnyOf)));
    if list.is_some_and(|term| term.is_descending) {
        ranges.points.reverse();
    }
    Some(ranges.into_entries())
}
