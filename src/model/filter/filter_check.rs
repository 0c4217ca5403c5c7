//! Notices the values that a filter cannot judge, among all that it tests.
//!
//! An application's column can hold anything, so a row may pass or fail a filter only by how it is written. A check hangs
//! on the filter's `Condition`, and so sees each value that any scan, index or view feeds to it, without a pass of its
//! own. It keeps the first doubtful one. Which checks a filter gets depends on its words and on the declaration of its
//! column; only the unit of numeric times comes from a sample.

use std::cmp::Ordering;
use std::ops::RangeInclusive;
use std::sync::OnceLock;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use super::filter_type::FilterType;
use crate::input::{MIN_SECONDS, OrderedAs, is_malformed_time, is_misordered, unknown_unit, whole_number};
use crate::value::{LAST_MS, MAX_NEVER_SECONDS, MAX_SECONDS, MIN_MILLIS, TimeScale, with_affinity};
use crate::{
    Cell, Code, ColumnProfile, ColumnType, Condition, Failure, Filter, Meaning, Op, StoredFormat, Table, TimeFormat,
    Value, ValueRef, excerpt, sql_literal,
};

/// The ranges of numbers that are alike as times: of either unit, seconds, of either unit again, and milliseconds.
const TIME_CLASSES: [RangeInclusive<i64>; 4] =
    [-MAX_SECONDS..=-1_000, 1..=MIN_MILLIS - 1, MIN_MILLIS..=MAX_NEVER_SECONDS, MAX_NEVER_SECONDS + 1..=LAST_MS as i64];

/// The first second of the year 9999. Programs differ in the moment of that year that they store for "never".
const LAST_YEAR: i64 = 253_370_764_800;

/// How much of a value a message shows.
const SHOWN_CHARS: usize = 60;

/// Which values a filter cannot judge.
#[derive(Debug)]
pub(super) enum Rule {
    /// Those that SQLite orders against this bound by accident.
    Order(Value, OrderedAs),
    /// Texts other than `t` and `f`, and blobs, which sort after both booleans.
    BooleanOrder,
    /// Those that are no times. None of them is before, after or equal to a time.
    Times(TimeScale),
    /// Those that are no times, and numbers in another unit than these milliseconds.
    Millis(Value),
    /// Those that fit the column, because a word of the filter only resembles such a value.
    Misfit(ColumnProfile),
    /// Numbers that are read as milliseconds for lack of a sample, and that this condition for seconds judges otherwise.
    UnknownUnit { as_seconds: Condition, now_ms: u64 },
    /// Numbers of either unit that are read as seconds, once the column turns out to have milliseconds too. So it does if
    /// such numbers differ, because an application has only one for "never". `never` is the first of them.
    MixedUnits { has_millis: AtomicBool, never: OnceLock<i64> },
}

impl Rule {
    /// The rule for the values that a normalized filter cannot be compared with.
    pub(super) fn of(filter: &Filter, table: &Table, place: usize) -> Option<Rule> {
        let kind = table.columns[place].kind;
        let meaning = table.meaning(place);
        let text = Value::Text(filter.text.clone());
        let bound = with_affinity(text.clone()).ok();
        let is_number = matches!(bound, Some(Value::Int(_) | Value::Float(_)));
        Some(match (filter.op, kind.for_commands()) {
            (Op::Time(_), _) if is_number => Rule::Millis(bound?),
            (Op::Time(_), _) => Rule::Times(TimeScale::Millis),
            (Op::Typed(filter_type, _), _) if let Some(scale) = filter_type.scale() => Rule::Times(scale),
            (Op::Eq | Op::Ne | Op::In, ColumnType::Variant) if meaning != Meaning::Json => {
                let profile = table.profile(place);
                let is_near_miss = |word: &str| {
                    let value = profile.stored(&Cell::Text(word.into()));
                    word.starts_with(|c: char| c.is_ascii_digit())
                        && value.is_some_and(|value| !profile.is_readable((&value).into()))
                };
                match filter.values().any(is_near_miss) {
                    true => Rule::Misfit(profile),
                    false if meaning.is_time() && is_number => Rule::Order(bound?, OrderedAs::Time),
                    false => return None,
                }
            }
            (op, _) if !op.is_order() => return None,
            (_, ColumnType::Text | ColumnType::Any) if is_malformed_time(&filter.text) => {
                Rule::Order(text, OrderedAs::Text)
            }
            (_, ColumnType::Text | ColumnType::Any | ColumnType::Int | ColumnType::Bytes) => return None,
            _ if !kind.is_dynamic() => return None,
            (_, ColumnType::Bool) => Rule::BooleanOrder,
            _ if meaning.is_time() || meaning == Meaning::TimeOfDay => Rule::Order(bound?, OrderedAs::Time),
            _ => Rule::Order(bound?, OrderedAs::Variant),
        })
    }
}

/// One rule for one filter, with what it has seen so far.
#[derive(Debug)]
pub(super) struct FilterCheck {
    /// The filter as it was typed.
    pub(super) filter: Filter,
    pub(super) place: usize,
    pub(super) rule: Rule,
    /// The first doubtful value, as a message shows it.
    doubtful: OnceLock<String>,
}

impl FilterCheck {
    pub(super) fn new(filter: Filter, place: usize, rule: Rule) -> FilterCheck {
        FilterCheck { filter, place, rule, doubtful: OnceLock::new() }
    }

    /// Notes a value that the filter has tested. `outcome` is `None` if the value has no order beside its bound.
    pub(super) fn observe(&self, value: ValueRef<'_>, outcome: Option<bool>) {
        if let Rule::MixedUnits { has_millis, never } = &self.rule
            && let Some(number) = whole_number(value).filter(|number| !(-MIN_SECONDS..MIN_MILLIS).contains(number))
        {
            let is_another_never = (MIN_MILLIS..LAST_YEAR).contains(&number) && *never.get_or_init(|| number) != number;
            if is_another_never || TimeFormat::of_instant(value) == [TimeFormat::Millis] {
                has_millis.store(true, Relaxed);
            }
        }
        if self.doubtful.get().is_none() && self.is_doubtful(value, outcome) {
            self.doubtful.get_or_init(|| describe(value));
        }
    }

    fn is_doubtful(&self, value: ValueRef<'_>, outcome: Option<bool>) -> bool {
        let tie = if matches!(self.filter.op, Op::Lt | Op::Ge) { Ordering::Greater } else { Ordering::Less };
        let passes = outcome == Some(true);
        match (&self.rule, value) {
            (_, ValueRef::Null) => false,
            (Rule::Order(bound, ordered_as), _) => is_misordered(value, bound, *ordered_as, tie),
            (Rule::BooleanOrder, _) => matches!(value, ValueRef::Bytes(_) | ValueRef::Text(_)) && !is_letter(value),
            (Rule::Times(_), _) if self.filter.op.is_order() => outcome.is_none(),
            (Rule::Times(scale), _) => may_be_time(value) && scale.read(value).is_none(),
            (Rule::Millis(bound), ValueRef::Int(_) | ValueRef::Float(_)) => {
                is_misordered(value, bound, OrderedAs::Time, tie)
            }
            (Rule::Millis(_), _) => TimeScale::Millis.read(value).is_none(),
            (Rule::Misfit(profile), _) => profile.is_readable(value),
            (Rule::UnknownUnit { as_seconds, .. }, _) => has_two_readings(value) && as_seconds.holds(value) != passes,
            (Rule::MixedUnits { .. }, _) => has_two_readings(value),
        }
    }

    /// The numbers of which an index has to show some, besides its smallest and its largest value.
    pub(super) fn number_classes(&self) -> &'static [RangeInclusive<i64>] {
        match self.rule {
            Rule::Times(TimeScale::TimeOfDay | TimeScale::Elapsed) => &[],
            Rule::Times(_) | Rule::Millis(_) => &TIME_CLASSES,
            _ => &[],
        }
    }

    /// Whether a write that would take a doubtful row is refused. `=` and `!=` mean what was typed.
    pub(super) fn guards_writes(&self) -> bool {
        match self.rule {
            Rule::UnknownUnit { .. } => true,
            Rule::Order(..) | Rule::BooleanOrder | Rule::Millis(_) => self.filter.op.is_order(),
            Rule::Times(_) | Rule::Misfit(_) | Rule::MixedUnits { .. } => false,
        }
    }

    /// The refusal of a write that would take a row with this value.
    pub(super) fn refusal(&self, value: ValueRef<'_>) -> Option<Failure> {
        (self.guards_writes() && self.is_doubtful(value, Some(true))).then(|| self.failure(&describe(value)))
    }

    /// The refusal of any write, once a value has shown that the unit matters. It need not have passed.
    pub(super) fn unit_refusal(&self) -> Option<Failure> {
        self.doubtful.get().filter(|_| matches!(self.rule, Rule::UnknownUnit { .. })).map(|value| self.failure(value))
    }

    /// The error about a value that cannot be compared with the filter.
    pub(super) fn failure(&self, value: &str) -> Failure {
        let Filter { column, text, .. } = &self.filter;
        if let Rule::UnknownUnit { now_ms, .. } = self.rule {
            return unknown_unit(column, text, Some(StoredFormat::UnknownUnit), now_ms);
        }
        let message = format!("cannot compare {value} in column \"{column}\" with \"{}\"", excerpt(text, SHOWN_CHARS));
        Failure::new(Code::TypeMismatch, message).hint("write the value as the column stores its own")
    }

    /// The warning about the first doubtful value so far.
    pub(super) fn warning(&self) -> Option<String> {
        let value = self.doubtful.get()?;
        let Failure { message, hint, .. } = self.failure(value);
        Some(match &self.rule {
            Rule::MixedUnits { has_millis, .. } => has_millis.load(Relaxed).then(|| {
                let column = &self.filter.column;
                format!("column \"{column}\" seems to have both seconds and milliseconds; {value} can be either, and counts as seconds")
            })?,
            Rule::UnknownUnit { .. } => {
                format!("{message}; {value} counts as milliseconds{}", hint.map_or(String::new(), |hint| format!(": {hint}")))
            }
            _ if !self.filter.op.is_order() => format!("{message}; such rows count as unequal"),
            Rule::Times(_)  => format!("{message}; such rows are left out"),
            _ => format!("{message}; such rows are in SQLite's order"),
        })
    }
}

/// The type that reads as seconds the numbers that this one reads as milliseconds.
pub(super) fn as_seconds(op: Op) -> Option<Op> {
    match op {
        Op::Typed(FilterType::Millis, op) => Some(Op::Typed(FilterType::Seconds, op)),
        Op::Typed(FilterType::UnboundedMillis, op) => Some(Op::Typed(FilterType::UnboundedSeconds, op)),
        _ => None,
    }
}

fn is_letter(value: ValueRef<'_>) -> bool {
    matches!(value, ValueRef::Text("t" | "f"))
}

/// Whether a value may be a time in a form that cannot be read. Words and small numbers are plainly unequal to any time.
fn may_be_time(value: ValueRef<'_>) -> bool {
    match value {
        ValueRef::Text(text) => text.starts_with(|c: char| c.is_ascii_digit()),
        _ => whole_number(value).is_some_and(|number| (MIN_SECONDS..MIN_MILLIS).contains(&number)),
    }
}

/// Whether a number is one time in seconds, and another in milliseconds.
fn has_two_readings(value: ValueRef<'_>) -> bool {
    let readings = || TimeScale::Millis.read(value).zip(TimeScale::Seconds.read(value));
    whole_number(value).is_some() && readings().is_some_and(|(as_millis, as_seconds)| as_millis != as_seconds)
}

/// The beginning of a value, as SQL writes it.
pub(super) fn describe(value: ValueRef<'_>) -> String {
    let value = match value {
        ValueRef::Text(text) | ValueRef::Json(text) => Value::Text(text.chars().take(SHOWN_CHARS).collect()),
        ValueRef::Bytes(bytes) => Value::Bytes(bytes[..bytes.len().min(SHOWN_CHARS / 2)].into()),
        ValueRef::Null => Value::Null,
        ValueRef::Bool(truth) => Value::Bool(truth),
        ValueRef::Int(number) => Value::Int(number),
        ValueRef::Float(number) => Value::Float(number),
        ValueRef::Decimal(number) => Value::Decimal(number),
    };
    sql_literal(&value)
}
