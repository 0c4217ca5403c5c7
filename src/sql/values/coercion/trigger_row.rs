//! Makes the parameters for `NEW.x` and `OLD.x` compare as their columns do.

use super::analyzer::{Analyzer, Step};
use super::types::{Collation, Kind, Operand, Type};
use crate::plan::VtabColumn;
use crate::trigger::RowParameter;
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
    fn row_parameter(&self, operand: &Operand) -> Option<RowParameter> {
        let range = Some(self.tokens.without_parentheses(operand.range.clone())).filter(|range| range.len() == 1)?;
        RowParameter::parse(self.tokens.text(range.start).strip_prefix(':')?)
    }

    /// Writes out the collation that SQLite would take from such a column. The integer id of a table that is not
    /// exact also equals a quoted number.
    pub(super) fn collate_row_parameters(&mut self, left: &Operand, right: &[&Operand]) -> Step {
        let is_explicit = |operand: &&Operand| matches!(operand.ty.collation, Collation::Explicit | Collation::Chosen);
        if !self.context.notes.is_trigger || right.iter().chain([&left]).any(is_explicit) {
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
                if self.row_parameter(operand).is_some_and(|parameter| parameter.is_nocase) {
                    self.edits.wrap(&operand.range, "(", " COLLATE NOCASE)")?;
                }
            }
        }
        Ok(())
    }
}
