//! The types as which a filter can read the values of an application's column. Replicas apply these rules, so they never
//! change. Since edition 6.
//!
//! With the types of edition 7, `=`, `!=` and `.in=` also take each word as the column would store it. Their text is a
//! list for each of these operators, so that it can have a word both as it was typed and in its normal spelling.

use serde::{Deserialize, Serialize};

use crate::value::{Literal, Number, TimeScale, uuid_spellings};
use crate::{ColumnType, ValueRef, value_from_text};

/// What a filter takes its words and the stored values for.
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
    /// As `Millis`, and a number beyond the year 9999 is later than every time. Since edition 7, as are all that follow.
    UnboundedMillis,
    /// The same for `Seconds`.
    UnboundedSeconds,
    /// Times of day, also of 24 hours or more.
    Elapsed,
    /// As `Boolean`, for any spelling of a boolean.
    BooleanOrText,
    /// Values of the column's own type.
    ValueOrText,
}

impl FilterType {
    /// Whether `=`, `!=` and `.in=` also take each word as the column would store it.
    pub(crate) fn keeps_texts(self) -> bool {
        use FilterType::{Boolean, Millis, Seconds, TimeOfDay, Uuid};
        !matches!(self, Millis | Seconds | TimeOfDay | Boolean | Uuid)
    }

    /// How it reads stored times, if it is a type of times.
    pub(super) fn scale(self) -> Option<TimeScale> {
        match self {
            FilterType::Millis => Some(TimeScale::Millis),
            FilterType::Seconds => Some(TimeScale::Seconds),
            FilterType::TimeOfDay => Some(TimeScale::TimeOfDay),
            FilterType::UnboundedMillis => Some(TimeScale::UnboundedMillis),
            FilterType::UnboundedSeconds => Some(TimeScale::UnboundedSeconds),
            FilterType::Elapsed => Some(TimeScale::Elapsed),
            FilterType::Boolean | FilterType::Uuid | FilterType::BooleanOrText | FilterType::ValueOrText => None,
        }
    }

    /// The literals that a word stands for in a column of this type; `None` if it does not fit.
    pub(super) fn literals(self, kind: ColumnType, word: &str) -> Option<Vec<Literal>> {
        if let Some(scale) = self.scale() {
            return Some(vec![Literal::Time(scale, scale.read(ValueRef::Text(word))?)]);
        }
        match self {
            FilterType::Boolean => Some(boolean_literals(word.parse().ok()?)),
            FilterType::BooleanOrText => Some(boolean_literals(value_from_text::boolean(word.trim())?)),
            FilterType::Uuid => {
                let spellings = uuid_spellings(word).unwrap_or_else(|| vec![word.into()]);
                Some(spellings.iter().filter_map(|spelling| Literal::read(kind, spelling)).collect())
            }
            _ => Some(vec![Literal::read(kind, word)?]),
        }
    }

    /// What these words equal in edition 7: what each stands for, and each as it is written.
    pub(super) fn literals_and_texts<'w>(self, kind: ColumnType, words: impl Iterator<Item = &'w str>) -> Vec<Literal> {
        let mut all = Vec::new();
        for word in words {
            let mut literals = self.literals(kind, word).unwrap_or_default();
            // A time that can be read finds its own text.
            if literals.is_empty() || self.scale().is_none() {
                let as_written = match kind.has_numeric_affinity() {
                    true => Literal::read(ColumnType::Variant, word),
                    false => Some(Literal::Variant(Box::new(Literal::Text(word.into())))),
                };
                let as_written = as_written.filter(|literal| !literals.contains(literal));
                literals.extend(as_written);
            }
            all.append(&mut literals);
        }
        all
    }
}

fn boolean_literals(truth: bool) -> Vec<Literal> {
    let spellings = [Literal::Number(Number::Int(truth.into())), Literal::Text(if truth { "t" } else { "f" }.into())];
    spellings.map(|literal| Literal::Variant(Box::new(literal))).into()
}
