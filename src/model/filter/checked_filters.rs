//! The filters of a command: normalized, bound, and with the checks that tell whether a row passes by accident.
//!
//! A write is refused if it would take such a row, and a read warns. Apply has to go on comparing as it always has,
//! since such filters are in the logs of earlier releases. So they are checked before.

use std::cmp::Ordering;

use super::filter_type::FilterType;
use crate::value::{TimeScale, is_relative_time};
use crate::{
    Cell, Code, ColumnProfile, ColumnType, Condition, Failure, Filter, Meaning, NEWEST_EDITION, Op, OrderedAs, Refusal,
    Row, SAMPLE_VALUES, StoredFormat, Table, Value, excerpt, is_date, is_misordered, sql_literal,
};

/// What filters depend on besides their table.
#[derive(Clone, Copy)]
pub struct FilterContext {
    /// The cluster's edition for a write, and the newest for a read.
    pub edition: u32,
    /// The time that `now` means; `None` if relative times are refused.
    pub now_ms: Option<u64>,
}

impl FilterContext {
    /// The context of filters that enter no log.
    pub fn for_read(now_ms: Option<u64>) -> FilterContext {
        FilterContext { edition: NEWEST_EDITION, now_ms }
    }
}

/// The filters of a command, ready to judge the rows of one table.
#[derive(Clone, Default)]
pub struct CheckedFilters {
    /// The filters as a write has to carry them.
    pub filters: Vec<Filter>,
    /// The same, bound to the table.
    pub conditions: Vec<Condition>,
    checks: Vec<FilterCheck>,
}

/// A filter that cannot be compared with every value of its column.
#[derive(Clone)]
struct FilterCheck {
    filter: Filter,
    place: usize,
    kind: ColumnType,
    rule: Rule,
}

/// Which values a filter cannot be compared with.
#[derive(Clone)]
enum Rule {
    /// Those that SQLite orders against this bound by accident.
    Order(Value, OrderedAs),
    /// Those that are no times. None of them passes.
    Times(TimeScale),
    /// Those that are no times, and numbers in another unit than these milliseconds.
    Millis(Value),
    /// Those that fit the column, because a word of the filter does not. So a misfit only finds misfits.
    Misfit(ColumnProfile),
    /// Those that the filter as it is written judges otherwise than the filter as it is meant.
    Spelling(Box<[Condition; 2]>),
}

impl Rule {
    fn of(filter: &Filter, table: &Table, place: usize) -> Option<Rule> {
        let kind = table.columns[place].kind;
        let meaning = table.meaning(place);
        let bound = Value::Text(filter.text.clone());
        let is_number = filter.text.parse::<f64>().is_ok();
        Some(match (filter.op, kind.for_commands()) {
            (Op::Time(_), _) if is_number => Rule::Millis(bound),
            (Op::Eq | Op::Ne | Op::In, ColumnType::Variant) if meaning != Meaning::Json => {
                let profile = table.profile(place);
                let fits = |word: &str| {
                    let value = profile.stored(&Cell::Text(word.into()));
                    value.is_some_and(|value| profile.is_readable((&value).into()))
                };
                match filter.values().all(fits) {
                    false if meaning.is_time() && is_relative_time(&filter.text) => return None,
                    false => Rule::Misfit(profile),
                    true if meaning.is_time() && is_number => Rule::Order(bound, OrderedAs::Time),
                    true => return None,
                }
            }
            (op, _) if !op.is_order() => return None,
            (Op::Time(_) | Op::Typed(FilterType::Millis, _), _) => Rule::Times(TimeScale::Millis),
            (Op::Typed(FilterType::Seconds, _), _) => Rule::Times(TimeScale::Seconds),
            (Op::Typed(FilterType::TimeOfDay, _), _) => Rule::Times(TimeScale::TimeOfDay),
            (_, ColumnType::Text | ColumnType::Any) => Rule::Order(bound, OrderedAs::Text),
            (_, ColumnType::Bytes) => return None,
            _ if !kind.is_dynamic() => return None,
            (_, ColumnType::Bool) => Rule::Order(Value::Int(0), OrderedAs::Variant),
            _ => Rule::Order(bound, if meaning.is_time() { OrderedAs::Time } else { OrderedAs::Variant }),
        })
    }
}

impl FilterCheck {
    fn is_incomparable(&self, value: &Value) -> bool {
        let tie = if matches!(self.filter.op, Op::Lt | Op::Ge) { Ordering::Greater } else { Ordering::Less };
        match (&self.rule, value) {
            (_, Value::Null) => false,
            (Rule::Order(..), Value::Text(text)) if self.kind == ColumnType::Bool => text != "t" && text != "f",
            (Rule::Order(bound, ordered_as), _) => is_misordered(value, bound, *ordered_as, tie),
            (Rule::Times(scale), _) => scale.read(value.into()).is_none(),
            (Rule::Millis(bound), Value::Int(_) | Value::Float(_)) => is_misordered(value, bound, OrderedAs::Time, tie),
            (Rule::Millis(_), _) => TimeScale::Millis.read(value.into()).is_none(),
            (Rule::Misfit(profile), _) => profile.is_readable(value.into()),
            (Rule::Spelling(both), _) => both[0].holds(value.into()) != both[1].holds(value.into()),
        }
    }

    /// The error if the filter cannot be compared with a row's value.
    fn mismatch(&self, row: &Row) -> Option<Failure> {
        let value = row.values.get(self.place).filter(|value| self.is_incomparable(value))?;
        let value = String::from_iter(sql_literal(value).chars().take(60));
        let Filter { column, text, .. } = &self.filter;
        let message = format!("cannot compare {value} in column \"{column}\" with \"{}\"", excerpt(text, 60));
        let hint = match self.rule {
            Rule::Spelling(_) => {
                "the rows spell this value in another way; use ddb sql, or run ddb upgrade finish if that is due"
            }
            _ => "write the value as the column stores its own",
        };
        Some(Failure::new(Code::TypeMismatch, message).hint(hint))
    }

    /// The warning if an `INTEGER` seems to hold times in another unit than the bound. They may be any other numbers.
    fn unit_warning(&self, rows: &[Row]) -> Option<String> {
        let Filter { column, text, .. } = &self.filter;
        let bound = Value::Int(text.parse().ok().filter(|_| self.kind == ColumnType::Int)?);
        let typed = StoredFormat::of_sample(Meaning::Integer, &[bound])?;
        let values: Vec<Value> = rows
            .iter()
            .map(|row| row.values[self.place].clone())
            .filter(|value| *value != Value::Null)
            .take(SAMPLE_VALUES)
            .collect();
        let stored = StoredFormat::of_sample(Meaning::Integer, &values).filter(|stored| *stored != typed)?;
        Some(format!(
            "column \"{column}\" seems to hold times as {stored}, but {text} looks like {typed}; they are compared as numbers"
        ))
    }

    fn orders_text_by_relative_time(&self) -> bool {
        matches!(self.rule, Rule::Order(_, OrderedAs::Text)) && self.filter.has_relative_bound()
    }
}

impl CheckedFilters {
    /// Reads filters for a table. `formats` has the format of each filter's `sampled_column`, or is empty.
    ///
    /// # Errors
    /// Those of `Filter::bind`.
    pub fn new(
        filters: &[Filter],
        table: &Table,
        formats: &[Option<StoredFormat>],
        context: FilterContext,
    ) -> Result<CheckedFilters, Refusal> {
        let bind = |filter: &Filter| match context.now_ms {
            Some(now_ms) => filter.at(table, now_ms).bind(table),
            None => filter.bind(table),
        };
        let mut checked = CheckedFilters::default();
        for (position, typed) in filters.iter().enumerate() {
            table.check_unambiguous(&typed.column)?;
            let format = formats.get(position).copied().flatten();
            let filter = typed.normalized(table, format, context.edition);
            let condition = bind(&filter)?;
            if let Some(place) = filter.place(table) {
                let may_lack_type = table.has_sqlite_types()
                    && filter.op.time_op().is_some()
                    && (format.is_some() || context.edition < NEWEST_EDITION);
                let meant = may_lack_type.then(|| typed.normalized(table, None, NEWEST_EDITION));
                let rule = match meant.filter(|meant| meant.op != filter.op) {
                    Some(meant) => Some(Rule::Spelling(Box::new([condition.clone(), bind(&meant)?]))),
                    None => Rule::of(&filter, table, place),
                };
                let kind = table.columns[place].kind.for_commands();
                checked.checks.extend(rule.map(|rule| FilterCheck { filter: filter.clone(), place, kind, rule }));
            }
            checked.filters.push(filter);
            checked.conditions.push(condition);
        }
        Ok(checked)
    }

    /// Whether a row passes all filters.
    pub fn passes(&self, row: &Row) -> bool {
        Condition::all_pass(&self.conditions, row)
    }

    /// The positions of the columns whose values `warning` reads.
    pub fn checked_columns(&self) -> impl Iterator<Item = usize> {
        self.checks.iter().map(|check| check.place)
    }

    /// Whether `refusal` can refuse any row.
    pub fn may_refuse(&self) -> bool {
        self.checks.iter().any(|check| !matches!(check.rule, Rule::Times(_)))
    }

    /// The refusal of a write, if this row passes its filters by accident.
    pub fn refusal(&self, row: &Row) -> Option<Failure> {
        if !self.passes(row) {
            return None;
        }
        let failure = self.checks.iter().find_map(|check| check.mismatch(row))?;
        Some(failure.with_consequence("nothing was written"))
    }

    /// Whether `check_relative_times` can refuse any row.
    pub fn orders_text_by_relative_time(&self) -> bool {
        self.checks.iter().any(FilterCheck::orders_text_by_relative_time)
    }

    /// Refuses a read or a write with a filter such as `until.gt=now` on a text column, if this row has a date there.
    /// The row need not pass, since every date sorts before that word.
    pub fn check_relative_times(&self, row: &Row) -> Result<(), Refusal> {
        let has_date = |check: &&FilterCheck| match row.values.get(check.place) {
            Some(Value::Text(text)) => text.get(..10).is_some_and(is_date),
            _ => false,
        };
        let refused = self.checks.iter().filter(has_date).find(|check| check.orders_text_by_relative_time());
        refused.map_or(Ok(()), |check| Err(check.filter.not_timestamp(check.kind)))
    }

    /// The warning if some of these rows cannot be compared with a filter.
    pub fn warning(&self, rows: &[Row]) -> Option<String> {
        self.checks.iter().find_map(|check| {
            let Some(mismatch) = rows.iter().find_map(|row| check.mismatch(row)) else {
                return check.unit_warning(rows);
            };
            let result = match check.rule {
                Rule::Times(_) => "such rows are left out",
                _ if check.filter.op.is_order() => "such rows are in SQLite's order",
                _ => "such rows count as unequal",
            };
            Some(format!("{}; {result}", mismatch.message))
        })
    }

    /// Refuses a time as the bound of a column in which these rows only have numbers that are no times.
    pub fn check_has_times(&self, rows: &[Row]) -> Result<(), Failure> {
        let lacks_times = |check: &&FilterCheck| {
            let is_no_time = |row: &Row| match &row.values[check.place] {
                Value::Null => true,
                value => matches!(value, Value::Int(_) | Value::Float(_)) && check.is_incomparable(value),
            };
            matches!(check.rule, Rule::Times(_)) && rows.iter().all(is_no_time)
        };
        let mut checks = self.checks.iter().filter(lacks_times);
        checks.find_map(|check| rows.iter().find_map(|row| check.mismatch(row))).map_or(Ok(()), Err)
    }
}
