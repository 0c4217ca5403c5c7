//! The index planner: which index serves a search, and which of its entries have to be read.
//!
//! The ranges cover every matching row but may include others, so each row is still tested. In a column of type `any`,
//! a literal compares with numbers as a number and with other values as text, so one comparison may need two ranges of
//! an index.

use super::condition::Predicate;
use crate::ExactType;
use crate::schema::BLOB;
use crate::schema::{NULL, NUMBER, TEXT, begin_text, encode_value};
use crate::value::{
    DUMMY_DATE, Literal, MAX_NEVER_SECONDS, MAX_SECONDS, NANOS_PER_HOUR, NANOS_PER_MS, NANOS_PER_SECOND, Number,
    SortKey, TextOrder, TimeScale,
};
use crate::{ColumnType, Condition, IndexState, KeyRange, Order, RowKey, SortPosition, Table, Value, Walk};

/// The most index ranges that one search reads.
const MOST_RANGES: usize = 1_000;

/// How a search uses an index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexPlan {
    /// The index's position in the table.
    pub index: usize,
    /// The ranges to read, in order; they do not overlap.
    pub ranges: Vec<KeyRange>,
    /// The direction in which each range is read.
    pub walk: Walk,
    /// Whether the rows come in the requested order.
    pub ordered: bool,
    /// Whether the rows come in the order of their ids.
    pub by_row_id: bool,
    /// If rows come in an order: the key prefix given by the equality conditions.
    equality_prefix: Vec<u8>,
    /// The number of order-by columns after the prefix.
    order_columns: usize,
    /// Whether entries are unique, so that their key may lack the row id.
    is_unique: bool,
    /// The score: more conditions first, then equality, then order.
    score: usize,
}

impl IndexPlan {
    /// The best index for the search, if any is useful.
    pub fn best(table: &Table, conditions: &[Condition], order: Option<&Order>) -> Option<IndexPlan> {
        let serving = (0..table.indexes.len()).filter_map(|place| IndexPlan::of(table, place, conditions, order));
        // Among equals, the oldest.
        serving.reduce(|best, other| if other.score > best.score { other } else { best })
    }

    /// How the search can use the index at this position, if it can.
    pub fn of(table: &Table, place: usize, conditions: &[Condition], order: Option<&Order>) -> Option<IndexPlan> {
        let index = &table.indexes[place];
        if index.state != IndexState::Ready || index.columns.is_empty() {
            return None;
        }
        let columns: Vec<usize> =
            index.columns.iter().filter_map(|id| table.columns.iter().position(|own| own.id == *id)).collect();
        let mut prefixes = vec![Vec::new()];
        let (mut points, mut singles, mut score) = (0, 0, 0);
        let mut is_unique = index.unique;
        let mut spans = None;
        for column in &columns {
            let tests = || conditions.iter().filter_map(|condition| condition.on_column(*column));
            match tests().filter_map(exactly).min_by_key(Vec::len) {
                Some(exact) if prefixes.len() * exact.len() <= MOST_RANGES => {
                    singles += usize::from(exact.len() == 1 && singles == points);
                    points += 1;
                    is_unique &= exact.iter().all(|bytes| *bytes != [NULL]);
                    score += 100;
                    prefixes =
                        prefixes.iter().flat_map(|p| exact.iter().map(move |e| [p, e.as_slice()].concat())).collect();
                }
                _ => {
                    let kind = table.columns[*column].kind;
                    let narrowed = tests().filter_map(|test| stretches(test, kind)).reduce(|a, b| common(&a, &b));
                    score += if narrowed.is_some() { 10 } else { 0 };
                    spans = narrowed.filter(|spans| prefixes.len() * spans.len() <= MOST_RANGES);
                    break;
                }
            }
        }
        if index.unique && points == columns.len() {
            score += 50;
        }
        let walk = order.and_then(Order::walk).filter(|(by, walk)| {
            let not_null = |column: &usize| table.columns[*column].not_null;
            // Read backwards, nulls come first. Those of the first column are handled separately; other columns must
            // not have any.
            let nulls_last = *walk == Walk::Forward || by.iter().skip(1).all(not_null);
            singles == points && *by == columns[points..] && nulls_last
        });
        let ordered = walk.is_some();
        if score == 0 && !ordered {
            return None;
        }
        let mut ranges: Vec<KeyRange> = match spans {
            None => prefixes.iter().cloned().map(prefix_range).collect(),
            Some(spans) => prefixes.iter().flat_map(|p| spans.iter().map(move |span| behind(p, span))).collect(),
        };
        let by_row_id = points == columns.len() && prefixes.len() == 1;
        let equality_prefix = if by_row_id || ordered { prefixes.swap_remove(0) } else { Vec::new() };
        let (order_columns, walk) = walk.map_or((0, Walk::Forward), |(by, walk)| (by.len(), walk));
        if walk != Walk::Forward {
            ranges = backwards(&ranges, (order_columns > 0).then(|| nulls(&equality_prefix)));
        }
        let score = score + usize::from(ordered);
        Some(IndexPlan {
            index: place,
            ranges,
            walk,
            ordered,
            by_row_id,
            equality_prefix,
            order_columns,
            is_unique,
            score,
        })
    }

    /// The part of the plan after the position `last`, for a search whose rows come in order.
    #[must_use]
    pub fn after(mut self, last: &SortPosition) -> IndexPlan {
        let mut values = self.equality_prefix.clone();
        last.encode(self.order_columns, &mut values);
        let entry = [values.as_slice(), &last.key().0].concat();
        if self.walk == Walk::Forward {
            return self.behind(entry);
        }
        let is_unique = self.is_unique && !last.has_null(self.order_columns);
        let bound = if self.walk == Walk::BackwardByValues || is_unique { values.clone() } else { entry.clone() };
        let nulls = nulls(&self.equality_prefix);
        let among_nulls = self.order_columns > 0 && values.starts_with(&nulls);
        for range in &mut self.ranges {
            let of_nulls = self.order_columns > 0 && range.from >= nulls;
            if of_nulls == among_nulls {
                range.ends_before(bound.clone());
            } else if among_nulls {
                range.to = Some(range.from.clone());
            }
        }
        if self.walk == Walk::BackwardByValues {
            self.ranges.insert(0, KeyRange { from: [entry.as_slice(), &[0]].concat(), to: Some(end(values)) });
        }
        self.ranges.retain(|range| !range.is_empty());
        self
    }

    /// The part of the plan after row `last`, for a search whose rows come by row id.
    #[must_use]
    pub fn after_row(self, last: &RowKey) -> IndexPlan {
        let entry = [self.equality_prefix.as_slice(), &last.0].concat();
        self.behind(entry)
    }

    fn behind(mut self, mut last: Vec<u8>) -> IndexPlan {
        last.push(0);
        for range in &mut self.ranges {
            range.starts_at(last.clone());
        }
        self.ranges.retain(|range| !range.is_empty());
        self
    }
}

impl Condition {
    /// In an index on the column at this position: the entries of each value that can pass, if there is such a list.
    pub fn index_points(&self, column: usize) -> Option<Vec<KeyRange>> {
        Some(exactly(self.on_column(column)?)?.into_iter().map(prefix_range).collect())
    }

    /// Otherwise the ranges with all values that can pass; `None` if unknown.
    pub fn index_spans(&self, column: usize, kind: ColumnType) -> Option<Vec<KeyRange>> {
        Some(stretches(self.on_column(column)?, kind)?.iter().map(|span| behind(&[], span)).collect())
    }
}

/// The prefix of all entries with a null in the next column.
fn nulls(equality_prefix: &[u8]) -> Vec<u8> {
    [equality_prefix, &[NULL]].concat()
}

/// The ranges in reverse order, except that entries from `nulls` on stay last.
fn backwards(ranges: &[KeyRange], nulls: Option<Vec<u8>>) -> Vec<KeyRange> {
    let Some(nulls) = nulls else { return ranges.iter().rev().cloned().collect() };
    let below = ranges.iter().rev().cloned().map(|mut range| {
        range.ends_before(nulls.clone());
        range
    });
    let above = ranges.iter().rev().cloned().map(|mut range| {
        range.starts_at(nulls.clone());
        range
    });
    below.chain(above).filter(|range| !range.is_empty()).collect()
}

/// A range of encoded values of one column.
type Span = (Vec<u8>, Vec<u8>);

/// The entries that begin with `prefix`. A row's key may follow it, and begin with any byte.
fn prefix_range(prefix: Vec<u8>) -> KeyRange {
    KeyRange { to: Some(if prefix.is_empty() { vec![u8::MAX] } else { end(prefix.clone()) }), from: prefix }
}

/// The entries of an index whose leading columns, at these positions, have these values as they are stored.
pub fn equality_range<'v>(table: &Table, values: impl IntoIterator<Item = (usize, &'v Value)>) -> KeyRange {
    let mut prefix = Vec::with_capacity(32);
    for (position, value) in values {
        encode_value(table.columns[position].kind, table.is_nocase(position), value, &mut prefix);
    }
    prefix_range(prefix)
}

/// The entries that begin with `prefix`, followed by a value in `span`.
fn behind(prefix: &[u8], (from, to): &Span) -> KeyRange {
    KeyRange { from: [prefix, from.as_slice()].concat(), to: Some([prefix, to.as_slice()].concat()) }
}

/// The encodings of the only values that can pass; `None` if there is no such list.
fn exactly(test: &Predicate) -> Option<Vec<Vec<u8>>> {
    let mut exact: Vec<Vec<u8>> = match test {
        Predicate::Equal(word) => vec![point(word)?],
        Predicate::In(words) => words.iter().map(point).collect::<Option<_>>()?,
        Predicate::Null(true) => vec![vec![NULL]],
        _ => return None,
    };
    exact.sort_unstable();
    exact.dedup();
    Some(exact)
}

/// The encoding of all values that equal the literal.
fn point(word: &Literal) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    match word {
        Literal::Number(number) | Literal::Untyped { number: Some(number), .. } => number_key(*number, &mut bytes),
        Literal::Bool(truth) => SortKey::Bool(*truth).encode(&mut bytes),
        Literal::Instant(instant) => SortKey::Instant(*instant).encode(&mut bytes),
        // Arrays and objects are equal regardless of the order of their keys.
        Literal::Untyped { json: Some(_), .. }
        | Literal::StoredTime(..)
        | Literal::Time(..)
        | Literal::Truth(_)
        | Literal::NumericId(_) => {
            return None;
        }
        Literal::Text(text) | Literal::Untyped { text, .. } => text_key(text.as_bytes(), &mut bytes),
        Literal::Bytes(own) => text_key(own, &mut bytes),
        Literal::Variant(inner) if matches!(**inner, Literal::Bytes(_)) => bytes = [vec![BLOB], point(inner)?].concat(),
        Literal::Variant(inner) => return point(inner),
    }
    Some(bytes)
}

fn number_key(number: Number, out: &mut Vec<u8>) {
    SortKey::Number(number).encode(out);
}

fn text_key(text: &[u8], out: &mut Vec<u8>) {
    SortKey::of_text(text, TextOrder { nocase: false, is_indexed: true }).encode(out);
}

/// Ranges that include every value that can pass, in order; `None` if unknown.
fn stretches(test: &Predicate, kind: ColumnType) -> Option<Vec<Span>> {
    match test {
        Predicate::Equal(word) if let Some((scale, at)) = time_of(word) => Some(time_spans(scale, Some(at), Some(at))),
        Predicate::Less(word, _) if let Some((scale, at)) = time_of(word) => Some(time_spans(scale, None, Some(at))),
        Predicate::Greater(word, _) if let Some((scale, at)) = time_of(word) => Some(time_spans(scale, Some(at), None)),
        Predicate::In(words) if let Some((scale, _)) = words.iter().find_map(time_of) => {
            let times = words.iter().filter_map(time_of).map(|(_, at)| at);
            let mut spans = time_spans(scale, times.clone().min(), times.max());
            spans.extend(words.iter().filter_map(point).map(|key| (key.clone(), end(key))));
            Some(union(spans))
        }
        Predicate::Less(Literal::Truth(_), _) | Predicate::Greater(Literal::Truth(_), _) => None,
        // Only values with the same first byte can equal an array or object.
        Predicate::Equal(Literal::Untyped { text, json: Some(_), .. }) => Some(vec![beginning(text.get(..1)?)]),
        Predicate::Prefix(text) => match kind {
            ColumnType::Text | ColumnType::Date | ColumnType::Exact(ExactType::Text) => Some(vec![beginning(text)]),
            // A number can begin with any text.
            ColumnType::Variant | ColumnType::Any | ColumnType::Exact(_) => {
                Some(vec![(vec![NUMBER], vec![TEXT]), beginning(text)])
            }
            ColumnType::Int
            | ColumnType::Float
            | ColumnType::Bool
            | ColumnType::Json
            | ColumnType::Timestamp
            | ColumnType::Bytes
            | ColumnType::Decimal(_) => None,
        },
        // Filters take the text of a number for that number, and this index does not.
        Predicate::Less(..) | Predicate::Greater(..) if kind == ColumnType::Exact(ExactType::Untyped) => None,
        // Long texts with the same beginning are in no order, so all of them are read.
        Predicate::Less(word, _) if let Some(start) = long_start(word) => Some(vec![(Vec::new(), end(start))]),
        Predicate::Greater(word, _) if let Some(start) = long_start(word) => {
            Some(vec![(vec![NUMBER], vec![TEXT]), (start, vec![NULL])])
        }
        Predicate::Less(word, equal) => Some(bounded(word, |key| (Vec::new(), if *equal { end(key) } else { key }))),
        Predicate::Greater(word, equal) => Some(bounded(word, |key| (if *equal { key } else { end(key) }, vec![NULL]))),
        Predicate::Null(false) => Some(vec![(Vec::new(), vec![NULL])]),
        _ => None,
    }
}

fn time_of(word: &Literal) -> Option<(TimeScale, i128)> {
    match word {
        Literal::StoredTime(at, _) => Some((TimeScale::Millis, *at)),
        Literal::Time(scale, at) => Some((*scale, *at)),
        _ => None,
    }
}

/// The numbers and the texts that may be times between two others.
fn time_spans(scale: TimeScale, from: Option<i128>, to: Option<i128>) -> Vec<Span> {
    const DAY: i128 = 86_400 * NANOS_PER_SECOND;
    let number = |number: i128| point(&Literal::Number(Number::Int(number as i64))).unwrap_or_default();
    // A float may have been rounded up to the bound.
    let numbers = |unit: i128| {
        let start = from.map_or(vec![NUMBER], |from| number(from.div_euclid(unit) - 1));
        (start, to.map_or(vec![TEXT], |to| number(to.div_euclid(unit) + 1)))
    };
    // A text's date is up to a day off, by its zone.
    let date = |nanos: i128| crate::utc(nanos).map(|text| beginning(&text[..10]));
    let dates = (
        from.and_then(|from| date(from - DAY)).map_or(vec![TEXT], |span| span.0),
        to.and_then(|to| date(to + DAY)).map_or(vec![NULL], |span| span.1),
    );
    let minutes = |prefix: &str| {
        let minute =
            |nanos| beginning(crate::utc(nanos).map_or(String::new(), |text| [prefix, &text[11..16]].concat()));
        (minute(from.unwrap_or(0)).0, minute(to.unwrap_or(DAY - 1)).1)
    };
    let limit = i128::from(MAX_SECONDS);
    let last_seconds = if scale == TimeScale::UnboundedSeconds { MAX_NEVER_SECONDS.into() } else { limit };
    union(match scale {
        TimeScale::Millis | TimeScale::UnboundedMillis => vec![numbers(NANOS_PER_MS), dates],
        TimeScale::Seconds | TimeScale::UnboundedSeconds => vec![
            within(numbers(NANOS_PER_MS), (vec![NUMBER], number(-limit))),
            within(numbers(NANOS_PER_SECOND), (number(-limit), number(last_seconds + 1))),
            within(numbers(NANOS_PER_MS), (number(limit), vec![TEXT])),
            dates,
        ],
        TimeScale::TimeOfDay => vec![minutes(""), minutes(DUMMY_DATE)],
        TimeScale::Elapsed => elapsed_spans(from, to),
    })
}

/// The texts that may be times of day between two others, if those can have any number of hours.
fn elapsed_spans(from: Option<i128>, to: Option<i128>) -> Vec<Span> {
    // Up to here, hours have two digits, and so sort as texts.
    const LAST_SORTED: i128 = 100 * NANOS_PER_HOUR - 1;
    let minute = |prefix: &str, nanos: i128| {
        let minutes = nanos.min(LAST_SORTED) / (60 * NANOS_PER_SECOND);
        beginning(format!("{prefix}{:02}:{:02}", minutes / 60, minutes % 60))
    };
    let to = to.unwrap_or(i128::MAX);
    let mut spans =
        Vec::from(["", DUMMY_DATE].map(|prefix| (minute(prefix, from.unwrap_or(0)).0, minute(prefix, to).1)));
    if to > LAST_SORTED {
        // A third digit sorts before the colon.
        spans.extend((10..100).map(|start| (beginning(format!("{start}0")).0, beginning(format!("{start}:")).0)));
    }
    spans
}

/// The same values, in ranges that are in order and do not overlap.
fn union(mut spans: Vec<Span>) -> Vec<Span> {
    spans.sort_unstable();
    let mut merged: Vec<Span> = Vec::new();
    for (from, to) in spans.into_iter().filter(|(from, to)| from < to) {
        match merged.last_mut() {
            Some((_, end)) if from <= *end => *end = to.max(end.clone()),
            _ => merged.push((from, to)),
        }
    }
    merged
}

/// The encoded beginning of a literal that is too long to have a place in an index.
fn long_start(word: &Literal) -> Option<Vec<u8>> {
    let text = match word {
        Literal::Text(text) | Literal::Untyped { text, .. } => text.as_bytes(),
        Literal::Bytes(bytes) => bytes,
        Literal::Variant(inner) if matches!(**inner, Literal::Bytes(_)) => {
            return Some([vec![BLOB], long_start(inner)?].concat());
        }
        Literal::Variant(inner) => return long_start(inner),
        Literal::Number(_)
        | Literal::Bool(_)
        | Literal::Instant(_)
        | Literal::StoredTime(..)
        | Literal::Time(..)
        | Literal::Truth(_)
        | Literal::NumericId(_) => {
            return None;
        }
    };
    (text.len() > SortKey::TEXT).then(|| beginning(text).0)
}

/// The range that `bound` makes of the literal, for each kind of value that it compares with.
fn bounded(word: &Literal, bound: impl Fn(Vec<u8>) -> Span) -> Vec<Span> {
    let Literal::Untyped { text, number, .. } = word else {
        return point(word).map(bound).into_iter().collect();
    };
    let mut text_bytes = Vec::new();
    text_key(text.as_bytes(), &mut text_bytes);
    let texts = within((vec![TEXT], vec![NULL]), bound(text_bytes));
    let numbers = (vec![NUMBER], vec![TEXT]);
    let numbers = match number {
        None => numbers,
        Some(number) => {
            let mut bytes = Vec::new();
            number_key(*number, &mut bytes);
            within(numbers, bound(bytes))
        }
    };
    vec![numbers, texts]
}

fn within((from, to): Span, (other_from, other_to): Span) -> Span {
    (from.max(other_from), to.min(other_to))
}

/// The range of texts that begin with `text`.
pub(super) fn beginning(text: impl AsRef<[u8]>) -> Span {
    let (text, mut bytes) = (text.as_ref(), Vec::new());
    begin_text(&text[..text.len().min(SortKey::TEXT)], &mut bytes);
    (bytes.clone(), end(bytes))
}

/// The intersection.
fn common(a: &[Span], b: &[Span]) -> Vec<Span> {
    let pairs = a.iter().flat_map(|a| b.iter().map(move |b| within(a.clone(), b.clone())));
    pairs.filter(|(from, to)| from < to).collect()
}

/// The smallest key after all keys that begin with `bytes`.
pub(super) fn end(mut bytes: Vec<u8>) -> Vec<u8> {
    while let Some(last) = bytes.pop() {
        if last < u8::MAX {
            bytes.push(last + 1);
            break;
        }
    }
    bytes
}
