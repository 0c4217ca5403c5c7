//! Finds texts that do not fit their comparison, such as `'ture'` beside a boolean, or the list `a,b` in `IN (:names)`.
//!
//! One may be harmless, as in `:since = 'all' OR day > :since`. So the audit of a write makes the result of its
//! comparison unknown, and the write is refused if it then loses a row.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use rusqlite::types::{ToSqlOutput, ValueRef};
use rusqlite::{Connection, Result};
use sqlite3_parser::dialect::TokenType::{TK_CASE, TK_IN, TK_LP, TK_OR, TK_RP, TK_STRING, TK_VARIABLE};

use super::analyzer::{Analyzer, Step};
use super::comparison::{Group, Operator};
use super::convert::parse_number;
use super::types::{Kind, Operand, Type};
use crate::functions::PURE;
use crate::query::Shared;
use crate::text::Tokens;
use crate::values::moment;
use ddb_model::{Code, ColumnType, Failure, Value, excerpt, value_from_text};

/// `f(result, expected, value, other)` is the result, or the assumed one if the value does not fit.
const IF_FITS: &str = "_ddb_if_fits";

/// The most checks around one comparison, as SQLite limits the depth of an expression.
const MAX_CHECKS: usize = 20;

/// The number and length of the quoted texts that are kept as `switches`.
const MAX_SWITCHES: usize = 100;
const MAX_SWITCH_BYTES: usize = 40;

/// What a comparison needs a text to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Expected {
    NumericBound,
    TimeBound,
    Time,
    Boolean,
    SingleValue,
}

impl Expected {
    const ALL: [Expected; 5] =
        [Expected::NumericBound, Expected::TimeBound, Expected::Time, Expected::Boolean, Expected::SingleValue];

    /// The failure if a text does not fit. Numbers are judged when they are converted.
    fn check(self, text: &str) -> Option<Failure> {
        let text = text.trim();
        let (message, hint) = match self {
            _ if parse_number(text).is_some() => return None,
            Expected::NumericBound => (
                "a number is compared with a parameter that is not a number".to_string(),
                "check that the parameter is not empty; any text is greater than every number",
            ),
            Expected::TimeBound | Expected::Time
                if !moment::is_sortable(text) || self == Expected::Time && text.contains(',') =>
            {
                (
                    format!("a date or timestamp is compared with {:?}, which is not a time", excerpt(text, 40)),
                    "write for example '2024-06-01', '-7d' or date('now')",
                )
            }
            Expected::Boolean if value_from_text::boolean(text).is_none() => (
                format!("a bool is compared with {:?}, which is not a boolean", excerpt(text, 40)),
                "write true or false",
            ),
            Expected::SingleValue if text.contains(',') || text.starts_with('[') => return Some(list_failure("")),
            _ => return None,
        };
        Some(Failure::new(Code::TypeMismatch, message).hint(hint))
    }
}

/// The failure for a list in `IN (…)`. `name` is that of the parameter without its sign, if it is known and has one.
fn list_failure(name: &str) -> Failure {
    let is_named = name.starts_with(char::is_alphabetic);
    let parameter = format!(":{}", if is_named { name } else { "name" });
    let subject = if is_named { &parameter } else { "a parameter" };
    Failure::new(Code::TypeMismatch, format!("IN takes {subject} for one text, not for a list"))
        .hint(format!("pass a JSON array, and write IN (SELECT value FROM json_each({parameter}))"))
}

/// Whether a parameter is alone in an `IN (…)`.
pub(super) fn has_parameter_as_list(tokens: &Tokens<'_>) -> bool {
    let is_list = |at: usize| [0, 1, 2, 3].map(|offset| tokens.kind(at + offset)) == [TK_IN, TK_LP, TK_VARIABLE, TK_RP];
    tokens.indexes().any(is_list)
}

/// What follows from a parameter that does not fit.
pub(crate) enum Misfit {
    /// A query gets a warning, and a write is refused.
    Certain(Failure),
    /// Both get a warning, and a write is audited.
    Likely(Failure),
    /// The query names this value, so it probably turns the comparison off. A write is audited.
    Unlikely,
}

/// What the comparisons of a query need of its literals and parameters.
#[derive(Debug, Default)]
pub(crate) struct Expectations {
    /// The first literal that does not fit.
    pub(crate) misfit: Option<Failure>,
    /// By the numbers of the parameters, from 1.
    parameters: BTreeMap<usize, BTreeSet<Expected>>,
    /// If the query may skip a comparison, the quoted texts by which it may decide that.
    switches: Option<BTreeSet<String>>,
}

impl Expectations {
    pub(crate) fn may_fail(&self) -> bool {
        self.misfit.is_some() || !self.parameters.is_empty()
    }

    pub(super) fn find_switches(&mut self, tokens: &Tokens<'_>) {
        let is_alternative =
            |at: usize| matches!(tokens.kind(at), TK_OR | TK_CASE) || tokens.is_any(at, &["iif", "if"]);
        if !self.parameters.is_empty() && tokens.indexes().any(is_alternative) {
            let is_short_text =
                |at: &usize| tokens.kind(*at) == TK_STRING && tokens.text(*at).len() <= MAX_SWITCH_BYTES;
            let texts = tokens.indexes().filter(is_short_text).take(MAX_SWITCHES);
            self.switches = Some(texts.map(|at| tokens.name(at).into_owned()).collect());
        }
    }

    /// Checks the value of the parameter with this number and name.
    pub(crate) fn check(&self, number: usize, name: &str, value: &ToSqlOutput<'_>) -> Option<Misfit> {
        let ToSqlOutput::Borrowed(value) = value else { return None };
        let all = self.parameters.get(&number)?;
        let text = value.as_str().ok()?;
        let (expected, failure) = all.iter().find_map(|expected| Some((*expected, expected.check(text)?)))?;
        let has_digit = text.bytes().any(|byte| byte.is_ascii_digit());
        Some(match (&self.switches, expected) {
            (None, Expected::NumericBound | Expected::TimeBound) => Misfit::Certain(failure),
            (Some(switches), _) if switches.contains(text) => Misfit::Unlikely,
            (_, Expected::TimeBound) if has_digit => Misfit::Certain(failure),
            (_, Expected::SingleValue) => Misfit::Likely(list_failure(name)),
            _ => Misfit::Likely(failure),
        })
    }
}

impl Analyzer<'_, '_> {
    /// What a text has to be beside a value of the type `other`.
    fn expected(&self, operator: &Operator, other: Type) -> Option<Expected> {
        let is_time = other.kind.is_time() || other.kind == Kind::TimeText && other.depends_on_time;
        match operator {
            _ if self.context.is_exact && !self.context.notes.is_trigger => None,
            _ if other.kind == Kind::Stored(ColumnType::Bool) => (!other.is_mixed).then_some(Expected::Boolean),
            Operator::Order(..) if other.kind.is_number() => Some(Expected::NumericBound),
            _ if !is_time || other.is_mixed => None,
            Operator::Order(..) => Some(Expected::TimeBound),
            Operator::Equality { is_negated, .. } if *is_negated || self.is_negated => Some(Expected::Time),
            _ => None,
        }
    }

    /// Records what an operand has to be. Returns whether it may be something else.
    fn note_expected(&mut self, operand: &Operand, expected: Expected) -> bool {
        let range = self.tokens.without_parentheses(operand.range.clone());
        if operand.ty.kind == Kind::Parameter && range.len() == 1 && self.tokens.kind(range.start) == TK_VARIABLE {
            let number = self.edits.parameter_number(range.start);
            self.context.findings.expectations.parameters.entry(number).or_default().insert(expected);
            return true;
        }
        let Some(Value::Text(text)) = self.literal(operand) else { return false };
        // `<> ''` is a way to ask for any value.
        let Some(failure) = expected.check(&text).filter(|_| !text.is_empty()) else { return false };
        let first = match expected {
            Expected::NumericBound | Expected::SingleValue => return false,
            Expected::TimeBound => &mut self.context.findings.mismatch,
            Expected::Time | Expected::Boolean => &mut self.context.findings.expectations.misfit,
        };
        first.get_or_insert(failure);
        true
    }

    /// Notes the operands that may not fit. In an audit of those, returns the further arguments of each check.
    pub(super) fn fit_checks(&mut self, operator: &Operator, groups: &[Group<'_>]) -> Step<Vec<String>> {
        let is_audit = self.is_audit && self.context.notes.audit.as_ref().is_some_and(|audit| audit.checks_fit);
        let is_list = matches!(operator, Operator::Equality { is_list: true, .. });
        // An equality that fails only selects rows under a NOT.
        let may_select = self.is_negated || !matches!(operator, Operator::Equality { is_negated: false, .. });
        let mut checks = Vec::new();
        for group in groups {
            let is_json = group.left.ty.kind == Kind::Stored(ColumnType::Json);
            let is_whole_list = is_list && !is_json && groups.len() == 1 && group.right.len() == 1;
            for (operand, other) in group.sides() {
                let single = (is_whole_list && operand.range != group.left.range).then_some(Expected::SingleValue);
                for expected in [self.expected(operator, other), single].into_iter().flatten() {
                    if self.note_expected(operand, expected) && is_audit && may_select && checks.len() < MAX_CHECKS {
                        let value = self.edits.copy(&operand.range)?;
                        let left = if single.is_some() { self.edits.copy(&group.left.range)? } else { "NULL".into() };
                        checks.push(format!(", {}, {value}, {left})", expected as usize));
                    }
                }
            }
        }
        Ok(checks)
    }

    pub(super) fn add_fit_checks(&mut self, range: &Range<usize>, checks: &[String]) -> Step {
        Ok(checks.iter().try_for_each(|arguments| self.edits.wrap(range, &format!("{IF_FITS}("), arguments))?)
    }
}

/// Whether a value may be meant by an item of a list. Any may be if that is an array, which is never meant as a text.
fn is_listed(value: ValueRef<'_>, list: &str) -> bool {
    let is_meant = |item: &str| match value {
        ValueRef::Null => false,
        ValueRef::Integer(number) => item.parse::<f64>() == Ok(number as f64),
        ValueRef::Real(number) => item.parse::<f64>() == Ok(number),
        ValueRef::Text(text) | ValueRef::Blob(text) => text.eq_ignore_ascii_case(item.as_bytes()),
    };
    let is_array = list.starts_with('[') && list != "[]" && Value::parse_json(list).is_ok();
    let mut items = list.split(',').map(|item| item.trim().trim_matches(['(', ')', '"', '\'']));
    is_array || items.any(is_meant)
}

pub(super) fn register_function(connection: &Connection, shared: Arc<Shared>) -> Result<()> {
    connection.create_scalar_function(IF_FITS, 4, PURE, move |call| {
        let value = call.get_raw(2);
        if let Some(expected) = Expected::ALL.get(usize::from(call.get::<u8>(1)?))
            && let Ok(text) = value.as_str()
            && (*expected != Expected::SingleValue || is_listed(call.get_raw(3), text))
            && let Some(failure) = expected.check(text)
            && let Some(audit) = shared.request()?.notes.audit.as_ref()
        {
            audit.difference.get_or_init(|| failure);
            audit.has_unlike.get_or_init(|| ());
            return Ok(audit.assumed.map(i64::from));
        }
        call.get::<Option<i64>>(0)
    })
}
