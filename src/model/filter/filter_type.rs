//! The types as which a filter can read the values of an application's column. Replicas apply these rules, so they never
//! change. Since edition 6.

use serde::{Deserialize, Serialize};

use crate::value::{Literal, Number, TimeScale, uuid_spellings};
use crate::{ColumnType, ValueRef};

/// What a filter takes its words and the stored values for.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FilterType {
    /// Instants, where numbers are milliseconds.
    Millis,
    /// Instants, where numbers are seconds unless they are too large.
    Seconds,
    /// Times of day.
    TimeOfDay,
    /// Booleans, which are stored as 1 and 0, or as `t` and `f`.
    Boolean,
    /// UUIDs, with or without dashes.
    Uuid,
}

impl FilterType {
    /// The literals that a word stands for in a column of this type; `None` if it does not fit.
    pub(super) fn literals(self, kind: ColumnType, word: &str) -> Option<Vec<Literal>> {
        let time = |scale: TimeScale| Some(vec![Literal::Time(scale, scale.read(ValueRef::Text(word))?)]);
        match self {
            FilterType::Millis => time(TimeScale::Millis),
            FilterType::Seconds => time(TimeScale::Seconds),
            FilterType::TimeOfDay => time(TimeScale::TimeOfDay),
            FilterType::Boolean => {
                let truth: bool = word.parse().ok()?;
                let spellings = [Literal::Number(Number::Int(truth.into())), Literal::Text(word[..1].into())];
                Some(spellings.map(|literal| Literal::Variant(Box::new(literal))).into())
            }
            FilterType::Uuid => {
                let spellings = uuid_spellings(word).unwrap_or_else(|| vec![word.into()]);
                Some(spellings.iter().filter_map(|spelling| Literal::read(kind, spelling)).collect())
            }
        }
    }
}
