//! Keeps comparisons of timestamps chronological where SQLite forgets the collation of their column.
//!
//! A column's collation does not pass through `max`, `coalesce`, `CASE`, `UNION` or a subquery, and loses to that of a
//! column on its left. So an explicit `COLLATE` is added there, and to `'now'` where that is compared with a date.

use sqlite3_parser::dialect::TokenType::{TK_LP, TK_STRING};

use super::analyzer::{Analyzer, Step};
use super::comparison::Group;
use super::types::{Collation, Kind, Operand};
use crate::values::moment::is_relative;

/// What is added after an operand. It is removed from the names of result columns.
pub(crate) const COLLATE: &str = " COLLATE [INSTANT]";

/// The warning for a statement to which it could not be added.
pub(crate) const COMPARED_AS_TEXT: &str =
    "a computed timestamp may be compared as text here; compare unixepoch(…, 'subsec') of both sides";

impl Analyzer<'_, '_> {
    fn collate(&mut self, operand: &Operand) -> Step {
        if operand.range.is_empty() {
            self.warn(COMPARED_AS_TEXT);
            return Ok(());
        }
        Ok(self.edits.collate(operand.range.end - 1)?)
    }

    /// Collates the timestamps among the values of which a function or `CASE` returns one. Returns the result's collation.
    pub(super) fn collate_choices(&mut self, choices: &mut [Operand]) -> Step<Collation> {
        if choices.iter().any(|choice| choice.ty.collation == Collation::Chosen) {
            return Ok(Collation::Chosen);
        }
        let mut result = Collation::Other;
        for choice in choices.iter_mut().filter(|choice| choice.ty.collation.is_instant()) {
            if choice.ty.collation != Collation::Explicit {
                self.collate(choice)?;
            }
            choice.ty.collation = Collation::Explicit;
            result = Collation::Explicit;
        }
        Ok(result)
    }

    /// Collates the operands of a comparison. With the list of an `IN`, SQLite only takes the left side's collation.
    pub(super) fn collate_comparison(&mut self, group: &Group<'_>, is_list: bool) -> Step {
        let left = group.left.ty;
        if left.collation == Collation::Chosen {
            return Ok(());
        } else if group.right.iter().all(|right| right.ty.collation == Collation::Chosen) {
            self.remove_collations(group.left);
            return Ok(());
        } else if left.collation == Collation::Lost {
            self.collate(group.left)?;
        }
        for right in group.right.iter().filter(|right| right.ty.collation.is_instant() && !left.collation.is_instant())
        {
            match right.ty.collation {
                Collation::Explicit => {}
                _ if is_list => self.warn(COMPARED_AS_TEXT),
                Collation::Declared if left.origin.is_none() && !left.varies_by_row => {}
                _ => self.collate(right)?,
            }
        }
        for (operand, other) in group.sides() {
            if !is_list && other.depends_on_time && !other.kind.is_number() && self.may_be_relative_time(operand) {
                self.collate(operand)?;
            }
        }
        Ok(())
    }

    fn may_be_relative_time(&self, operand: &Operand) -> bool {
        let range = self.tokens.without_parentheses(operand.range.clone());
        match self.tokens.kind(range.start) {
            TK_STRING if range.len() == 1 => is_relative(&self.tokens.name(range.start)),
            _ => operand.ty.kind == Kind::Parameter && self.context.env.parameters.has_relative_time,
        }
    }

    /// Removes the added collations that would override the user's. Those within subqueries do not.
    fn remove_collations(&mut self, operand: &Operand) {
        let mut at = operand.range.start;
        while at < operand.range.end {
            self.edits.collated.remove(&at);
            let is_subquery = self.tokens.kind(at) == TK_LP && self.tokens.begins_query(at + 1);
            at = if is_subquery { (self.tokens.after(at) - 1).max(at + 1) } else { at + 1 };
        }
    }
}
