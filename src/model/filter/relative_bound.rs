//! Filters such as `until.lt=now`, which mean a time only on a `timestamp` column.

use crate::value::{is_date, is_relative_word};
use crate::{ColumnType, Filter, Reason, Refusal, Row, Table, Value, excerpt};

impl Filter {
    /// Whether it asks for values before or after `now`, `+30m` or `-1d`, or a guess at that syntax such as `NOW()`.
    #[doc(hidden)]
    pub fn has_relative_bound(&self) -> bool {
        self.op.is_order() && is_relative_word(&self.text)
    }

    pub(super) fn not_timestamp(&self, kind: ColumnType) -> Refusal {
        Reason::NotTimestamp { column: self.column.clone(), kind, word: excerpt(&self.text, 80) }.into()
    }
}

/// The relative bounds of a request on text columns, each with the position and the type of its column.
///
/// Apply must go on comparing the column with the word, since such filters are in the logs of earlier releases. So they
/// are checked before.
#[doc(hidden)]
#[derive(Default)]
pub struct TimeBounds(Vec<(Filter, usize, ColumnType)>);

impl TimeBounds {
    pub fn new(filters: &[Filter], table: &Table) -> TimeBounds {
        let bind = |filter: &Filter| {
            let place = table.column(&filter.column).ok()?;
            let kind = table.columns[place].kind.for_commands();
            matches!(kind, ColumnType::Text | ColumnType::Any).then(|| (filter.clone(), place, kind))
        };
        TimeBounds(filters.iter().filter(|filter| filter.has_relative_bound()).filter_map(bind).collect())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Refuses a bound if the row has a date as text in its column, as every date sorts before `now`.
    pub fn check(&self, row: &Row) -> Result<(), Refusal> {
        let has_date =
            |place| matches!(row.values.get(place), Some(Value::Text(text)) if text.get(..10).is_some_and(is_date));
        match self.0.iter().find(|(_, place, _)| has_date(*place)) {
            Some((filter, _, kind)) => Err(filter.not_timestamp(*kind)),
            None => Ok(()),
        }
    }
}
