//! The filters of a command: normalized, bound, and with the checks that tell whether a row passes by accident.
//!
//! A write is refused if it would take such a row, and any command fails if it has to compare a time with a number. Any
//! other row that a filter examines and cannot judge causes a warning. Apply has to go on comparing as it always has,
//! since such filters are in the logs of earlier releases. So they are checked before.

use std::sync::Arc;

use super::condition::Predicate;
use super::filter_check::{FilterCheck, Rule};
use crate::input::OrderedAs;
use crate::value::Literal;
use crate::{Condition, Failure, Filter, Refusal, Row, StoredFormat, Table, Value, is_date};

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
    /// The filters that order a text column by a word such as `now`, each with its refusal and its column's position.
    relative_bounds: Vec<(Refusal, usize)>,
}

impl Condition {
    /// The error of a command, once one of its conditions has had to compare a time with a number. What they have said of
    /// that row counts for nothing.
    pub fn failure_of(conditions: &[Condition]) -> Option<Failure> {
        conditions.iter().flat_map(|condition| &condition.checks).find_map(|check| check.fatal_failure())
    }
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
        let mut condition = bind_at(&filter, table, now_ms)
            .map_err(|refusal| typed.refuse_time_for_integer(table, now_ms).unwrap_or_else(|| refusal.into()))?;
        if let Some(place) = filter.place(table).filter(|_| !condition.needs_whole_row()) {
            let rules = [Rule::of_numbers(&filter, table, place, now_ms), Rule::of(&filter, table, place)];
            for rule in rules.into_iter().flatten() {
                let check =
                    Arc::new(FilterCheck::new(Filter { column: filter.column.clone(), ..typed.clone() }, place, rule));
                if matches!(check.rule, Rule::Order(_, OrderedAs::Text)) && filter.has_relative_bound() {
                    self.relative_bounds.push((filter.not_timestamp(table.columns[place].kind.for_commands()), place));
                }
                condition.checks.push(check);
            }
        }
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
        let refusal = |check: &FilterCheck| check.refusal(row.values.get(check.place)?.into());
        let failure = if self.passes(row) { self.checks().find_map(refusal) } else { self.failure() };
        Some(failure?.with_consequence("nothing was written"))
    }

    /// As `Condition::failure_of`.
    pub fn failure(&self) -> Option<Failure> {
        Condition::failure_of(&self.conditions)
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
            probes.push(probe(vec![Predicate::Null(false)]));
            if checked.checks.iter().any(|check| check.is_fatal()) {
                // Only numbers sort before the empty text.
                let empty = Literal::Variant(Box::new(Literal::Text(String::new())));
                probes.push(probe(vec![Predicate::Less(empty, false)]));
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
}
