//! The audit of comparisons that order unlike values, such as milliseconds and a date in a `variant` column. They get
//! other results, so that a write which depends on one is refused. Drivers and triggers keep SQLite's results.

use std::ops::Range;
use std::sync::Arc;

use rusqlite::types::ValueRef;
use rusqlite::{Connection, Result};

use super::analyzer::{Analyzer, Step};
use super::comparison::{Group, Operator};
use super::types::{Kind, Operand, Type};
use crate::functions::PURE;
use crate::query::Shared;
use ddb_model::{Code, ColumnType, Failure, Value, is_misordered, sql_literal};

/// `f(result, is_text_column, left, right)` is the result, or the assumed one if the two values are misordered.
const IF_ALIKE: &str = "_ddb_if_alike";

impl Analyzer<'_, '_> {
    /// Notes a comparison that may order unlike values. In an audit, returns the further arguments of each check.
    pub(super) fn order_checks(
        &mut self,
        operator: &Operator,
        groups: &[Group<'_>],
    ) -> Step<Vec<(Range<usize>, String)>> {
        let Operator::Order(range) = operator else { return Ok(Vec::new()) };
        let may_be_unlike = |column: Type, other: Type| match column.kind {
            Kind::Opaque => column.origin.is_some(),
            Kind::Stored(ColumnType::Int | ColumnType::Float) => other.kind == Kind::Text && !other.varies_by_row,
            _ => false,
        };
        let is_text_bound =
            |column: Type, bound: Type| column.kind == Kind::Stored(ColumnType::Text) && !bound.varies_by_row;
        let mut checks = Vec::new();
        for (left, right) in groups.iter().flat_map(|group| group.right.iter().map(|right| (group.left, *right))) {
            let (left_type, right_type) = (self.as_declared(left.ty), self.as_declared(right.ty));
            let is_text = !may_be_unlike(left_type, right_type) && !may_be_unlike(right_type, left_type);
            let is_unsuitable = |side: &Operand| side.range.is_empty() || side.ty.is_volatile || side.ty.kind.is_time();
            if is_unsuitable(left)
                || is_unsuitable(right)
                || is_text && !is_text_bound(left_type, right_type) && !is_text_bound(right_type, left_type)
            {
                continue;
            }
            self.context.findings.may_misorder = true;
            if self.is_audit {
                let (left, right) = (self.edits.copy(&left.range)?, self.edits.copy(&right.range)?);
                checks.push((range.clone(), format!(", {}, {left}, {right})", u8::from(is_text))));
            }
        }
        Ok(checks)
    }

    /// The type of an exact column that can only hold one kind of value besides blobs.
    fn as_declared(&self, ty: Type) -> Type {
        let kind = ty.origin.and_then(|(id, column)| {
            Some(column.kind(self.context.tables.iter().find(|table| table.id == id && table.is_exact())?))
        });
        match kind {
            Some(kind @ (ColumnType::Int | ColumnType::Exact(ddb_model::ExactType::Text)))
                if ty.kind == Kind::Opaque =>
            {
                Type { kind: Kind::Stored(kind.for_commands()), ..ty }
            }
            _ => ty,
        }
    }

    pub(super) fn add_order_checks(&mut self, checks: &[(Range<usize>, String)]) -> Step {
        Ok(checks
            .iter()
            .try_for_each(|(range, arguments)| self.edits.wrap(range, &format!("{IF_ALIKE}("), arguments))?)
    }
}

/// A value, as far as it is needed to tell its kind.
fn beginning(value: ValueRef<'_>) -> Value {
    match value {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(number) => Value::Int(number),
        ValueRef::Real(number) => Value::Float(number),
        ValueRef::Text(text) => Value::Text(String::from_utf8_lossy(&text[..text.len().min(60)]).into()),
        ValueRef::Blob(bytes) => Value::Bytes(bytes[..bytes.len().min(16)].into()),
    }
}

pub(super) fn register_function(connection: &Connection, shared: Arc<Shared>) -> Result<()> {
    connection.create_scalar_function(IF_ALIKE, 4, PURE, move |call| {
        let (left, right) = (beginning(call.get_raw(2)), beginning(call.get_raw(3)));
        if is_misordered(&left, &right, call.get(1)?)
            && let Some(audit) = shared.request()?.notes.audit.as_ref().filter(|audit| audit.checks_order)
        {
            audit.difference.get_or_init(|| {
                let message = format!(
                    "a row matches only because of how SQLite orders {} and {}",
                    sql_literal(&left),
                    sql_literal(&right)
                );
                Failure::new(Code::TypeMismatch, message)
                    .hint("write the value as the column stores it; unixepoch(…) turns any time in text into seconds")
            });
            audit.has_unlike.get_or_init(|| ());
            return Ok(audit.assumed.map(i64::from));
        }
        call.get::<Option<i64>>(0)
    })
}
