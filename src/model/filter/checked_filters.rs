//! The filters of a command: normalized, bound, and with the checks that tell whether a row passes by accident.
//!
//! A write is refused if it would take such a row. Any other row that a filter examines and cannot judge causes a
//! warning. Apply has to go on comparing as it always has, since such filters are in the logs of earlier releases. So
//! they are checked before.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use super::condition::Predicate;
use super::filter_check::{FilterCheck, Rule, as_seconds, describe};
use super::normalize::time_word;
use crate::input::{OrderedAs, unknown_unit, whole_number};
use crate::value::{Literal, Number, TimeScale, shown};
use crate::{
    Condition, Failure, Filter, Meaning, Refusal, Row, StoredFormat, Table, TimeFormat, Value, ValueRef, excerpt,
    is_date, stored_instant,
};

/// Binds a filter in which `now` means this time; without one, relative times are refused.
fn bind_at(filter: &Filter, table: &Table, now_ms: Option<u64>) -> Result<Condition, Refusal> {
    match now_ms {
        Some(now_ms) => filter.at(table, now_ms).bind(table),
        None => filter.bind(table),
    }
}

/// The filters of a command, ready to judge the rows of one table.
#[derive(Clone, Default)]
pub struct CheckedFilters {
    /// The filters as a write has to carry them.
    pub filters: Vec<Filter>,
    /// The same, bound to the table. They and their clones report the values that they test to `warning`.
    pub conditions: Vec<Condition>,
    /// In which unit each time is compared with numbers.
    pub remarks: Vec<String>,
    /// The checks of times in columns without a format, which may hold no times at all.
    unconfirmed: Vec<Arc<FilterCheck>>,
    /// The filters that order a text column by a word such as `now`, each with its refusal and its column's position.
    relative_bounds: Vec<(Refusal, usize)>,
}

/// The rule about the unit of numbers for a normalized filter, unless its column has milliseconds.
fn unit_rule(filter: &Filter, table: &Table, format: Option<StoredFormat>, now_ms: Option<u64>) -> Option<Rule> {
    match format.and_then(StoredFormat::time) {
        Some(TimeFormat::Millis) => None,
        Some(TimeFormat::Seconds) => filter
            .op
            .is_on_times()
            .then(|| Rule::MixedUnits { has_millis: AtomicBool::new(false), never: Default::default() }),
        _ => {
            let as_seconds = bind_at(&Filter { op: as_seconds(filter.op)?, ..filter.clone() }, table, now_ms).ok()?;
            Some(Rule::UnknownUnit { as_seconds, now_ms: now_ms.unwrap_or_default() })
        }
    }
}

/// Says which number a typed filter's time is, in a column that has numbers.
fn unit_remark(typed: &Filter, format: Option<StoredFormat>, now_ms: Option<u64>) -> Option<String> {
    let unit = format?.time().filter(|unit| matches!(unit, TimeFormat::Millis | TimeFormat::Seconds))?;
    let word = typed.values().next()?;
    let time = now_ms.and_then(|now_ms| crate::relative_time(word, now_ms)).or_else(|| time_word(word))?;
    let number = unit.write_truncated(stored_instant(ValueRef::Text(&time))?)?;
    let column = &typed.column;
    Some(format!(
        "in column \"{column}\", {} is compared as {}, in {unit} since 1970",
        excerpt(word, 60),
        shown(&number)
    ))
}

impl CheckedFilters {
    /// Reads filters for a table. `formats` has the format of each filter's `sampled_column`, or is empty.
    /// Relative times are refused without `now_ms`.
    ///
    /// # Errors
    /// Those of `Filter::bind`.
    pub fn new(
        filters: &[Filter],
        table: &Table,
        formats: &[Option<StoredFormat>],
        now_ms: Option<u64>,
    ) -> Result<CheckedFilters, Failure> {
        let mut checked = CheckedFilters::default();
        for (position, typed) in filters.iter().enumerate() {
            checked.add(typed, table, formats.get(position).copied().flatten(), now_ms)?;
        }
        Ok(checked)
    }

    fn add(
        &mut self,
        typed: &Filter,
        table: &Table,
        format: Option<StoredFormat>,
        now_ms: Option<u64>,
    ) -> Result<(), Failure> {
        table.check_unambiguous(&typed.column)?;
        let filter = typed.normalized(table, format);
        let sampled = typed.sampled_column(table);
        let mut condition = match (bind_at(&filter, table, now_ms), now_ms) {
            (Err(_), Some(now_ms))
                if format.is_none() && sampled.is_some_and(|at| table.meaning(at) == Meaning::Integer) =>
            {
                return Err(unknown_unit(&filter.column, typed.values().next().unwrap_or_default(), None, now_ms));
            }
            (condition, _) => condition?,
        };
        if let Some(place) = filter.place(table).filter(|_| !condition.needs_whole_row()) {
            let rules = [unit_rule(&filter, table, format, now_ms), Rule::of(&filter, table, place)];
            for rule in rules.into_iter().flatten() {
                let check =
                    Arc::new(FilterCheck::new(Filter { column: filter.column.clone(), ..typed.clone() }, place, rule));
                match check.rule {
                    Rule::Times(_) if format.is_none() && filter.op.is_order() => self.unconfirmed.push(check.clone()),
                    Rule::Order(_, OrderedAs::Text) if filter.has_relative_bound() => {
                        self.relative_bounds
                            .push((filter.not_timestamp(table.columns[place].kind.for_commands()), place));
                    }
                    _ => {}
                }
                condition.checks.push(check);
            }
        }
        self.remarks.extend(unit_remark(typed, format, now_ms).filter(|_| filter.op.is_on_times()));
        self.filters.push(filter);
        self.conditions.push(condition);
        Ok(())
    }

    fn checks(&self) -> impl Iterator<Item = &FilterCheck> {
        self.conditions.iter().flat_map(|condition| &condition.checks).map(|check| &**check)
    }

    /// Whether a row passes all filters.
    pub fn passes(&self, row: &Row) -> bool {
        Condition::all_pass(&self.conditions, row)
    }

    /// Whether `refusal` can refuse any row.
    pub fn may_refuse(&self) -> bool {
        self.checks().any(FilterCheck::guards_writes)
    }

    /// The refusal of a write, if this row passes its filters by accident.
    pub fn refusal(&self, row: &Row) -> Option<Failure> {
        if !self.passes(row) {
            return self.unit_refusal();
        }
        let failure = self.checks().find_map(|check| check.refusal(row.values.get(check.place)?.into()))?;
        Some(failure.with_consequence("nothing was written"))
    }

    /// The refusal of a write, if a value so far has passed or failed only by the guess of its unit.
    pub fn unit_refusal(&self) -> Option<Failure> {
        Some(self.checks().find_map(FilterCheck::unit_refusal)?.with_consequence("nothing was written"))
    }

    /// The warning if a filter could not judge one of the values so far.
    pub fn warning(&self) -> Option<String> {
        self.checks().find_map(FilterCheck::warning)
    }

    /// An index hides the values outside its ranges from the checks. These are the searches whose first and last rows
    /// show them enough, each with the position of the filter that has to test those rows.
    pub fn index_probes(&self) -> Vec<(usize, Vec<Condition>)> {
        let mut probes = Vec::new();
        for (position, checked) in self.conditions.iter().enumerate().filter(|(_, own)| !own.checks.is_empty()) {
            let probe = |tests: Vec<Predicate>| {
                let others = self.conditions.iter().filter(|other| other.column() != checked.column()).cloned();
                (position, others.chain(tests.into_iter().map(|test| checked.with_test(test))).collect())
            };
            let number = |number: &i64| Literal::Variant(Box::new(Literal::Number(Number::Int(*number))));
            probes.push(probe(vec![Predicate::Null(false)]));
            for class in checked.checks.iter().flat_map(|check| check.number_classes()) {
                probes.push(probe(vec![
                    Predicate::Greater(number(class.start()), true),
                    Predicate::Less(number(class.end()), true),
                ]));
            }
        }
        probes
    }

    /// Whether `check_relative_times` can refuse any row.
    pub fn orders_text_by_relative_time(&self) -> bool {
        !self.relative_bounds.is_empty()
    }

    /// Refuses a read or a write with a filter such as `until.gt=now` on a text column, if this row has a date there.
    /// The row need not pass, since every date sorts before that word.
    pub fn check_relative_times(&self, row: &Row) -> Result<(), Refusal> {
        let has_date = |place: usize| match row.values.get(place) {
            Some(Value::Text(text)) => text.get(..10).is_some_and(is_date),
            _ => false,
        };
        self.relative_bounds
            .iter()
            .find(|(_, place)| has_date(*place))
            .map_or(Ok(()), |(refusal, _)| Err(refusal.clone()))
    }

    /// The positions of the columns whose values `check_has_times` reads.
    pub fn unconfirmed_columns(&self) -> impl Iterator<Item = usize> {
        self.unconfirmed.iter().map(|check| check.place)
    }

    /// Refuses a time as the bound of a column in which these rows only have numbers that are no times.
    pub fn check_has_times(&self, rows: &[Row]) -> Result<(), Failure> {
        for check in &self.unconfirmed {
            let is_no_time = |value: ValueRef<'_>| {
                let is_time_of_day = matches!(check.rule, Rule::Times(TimeScale::TimeOfDay | TimeScale::Elapsed));
                whole_number(value).is_some() && (is_time_of_day || TimeScale::Millis.read(value).is_none())
            };
            let mut values = rows
                .iter()
                .map(|row| ValueRef::from(&row.values[check.place]))
                .filter(|value| *value != ValueRef::Null);
            if values.clone().all(is_no_time)
                && let Some(first) = values.next()
            {
                return Err(check.failure(&describe(first)));
            }
        }
        Ok(())
    }
}
