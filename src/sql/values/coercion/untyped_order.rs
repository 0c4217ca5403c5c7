//! Makes `ORDER BY`, `min` and `max` sort untyped values as a search does: first the numbers and the texts that spell one,
//! by their values, and then the other texts. The results are still the stored values.

use std::collections::HashSet;
use std::ops::Range;

use sqlite3_parser::dialect::TokenType::{TK_INTEGER, TK_STRING};

use super::analyzer::{Analyzer, Step};
use super::scope::Column;
use super::types::{Collation, Kind, Operand, Type};
use super::untyped_comparison::UNTYPED;
use crate::text::quoted;
use crate::values::untyped::{DECODE, ENCODE, ID_COLLATION, NORMALIZE, Rule, UNTYPED_COLLATION};

impl Type {
    /// The rule by which it has to be sorted, if that is not SQLite's. A column of numeric ids has its collation.
    pub(super) fn sorting_rule(self) -> Option<Rule> {
        match self.kind {
            _ if self.collation != Collation::Other => None,
            UNTYPED if self.is_nocase => Some(Rule::NoCase),
            UNTYPED => Some(Rule::Untyped),
            Kind::NumericId if !self.is_plain_column() => Some(Rule::Id),
            _ => None,
        }
    }
}

impl Analyzer<'_, '_> {
    /// The position of the result that a term of a query's `ORDER BY` names or numbers.
    fn result_position(&self, term: &Operand, results: &[Column]) -> Option<usize> {
        let token = Some(self.tokens.without_parentheses(term.range.clone())).filter(|range| range.len() == 1)?.start;
        let name = self.tokens.name(token);
        match self.tokens.kind(token) {
            TK_INTEGER => name.parse::<usize>().ok()?.checked_sub(1).filter(|position| *position < results.len()),
            kind if kind == TK_STRING || !self.tokens.is_word(token) => None,
            _ => results.iter().position(|(result, _)| result.eq_ignore_ascii_case(&name)),
        }
    }

    /// Rewrites a term that is an expression, as all are in a window or an aggregate.
    pub(super) fn sort_by_expression(&mut self, term: &Operand) -> Step {
        let rule = term.ty.sorting_rule();
        Ok(rule.map_or(Ok(()), |rule| self.edits.wrap(&term.range, &rule.call(NORMALIZE), ")"))?)
    }

    /// Rewrites a term that stands for a result, of which `expression` is a copy. Without one, only a collation can help,
    /// under which the stored numbers come before all texts.
    fn sort_by_result(&mut self, term: &Operand, rule: Option<Rule>, expression: Option<String>) -> Step {
        let token = self.tokens.without_parentheses(term.range.clone()).start;
        match (rule, expression) {
            (Some(rule), Some(expression)) => {
                self.edits.replace(token, format!("{}{expression})", rule.call(NORMALIZE)))
            }
            (Some(Rule::Untyped), None) => self.edits.wrap(&term.range, "", &format!(" COLLATE {UNTYPED_COLLATION}")),
            (Some(Rule::Id), None) => self.edits.wrap(&term.range, "", &format!(" COLLATE {ID_COLLATION}")),
            (Some(Rule::NoCase | Rule::Text) | None, _) => Ok(()),
        }?;
        Ok(())
    }

    /// Rewrites the `ORDER BY` of the current SELECT.
    pub(super) fn sort_select(&mut self, terms: &[Operand], results: &[Column]) -> Step {
        for term in terms {
            match self.result_position(term, results) {
                Some(position) => {
                    let expression = self.scope()?.sortable.get(&position).cloned();
                    self.sort_by_result(term, results[position].1.sorting_rule(), expression)?;
                }
                None => self.sort_by_expression(term)?,
            }
        }
        Ok(())
    }

    /// Rewrites that of a compound query, which SQLite only sorts by its results as they are. So its `selects` become a
    /// subquery, if they may and its columns have names.
    pub(super) fn sort_compound(
        &mut self,
        terms: &[Operand],
        results: &[Column],
        selects: Option<Range<usize>>,
    ) -> Step {
        let positions: Vec<Option<usize>> = terms.iter().map(|term| self.result_position(term, results)).collect();
        let rules =
            terms.iter().zip(&positions).map(|(term, at)| at.map_or(term.ty, |at| results[at].1).sorting_rule());
        let rules: Vec<Option<Rule>> = rules.collect();
        let mut names = HashSet::new();
        let has_names = results.iter().all(|(name, _)| name.is_empty() || names.insert(name.to_ascii_lowercase()))
            && positions
                .iter()
                .zip(&rules)
                .all(|(at, rule)| at.is_some_and(|at| rule.is_none() || !results[at].0.is_empty()));
        // Ids are never stored as numbers.
        let selects = selects.filter(|_| has_names && rules.iter().flatten().any(|rule| *rule != Rule::Id));
        selects.iter().try_for_each(|selects| self.edits.wrap(selects, "SELECT * FROM (", ")"))?;
        for ((term, position), rule) in terms.iter().zip(positions).zip(rules) {
            let name = position.filter(|_| selects.is_some()).map(|position| quoted(&results[position].0));
            self.sort_by_result(term, rule, name)?;
        }
        Ok(())
    }

    /// Rewrites the call of `min` or `max` that has these tokens. It stays that function, so that a window still works, and
    /// the other results still come from the row with that value.
    pub(super) fn choose_extreme(&mut self, call: Range<usize>, arguments: &[Operand]) -> Step {
        let ty = if let [only] = arguments { only.ty } else { Type::one_of(arguments) };
        let Some(rule) = ty.sorting_rule() else { return Ok(()) };
        let is_nocase = rule == Rule::Untyped && arguments.iter().any(|argument| argument.ty.is_nocase);
        let encode = if is_nocase { Rule::NoCase } else { rule }.call(ENCODE);
        arguments.iter().try_for_each(|argument| self.edits.wrap(&argument.range, &encode, ")"))?;
        Ok(self.edits.wrap(&call, &format!("{DECODE}("), ")")?)
    }
}
