//! Makes the parameters for `NEW.x` and `OLD.x` compare as their columns do.

use sqlite3_parser::dialect::TokenType::{TK_AS, TK_CAST, TK_LP, TK_PLUS};

use super::analyzer::{Analyzer, Step};
use super::types::{Collation, Kind, Operand, Type};
use crate::plan::VtabColumn;
use crate::values::row_parameter::RowParameter;
use ddb_model::ColumnType;

/// The type of one of ddb's own parameters.
pub(super) fn input_type(token: &str) -> Type {
    let Some(RowParameter { kind, is_nocase, .. }) = RowParameter::parse(&token[1..]) else {
        return Type::new(Kind::Opaque);
    };
    let kind = if kind == ColumnType::Variant { Kind::Opaque } else { Kind::Stored(kind) };
    Type { origin: Some((u32::MAX, VtabColumn::Revision)), is_nocase, is_variable: true, ..Type::new(kind) }
}

impl Analyzer<'_, '_> {
    /// The parameter that an operand consists of. Its collation also passes through `+` and `CAST`.
    fn row_parameter(&self, operand: &Operand) -> Option<RowParameter> {
        let tokens = self.tokens;
        let whole = tokens.without_parentheses(operand.range.clone());
        let mut range = whole.clone();
        while range.len() != 1 {
            let next = range.start + 1;
            range = tokens.without_parentheses(match tokens.kind(range.start) {
                TK_PLUS if next < range.end => next..range.end,
                TK_CAST if tokens.after(next) == range.end => {
                    next + 1..tokens.top_level(next + 1..range.end).find(|at| tokens.kind(*at) == TK_AS)?
                }
                _ => return None,
            });
        }
        let parameter = RowParameter::parse(tokens.text(range.start).strip_prefix(':')?)?;
        (range == whole || parameter.place.is_some()).then_some(parameter)
    }

    /// Writes out `NOCASE` if the operand is such a column, and returns whether it is.
    pub(super) fn collate_if_nocase(&mut self, operand: &Operand) -> Step<bool> {
        let is_nocase =
            self.context.env.is_trigger && self.row_parameter(operand).is_some_and(|parameter| parameter.is_nocase);
        if is_nocase {
            self.edits.wrap(&operand.range, "(", " COLLATE NOCASE)")?;
        }
        Ok(is_nocase)
    }

    /// The same for the first argument of the `nullif` that ends before `end`. A subquery keeps the collation from the result,
    /// unless it might capture an aggregate.
    pub(super) fn collate_nullif(&mut self, first: &Operand, end: usize) -> Step {
        if self.collate_if_nocase(first)? && (first.range.end..end).all(|at| self.tokens.kind(at) != TK_LP) {
            self.edits.wrap(&(first.range.start - 2..end), "(SELECT ", ")")?;
        }
        Ok(())
    }

    /// Writes out the collation that SQLite would take from such a column. The integer id of a table that is not
    /// exact also equals a quoted number.
    pub(super) fn collate_row_parameters(&mut self, left: &Operand, right: &[&Operand]) -> Step {
        let is_explicit = |operand: &&Operand| matches!(operand.ty.collation, Collation::Explicit | Collation::Chosen);
        if !self.context.env.is_trigger || right.iter().chain([&left]).any(is_explicit) {
            return Ok(());
        }
        if let Some(RowParameter { place, kind, is_nocase, .. }) = self.row_parameter(left) {
            if place.is_none() && kind == ColumnType::Int && right.iter().any(|operand| operand.ty.kind == Kind::Digits)
            {
                self.edits.wrap(&left.range, "CAST(", " AS INTEGER)")?;
            } else if is_nocase || right.iter().any(|operand| operand.ty.is_nocase) {
                self.edits.wrap(&left.range, "(", if is_nocase { " COLLATE NOCASE)" } else { " COLLATE BINARY)" })?;
            }
        } else if !(left.ty.has_affinity && left.ty.origin.is_some()) {
            for operand in right {
                self.collate_if_nocase(operand)?;
            }
        }
        Ok(())
    }
}
