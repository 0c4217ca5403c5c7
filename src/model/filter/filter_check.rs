//! Notices the values that a filter cannot judge, among all that it tests.
//!
//! An application's column can hold anything, so a row may pass or fail a filter only by how it is written. A check hangs
//! on the filter's `Condition`, and so sees each value that any scan, index or view feeds to it, without a pass of its
//! own. It keeps the first doubtful one. Which checks a filter gets depends on its words and on the declaration of its
//! column, and never on its rows.

use std::cmp::Ordering;
use std::sync::OnceLock;

use super::filter_type::FilterType;
use crate::input::{OrderedAs, is_malformed_time, is_misordered, is_number, is_time};
use crate::value::{TimeScale, with_affinity};
use crate::{
    Cell, Code, ColumnProfile, ColumnType, ExactType, Failure, Filter, Meaning, Op, Table, Value, ValueRef, excerpt,
    sql_literal,
};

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
    /// Numbers beside a time, since only the application knows what they mean. The first one fails the command, whether
    /// it reads or writes.
    NumbersBesideTime { profile: ColumnProfile, now_ms: Option<u64> },
    /// Those that fit the column, because a word of the filter only resembles such a value.
    Misfit(ColumnProfile),
}

impl Rule {
    /// The rule about numbers for a normalized filter, if it would have to read them as times.
    pub(super) fn of_numbers(filter: &Filter, table: &Table, place: usize, now_ms: Option<u64>) -> Option<Rule> {
        let orders_times_of_day = matches!(filter.op, Op::Typed(FilterType::Elapsed, _)) && filter.op.is_order();
        let is_untyped = table.columns[place].kind == ColumnType::Exact(ExactType::Untyped);
        let orders_untyped = is_untyped && filter.op.is_order() && is_time(&filter.text);
        (filter.op.is_on_times() || orders_times_of_day || orders_untyped)
            .then(|| Rule::NumbersBesideTime { profile: table.profile(place), now_ms })
    }

    /// The rule for the values that a normalized filter cannot be compared with.
    pub(super) fn of(filter: &Filter, table: &Table, place: usize) -> Option<Rule> {
        let kind = table.columns[place].kind;
        let meaning = table.meaning(place);
        let text = Value::Text(filter.text.clone());
        let bound = with_affinity(text.clone()).ok();
        let has_number = bound.as_ref().is_some_and(|bound| is_number(bound.into()));
        Some(match (filter.op, kind.for_commands()) {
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
                    false if meaning.is_time() && has_number => Rule::Order(bound?, OrderedAs::Time),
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
    filter: Filter,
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
        if self.doubtful.get().is_none() && self.is_doubtful(value, outcome) {
            self.doubtful.get_or_init(|| describe(value));
        }
    }

    fn is_doubtful(&self, value: ValueRef<'_>, outcome: Option<bool>) -> bool {
        let tie = if matches!(self.filter.op, Op::Lt | Op::Ge) { Ordering::Greater } else { Ordering::Less };
        match (&self.rule, value) {
            (_, ValueRef::Null) => false,
            (Rule::Order(bound, ordered_as), _) => is_misordered(value, bound, *ordered_as, tie),
            (Rule::BooleanOrder, _) => matches!(value, ValueRef::Bytes(_) | ValueRef::Text(_)) && !is_letter(value),
            (Rule::NumbersBesideTime { .. }, _) => is_number(value),
            (Rule::Times(_), _) if self.filter.op.is_order() => outcome.is_none(),
            (Rule::Times(scale), _) => may_be_time(value) && scale.read(value).is_none(),
            (Rule::Misfit(profile), _) => profile.is_readable(value),
        }
    }

    /// Whether a write that would take a doubtful row is refused. `=` and `!=` mean what was typed.
    pub(super) fn guards_writes(&self) -> bool {
        match self.rule {
            Rule::NumbersBesideTime { .. } => true,
            Rule::Order(..) | Rule::BooleanOrder => self.filter.op.is_order(),
            Rule::Times(_) | Rule::Misfit(_) => false,
        }
    }

    /// The refusal of a write that would take a row with this value.
    pub(super) fn refusal(&self, value: ValueRef<'_>) -> Option<Failure> {
        (self.guards_writes() && self.is_doubtful(value, Some(true))).then(|| self.failure(&describe(value)))
    }

    /// Whether a doubtful value fails the command, also if its row has not passed.
    pub(super) fn is_fatal(&self) -> bool {
        matches!(self.rule, Rule::NumbersBesideTime { .. })
    }

    /// The error of the command, once there has been such a value.
    pub(super) fn fatal_failure(&self) -> Option<Failure> {
        self.doubtful.get().filter(|_| self.is_fatal()).map(|value| self.failure(value))
    }

    /// The error about a value that cannot be compared with the filter.
    fn failure(&self, value: &str) -> Failure {
        let Filter { column, text, .. } = &self.filter;
        if let Rule::NumbersBesideTime { profile, now_ms } = &self.rule {
            let time = self.filter.values().find(|word| is_time(word)).unwrap_or(text);
            return profile.refuse_time(time, &format!("it holds the number {value}"), *now_ms);
        }
        let message = format!("cannot compare {value} in column \"{column}\" with \"{}\"", excerpt(text, SHOWN_CHARS));
        Failure::new(Code::TypeMismatch, message).hint("write the value as the column stores its own")
    }

    /// The warning about the first doubtful value so far.
    pub(super) fn warning(&self) -> Option<String> {
        let message = self.failure(self.doubtful.get().filter(|_| !self.is_fatal())?).message;
        Some(match &self.rule {
            _ if !self.filter.op.is_order() => format!("{message}; such rows count as unequal"),
            Rule::Times(_) => format!("{message}; such rows are left out"),
            _ => format!("{message}; such rows are in SQLite's order"),
        })
    }
}

fn is_letter(value: ValueRef<'_>) -> bool {
    matches!(value, ValueRef::Text("t" | "f"))
}

/// Whether a value may be a time in a form that cannot be read. Words are plainly unequal to any time.
fn may_be_time(value: ValueRef<'_>) -> bool {
    matches!(value, ValueRef::Text(text) if text.starts_with(|c: char| c.is_ascii_digit()))
}

/// The beginning of a value, as SQL writes it.
fn describe(value: ValueRef<'_>) -> String {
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
