//! Makes comparisons of untyped values agree with filters: `grade > 10` is false for the text `9`, which the shell has
//! stored for `grade=9`. Quoted texts and typed columns compare with such a value as they do in SQLite.
//!
//! A collation would not do, as it never sees a stored number, and would spread to the expressions around it. So the
//! operands pass through functions, and an equality gets a second condition that an index can use.
//!
//! A column of numeric ids has a collation, so that its ranges seek. The functions serve where SQLite loses that.

use std::ops::Range;

use sqlite3_parser::dialect::TokenType::{TK_EQ, TK_IN, TK_INTEGER, TK_IS, TK_MINUS, TK_NOT, TK_STRING, TK_VARIABLE};

use super::analyzer::{Analyzer, NOT_CONVERTED, Step};
use super::comparison::{Group, Operator};
use super::edits::Edits;
use super::types::{Collation, Kind, Operand, Reference, Type};
use crate::text::Tokens;
use crate::values::untyped::{BETWEEN, COMPARE, NORMALIZE, NULL_IF, Rule};
use ddb_model::{ColumnType, Failure};

/// The longest list after `IN` whose values are looked up in an index.
const MAX_LOOKUPS: usize = 200;

pub(super) const UNTYPED: Kind = Kind::Stored(ColumnType::Any);

impl Type {
    /// Whether it is a stored column as it is, and so has that column's affinity and collation.
    pub(super) fn is_plain_column(self) -> bool {
        self.has_affinity && matches!(self.reference, Reference::Column(_))
    }

    /// Whether it is a number that SQLite does not convert the other side for.
    fn is_plain_number(self) -> bool {
        self.kind.is_number() && !self.has_affinity
    }

    fn may_be_any_parameter(self) -> bool {
        self.may_be_parameter && matches!(self.kind, Kind::Parameter | Kind::Text | Kind::Digits)
    }
}

/// Whether an operand is an untyped value, and the other side an untyped id.
fn is_beside_id((operand, other): &(&Operand, Type)) -> bool {
    operand.ty.kind == UNTYPED
        && operand.ty.collation == Collation::Other
        && !(operand.ty.is_nocase || operand.range.is_empty())
        && matches!(other.kind, Kind::UntypedId | Kind::NumericId)
        && other.collation != Collation::Chosen
}

/// Turns `x < y` or `x BETWEEN y AND z` into a call.
fn compare_by_call(
    (edits, tokens): (&mut Edits<'_>, &Tokens<'_>),
    range: &Range<usize>,
    group: &Group<'_>,
    rule: Rule,
) -> Result<(), Failure> {
    let operator = group.left.range.end;
    let [low, _] = group.right[..] else {
        edits.replace(operator, ",".into())?;
        return edits.wrap(range, &format!("({}", rule.call(COMPARE)), &format!(") {} 0)", tokens.text(operator)));
    };
    edits.replace(operator, String::new())?;
    edits.replace(low.range.start - 1, ",".into())?;
    edits.replace(low.range.end, ",".into())?;
    let negation = if tokens.kind(operator) == TK_NOT { "NOT " } else { "" };
    edits.wrap(range, &format!("({negation}{}", rule.call(BETWEEN)), "))")
}

impl Analyzer<'_, '_> {
    /// The rule by which these operands have to be compared, if that is not SQLite's.
    pub(super) fn untyped_rule(&self, group: &Group<'_>, is_order: bool) -> Option<Rule> {
        let has_pair = |test: &dyn Fn(Type, Type) -> bool| {
            group.right.iter().any(|right| test(group.left.ty, right.ty) || test(right.ty, group.left.ty))
        };
        // Only a number makes an equality differ.
        let counts_parameters = is_order || self.context.env.parameters.has_number;
        let is_input = |ty: Type| ty.is_plain_number() || counts_parameters && ty.may_be_any_parameter();
        let has_own_rule = |ty: Type| ty.collation != Collation::Other || ty.kind.is_time();
        if group.operands().any(|operand| has_own_rule(operand.ty)) {
            None
        } else if has_pair(&|id, other| id.kind == Kind::NumericId && (is_order || !id.has_affinity && is_input(other)))
        {
            Some(Rule::Id)
        } else if has_pair(&|value, other| {
            value.kind == UNTYPED
                && (is_input(other) || other.kind == Kind::Dynamic || is_order && other.kind == UNTYPED)
        }) {
            Some(if group.operands().any(|operand| operand.ty.is_nocase) { Rule::NoCase } else { Rule::Untyped })
        } else {
            None
        }
    }

    /// Rewrites a comparison by this rule. `is_scalar` says that it compares no row values.
    pub(super) fn compare_by_rule(
        &mut self,
        operator: &Operator,
        group: &Group<'_>,
        rule: Rule,
        is_scalar: bool,
    ) -> Step {
        match operator {
            Operator::Order(range) if rule == Rule::Id => self.order_ids(range, group, is_scalar),
            Operator::Order(range) if is_scalar => {
                Ok(compare_by_call((&mut self.edits, self.tokens), range, group, rule)?)
            }
            _ => self.with_lookups(operator, group, is_scalar, |this| this.normalize(group, rule)),
        }
    }

    /// Converts the operands of a comparison, and gives an equality the condition that an index can still use.
    fn with_lookups(
        &mut self,
        operator: &Operator,
        group: &Group<'_>,
        is_scalar: bool,
        convert: impl FnOnce(&mut Self) -> Step,
    ) -> Step {
        match operator {
            Operator::Equality { range, is_negated: false, is_list } if is_scalar => {
                let lookups = self.lookups(group, *is_list)?;
                convert(self)?;
                Ok(lookups.map_or(Ok(()), |lookups| self.edits.wrap(range, "(", &format!(" AND ({lookups}))")))?)
            }
            _ => convert(self),
        }
    }

    /// Lets the number 2 in an untyped column equal the untyped id 2, which ddb has stored as a text. So does a foreign key.
    pub(super) fn equate_with_ids(&mut self, operator: &Operator, group: &Group<'_>, is_scalar: bool) -> Step {
        let values = Vec::from_iter(group.sides().filter(is_beside_id));
        if values.is_empty() {
            return Ok(());
        }
        self.with_lookups(operator, group, is_scalar, |this| {
            values.into_iter().try_for_each(|(value, _)| this.convert(value, ColumnType::Text))
        })
    }

    /// The rule of an equality without an operator, which must agree with `=`.
    fn implicit_rule(&self, group: &Group<'_>) -> Option<Rule> {
        self.untyped_rule(group, false).or_else(|| group.sides().any(|side| is_beside_id(&side)).then_some(Rule::Text))
    }

    /// Rewrites `CASE x WHEN` by its rule.
    pub(super) fn compare_cases(&mut self, base: &Operand, tests: &[Operand]) -> Step {
        let Some(group) = Group::new(base, tests.iter().collect()) else { return Ok(()) };
        self.implicit_rule(&group).map_or(Ok(()), |rule| self.normalize(&group, rule))
    }

    /// The same for the call of `nullif` that begins at this token.
    pub(super) fn compare_in_nullif(&mut self, start: usize, arguments: &[Operand]) -> Step {
        // Unlike `CASE`, a function gives a number no affinity of the id beside it.
        let is_id_beside_number = |(id, other): (&Operand, Type)| {
            matches!(id.ty.kind, Kind::UntypedId | Kind::NumericId) && other.kind.is_number()
        };
        if let [first, second] = arguments
            && let Some(group) = Group::new(first, vec![second])
            && let Some(rule) =
                self.implicit_rule(&group).or(group.sides().any(is_id_beside_number).then_some(Rule::Text))
        {
            self.edits.replace(start, rule.call(NULL_IF))?;
            self.edits.replace(start + 1, String::new())?;
        }
        Ok(())
    }

    /// Makes numbers of the operands that spell one.
    fn normalize(&mut self, group: &Group<'_>, rule: Rule) -> Step {
        for operand in group.operands() {
            let is_text = operand.ty.kind == Kind::Text && !operand.ty.may_be_parameter && rule != Rule::NoCase;
            if is_text || operand.ty.kind == Kind::Null || operand.ty.kind.is_number() && !operand.ty.may_be_parameter {
                continue;
            } else if operand.range.is_empty() {
                self.warn(NOT_CONVERTED);
            }
            self.edits.wrap(&operand.range, &rule.call(NORMALIZE), ")")?;
        }
        Ok(())
    }

    /// A condition on an untyped column that holds wherever this equality does, and that SQLite offers to a plan. Its
    /// values have a numeric affinity, under which SQLite takes at least the same texts for numbers.
    fn lookups(&mut self, group: &Group<'_>, is_list: bool) -> Step<Option<String>> {
        let token = self.tokens.kind(group.left.range.end);
        let (column, values) = match group.right[..] {
            [right] if right.ty.kind == UNTYPED && token != TK_IN => (right, vec![group.left]),
            _ => (group.left, group.right.clone()),
        };
        let may_be_word = |value: &Operand| match value.ty.kind {
            // In a subquery, a window function would see no other rows.
            _ if value.range.clone().any(|at| self.tokens.is_any(at, &["over"])) => false,
            Kind::Dynamic => !value.range.is_empty() && !value.ty.is_volatile,
            Kind::UntypedId | Kind::NumericId => !value.range.is_empty() && value.ty.is_plain_column(),
            _ => value.range.len() == 1 && self.tokens.kind(value.range.start) == TK_VARIABLE,
        };
        let is_number =
            |value: &Operand| value.ty.is_plain_number() && !value.ty.may_be_parameter && !value.ty.is_volatile;
        let is_usable = (is_list || matches!(token, TK_EQ | TK_IS))
            && column.ty.kind == UNTYPED
            && column.ty.has_affinity
            && values.len() <= MAX_LOOKUPS
            && values.iter().all(|value| is_number(value) || may_be_word(value));
        let Some(Reference::Column(reference)) = is_usable.then_some(column.ty.reference) else {
            return Ok(None);
        };
        let (name, operator) = (self.edits.copy(&column.range)?, if token == TK_IS { "IS" } else { "=" });
        let mut lookups = Vec::new();
        for value in values {
            let mut copy = self.edits.copy(&value.range)?;
            if matches!(value.ty.kind, Kind::UntypedId | Kind::NumericId) {
                // An index finds `true` by the number 1, but not by that text.
                copy = format!("{}{copy})", Rule::Untyped.call(NORMALIZE));
            }
            lookups.push(if is_number(value) {
                format!("{name} {operator} CAST({copy} AS NUMERIC)")
            } else {
                // A CAST would make 0 of a word. A subquery has the first row's value, and its last SELECT's affinity.
                format!("{name} {operator} (SELECT {copy} UNION ALL SELECT CAST(NULL AS NUMERIC))")
            });
        }
        self.context.compared.with_lookups.insert(reference);
        self.context.access.has_or |= lookups.len() > 1;
        Ok(Some(lookups.join(" OR ")))
    }

    /// Rewrites `<`, `BETWEEN` or their like on numeric ids.
    fn order_ids(&mut self, range: &Range<usize>, group: &Group<'_>, is_scalar: bool) -> Step {
        let tokens = self.tokens;
        let is_id_column = |operand: &Operand| operand.ty.kind == Kind::NumericId && operand.ty.is_plain_column();
        // The text of any other number may be no integer.
        let is_like_id = |operand: &Operand| {
            let Range { start, end } = tokens.without_parentheses(operand.range.clone());
            let is_integer =
                tokens.previous(end) == TK_INTEGER && end == start + 1 + usize::from(tokens.kind(start) == TK_MINUS);
            is_integer || !(operand.ty.kind.is_number() || operand.ty.is_numeric_column || operand.range.is_empty())
        };
        let is_audited = is_scalar && group.operands().any(|operand| operand.ty.kind != Kind::NumericId);
        self.context.findings.needs_audit |= is_audited;
        let as_untyped = (is_audited && self.is_audit)
            .then(|| self.edits.copy_with(range, |edits| compare_by_call((edits, tokens), range, group, Rule::Untyped)))
            .transpose()?;
        if group.operands().any(is_id_column) && group.operands().all(is_like_id) {
            // This also takes their own collation from other columns.
            let is_quoted =
                |operand: &Operand| operand.range.len() == 1 && tokens.kind(operand.range.start) == TK_STRING;
            let mut others = group.operands().filter(|operand| !is_id_column(operand) && !is_quoted(operand));
            others.try_for_each(|operand| self.convert(operand, ColumnType::Text))?;
        } else if is_scalar {
            compare_by_call((&mut self.edits, tokens), range, group, Rule::Id)?;
        } else {
            self.normalize(group, Rule::Id)?;
        }
        as_untyped.map_or(Ok(()), |as_untyped| self.audit_id_order(range, &as_untyped))
    }
}
