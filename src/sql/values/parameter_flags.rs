//! What the values of parameters change about a statement's preparation.

use super::coercion::has_ambiguous_number;
use super::moment::is_relative;
use crate::functions::has_slow_pattern;
use crate::text::any_text;
use ddb_model::{SqlParams, Value};

/// What the values of a request's parameters change about how its statements are prepared.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct ParameterFlags {
    /// Whether one would be slow as a pattern of LIKE or GLOB.
    pub(crate) has_slow_pattern: bool,
    /// Whether one is a time such as `now`.
    pub(crate) has_relative_time: bool,
    /// Whether one is a number that may have to be converted to or from a text.
    pub(crate) has_ambiguous_number: bool,
    /// Whether one is any number, or spells one.
    pub(crate) has_number: bool,
}

impl ParameterFlags {
    pub(crate) fn of(params: &SqlParams) -> ParameterFlags {
        let has_ambiguous_number = has_ambiguous_number(params);
        ParameterFlags {
            has_slow_pattern: has_slow_pattern(params),
            has_relative_time: any_text(params, is_relative),
            has_ambiguous_number,
            has_number: has_ambiguous_number || params.values().any(|value| matches!(value, Value::Int(_))),
        }
    }
}
