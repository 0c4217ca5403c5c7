//! Translates the conditions that SQLite offers into those that a plan may use.

use std::ffi::c_int;

use rusqlite::Result;
use rusqlite::types::ValueRef;
use rusqlite::vtab::{IndexConstraintOp, IndexInfo};

use super::Tab;
use crate::plan::{Asked, PlanHints, Sign, VtabColumn, serves, term_position};
use crate::query::Request;
use crate::values::untyped::ID_COLLATION;
use crate::values::{moment, value};
use ddb_model::{ColumnType, Expression, IndexTerm, Node, Value};

/// The most conditions that a plan considers. SQLite tests all of them anyway.
const MAX_CONSTRAINTS: usize = 256;

impl Tab {
    /// The conditions that a plan may use.
    pub(super) fn constraints(&self, request: &Request, info: &IndexInfo, hints: &PlanHints) -> Result<Vec<Asked>> {
        let table = &self.source.table;
        let mut asked: Vec<Asked> = Vec::new();
        for (at, constraint) in info.constraints().enumerate().take(MAX_CONSTRAINTS) {
            let Some(place) = self.place(constraint.column()) else { continue };
            if matches!(place, VtabColumn::Column(_)) && has_value(info, at, constraint.operator()) {
                self.source.shared.filter(request, table, place.name(table));
            }
            let Some(mut sign) = sign(&constraint.operator()).filter(|_| constraint.is_usable()) else { continue };
            let collated = if sign.is_null_test() {
                Some(place)
            } else {
                self.with_collation(place, sign, info.collation(at).unwrap_or_default())
            };
            let Some(collated) =
                collated.filter(|collated| *collated == place || hints.compared.with_volatile.is_empty())
            else {
                continue;
            };
            let matches_null =
                constraint.operator() == IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_IS && place != VtabColumn::RowId;
            if (matches_null || self.orders_ids_as_texts(info, (at, place, sign)))
                && !hints.compared.with_volatile.is_empty()
            {
                continue;
            }
            if sign == Sign::Equal {
                let Some(equality) = self.equality(info, (at, place), hints)? else { continue };
                sign = equality;
            }
            // A value in a list may be a number, and an index on an untyped column does not find all that equals one.
            let is_untyped = matches!(place, VtabColumn::Column(at) if table.columns[at].kind == ColumnType::Any);
            if sign == Sign::AnyOf && is_untyped {
                continue;
            }
            let has_texts = place.kind(table) != ColumnType::Int;
            if sign == Sign::AnyOf && has_texts && hints.with_collated_subquery.contains(&(table.id, place)) {
                continue;
            }
            let literal = info.rhs_value(at).ok().flatten().and_then(value::sought);
            let literal = literal.or(sign.is_null_test().then_some(Value::Null));
            let is_join = literal.is_none()
                && sign != Sign::AnyOf
                && !hints.has_one_table
                && hints.compared.with_columns.contains(&(table.id, place));
            let is_lookup = hints.compared.with_lookups.contains(&(table.id, place))
                && !hints.compared.with_numeric_columns.contains(&(table.id, place));
            if is_lookup && sign == Sign::Equal && !is_join {
                sign = Sign::Literal;
            }
            // A numeric bound orders texts otherwise than their keys do.
            let is_text_range = place.kind(table) == ColumnType::Text && !sign.is_equal() && literal.is_none();
            if is_text_range && hints.compared.with_numeric_bounds.contains(&(table.id, place)) {
                continue;
            }
            // Row ids are never null.
            if !sign.is_null_test() || matches!(place, VtabColumn::Column(_)) {
                let is_indexable =
                    serves(place.kind(table), sign) && !(literal.is_none() && self.is_converted(place, sign, hints));
                let place = collated;
                asked.push(Asked { at, place, matches_null, sign, literal, is_indexable, is_join, selectivity: None });
            }
        }
        Ok(asked)
    }

    /// The kind of the equality at this position; `None` if no plan may use it.
    fn equality(&self, info: &IndexInfo, (at, place): (usize, VtabColumn), hints: &PlanHints) -> Result<Option<Sign>> {
        let table = &self.source.table;
        let is_number = place.kind(table).has_numeric_affinity();
        Ok(match info.rhs_value(at).ok().flatten() {
            _ if info.is_in_constraint(at)? => Some(Sign::AnyOf),
            Some(ValueRef::Integer(_) | ValueRef::Real(_)) if is_number || !hints.casts_constants => {
                Some(Sign::Literal)
            }
            None if (!is_number || hints.has_distinct) && hints.row_value_columns.contains(&(table.id, place)) => None,
            _ => Some(Sign::Equal),
        })
    }

    /// The equalities of a text and a date, which only a hash index can use.
    pub(super) fn midnight_joins(&self, info: &IndexInfo) -> Vec<Asked> {
        let mut joins = Vec::new();
        for (at, constraint) in info.constraints().enumerate().take(MAX_CONSTRAINTS) {
            if constraint.is_usable()
                && constraint.operator() == IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_EQ
                && info.collation(at).unwrap_or_default() == moment::MIDNIGHT
                && let Some(place) = self.place(constraint.column())
                && place.kind(&self.source.table) != ColumnType::Date
            {
                joins.push(Asked {
                    at,
                    place,
                    sign: Sign::Equal,
                    literal: None,
                    is_indexable: false,
                    is_join: true,
                    matches_null: false,
                    selectivity: None,
                });
            }
        }
        joins
    }

    /// Whether a comparison may take a column's texts for numbers. A text that spells one is then less than any other.
    fn is_converted(&self, place: VtabColumn, sign: Sign, hints: &PlanHints) -> bool {
        let table = &self.source.table;
        (table.is_exact()
            || table.columns.len() > self.source.stored.columns.len() && !sign.is_equal()
            || matches!(place.kind(table), ColumnType::Exact(_)))
            && !place.kind(table).has_numeric_affinity()
            && hints.compared.with_numeric_columns.contains(&(table.id, place))
    }

    /// The column with SQLite's number.
    pub(super) fn place(&self, column: c_int) -> Option<VtabColumn> {
        let place = usize::try_from(column).ok().and_then(|column| self.places.get(column)).copied();
        if column == self.id || column < 0 { Some(VtabColumn::RowId) } else { place }
    }

    /// The plain or hidden column that has the values of a column in this collation. Without one, a condition is useless.
    fn with_collation(&self, place: VtabColumn, sign: Sign, collation: &str) -> Option<VtabColumn> {
        let table = &self.source.table;
        let suits_ids = sign.is_equal() || place == VtabColumn::RowId && table.has_numeric_ids();
        let collation = if suits_ids && collation == ID_COLLATION { "BINARY" } else { collation };
        if collation.eq_ignore_ascii_case(self.collation(place)) {
            return Some(place);
        }
        let nocase = ["BINARY", "NOCASE"].iter().position(|known| collation.eq_ignore_ascii_case(known))? == 1;
        let term =
            IndexTerm { expression: Expression(vec![Node::Column(table.columns[place.position()?].id)]), nocase };
        term_position(table, &term)
            .map(VtabColumn::Column)
            .filter(|hidden| self.is_hidden_term(*hidden) && *hidden != place)
    }

    /// Whether the condition at this position bounds numeric ids by their bytes, as those for `GLOB 'a*'` do.
    pub(super) fn orders_ids_as_texts(&self, info: &IndexInfo, (at, place, sign): (usize, VtabColumn, Sign)) -> bool {
        place == VtabColumn::RowId
            && !sign.is_equal()
            && self.source.table.has_numeric_ids()
            && info.collation(at).unwrap_or_default() != ID_COLLATION
    }

    pub(super) fn is_hidden_term(&self, place: VtabColumn) -> bool {
        place.position().is_some_and(|position| position >= self.source.stored.columns.len())
    }

    /// The collation with the same order as our keys.
    fn collation(&self, place: VtabColumn) -> &'static str {
        match place {
            VtabColumn::Column(index) if self.source.table.columns[index].kind == ColumnType::Timestamp => {
                moment::COLLATION
            }
            VtabColumn::Column(index) if self.source.table.is_nocase(index) => "NOCASE",
            _ => "BINARY",
        }
    }
}

/// Whether a constraint compares a column with values, and not with another column.
fn has_value(info: &IndexInfo, at: usize, operator: IndexConstraintOp) -> bool {
    match operator {
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_LIMIT | IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_OFFSET => false,
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_ISNULL | IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_ISNOTNULL => {
            true
        }
        _ => matches!(info.rhs_value(at), Ok(Some(_))) || info.is_in_constraint(at).unwrap_or_default(),
    }
}

fn sign(operator: &IndexConstraintOp) -> Option<Sign> {
    Some(match operator {
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_EQ | IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_IS => Sign::Equal,
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_GT => Sign::Greater,
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_GE => Sign::AtLeast,
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_LT => Sign::Less,
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_LE => Sign::AtMost,
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_ISNULL => Sign::Null,
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_ISNOTNULL => Sign::NotNull,
        _ => return None,
    })
}
