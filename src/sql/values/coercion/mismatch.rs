//! Finds comparisons that no conversion can give their intended meaning. A query gets a warning, and a write is refused.

use super::analyzer::Analyzer;
use super::comparison::Group;
use super::types::{Kind, Operand};
use ddb_model::{Code, Failure, Value};

impl Analyzer<'_, '_> {
    fn mismatch(&mut self, operand: &Operand, problem: &str) {
        let failure = Failure::new(Code::TypeMismatch, format!("{} {problem}", self.quote(operand.range.clone())));
        self.context.findings.mismatch.get_or_insert(failure.hint("unixepoch(…) gives a time in seconds since 1970"));
    }

    pub(super) fn is_year(&self, operand: &Operand) -> bool {
        matches!(self.literal(operand), Some(Value::Int(1_900..2_200)))
    }

    /// Records that the result of arithmetic on a time is compared, unless that is with a year.
    pub(super) fn check_time_arithmetic(&mut self, operand: &Operand, groups: &[Group<'_>]) {
        let mut sides = groups.iter().flat_map(Group::sides).take(2);
        if operand.ty.kind == Kind::TimeArithmetic && !sides.any(|(side, _)| self.is_year(side)) {
            self.mismatch(operand, "computes with the year of a time");
        }
    }

    /// Checks an operand that is ordered against a number, as any text is greater than that.
    pub(super) fn check_text_beside_number(&mut self, operand: &Operand) {
        if operand.ty.kind == Kind::TimeText {
            self.mismatch(operand, "is a text, and is compared with a number");
        }
    }
}
