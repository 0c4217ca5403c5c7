//! Filters such as `until.lt=now`, which mean a time only on a `timestamp` column.

use super::time::{is_date, span_ms};
use super::{ColumnType, Filter, Op, Reason, Refusal, Value, excerpt};

impl Filter {
    /// Whether it asks for values before or after `now`, `+30m` or `-1d`, or a guess at that syntax such as `NOW()`.
    #[doc(hidden)]
    pub fn has_relative_bound(&self) -> bool {
        let word = self.text.split(['+', '-', '(', ' ']).next().unwrap_or_default();
        matches!(self.op, Op::Lt | Op::Le | Op::Gt | Op::Ge)
            && (["now", "today", "yesterday", "tomorrow"].iter().any(|own| own.eq_ignore_ascii_case(word))
                || self.text.strip_prefix(['+', '-']).and_then(span_ms).is_some())
    }

    /// Refuses a relative bound if a value of its column is a date as text, as every date sorts before `now`.
    #[doc(hidden)]
    pub fn check_text_date(&self, kind: ColumnType, value: &Value) -> Result<(), Refusal> {
        let is_text_date = matches!(kind, ColumnType::Text | ColumnType::Any)
            && matches!(value, Value::Text(text) if text.get(..10).is_some_and(is_date));
        if is_text_date && self.has_relative_bound() { Err(self.not_timestamp(kind)) } else { Ok(()) }
    }

    pub(super) fn not_timestamp(&self, kind: ColumnType) -> Refusal {
        Reason::NotTimestamp { column: self.column.clone(), kind, word: excerpt(&self.text, 80) }.into()
    }
}
