//! The audit of comparisons that order unlike values, such as milliseconds and a date in a `variant` column. They get
//! other results, so that a write which depends on one is refused. Drivers and triggers keep SQLite's results.

use std::ops::Range;
use std::sync::Arc;

use rusqlite::types::ValueRef;
use rusqlite::{Connection, Result};
use sqlite3_parser::dialect::TokenType::{TK_BETWEEN, TK_GE, TK_LT};

use super::analyzer::{Analyzer, Step};
use super::comparison::{Group, Operator};
use super::types::{Kind, Operand, Type};
use crate::functions::PURE;
use crate::plan::VtabColumn;
use crate::query::Shared;
use ddb_model::{Code, ColumnType, Failure, OrderedAs, Value, is_date, is_misordered, sql_literal};

/// `f(result, order, tie, stored, bound)` is the result, or the assumed one if the two values are misordered.
const IF_ALIKE: &str = "_ddb_if_alike";

/// The values of that function's `order`.
const ORDERS: [OrderedAs; 4] = [OrderedAs::Text, OrderedAs::Variant, OrderedAs::Time, OrderedAs::Computed];

impl Analyzer<'_, '_> {
    /// Notes a comparison that may order unlike values. In an audit, returns the further arguments of each check.
    pub(super) fn order_checks(
        &mut self,
        operator: &Operator,
        groups: &[Group<'_>],
    ) -> Step<Vec<(Range<usize>, String)>> {
        let Operator::Order(range, sign) = operator else { return Ok(Vec::new()) };
        let may_be_unlike = |column: Type, other: Type| match column.kind {
            Kind::Opaque => column.origin.is_some(),
            Kind::Stored(ColumnType::Int | ColumnType::Float) => other.kind == Kind::Text && !other.varies_by_row,
            _ => false,
        };
        let is_text_bound =
            |column: Type, bound: Type| column.kind == Kind::Stored(ColumnType::Text) && !bound.varies_by_row;
        let is_computed_text = |text: Type, other: Type| {
            matches!(text.kind, Kind::Digits | Kind::TimeText)
                && other.kind == Kind::Number
                && !text.has_affinity
                && !other.has_affinity
        };
        let mut checks = Vec::new();
        let pairs = groups.iter().flat_map(|group| group.right.iter().map(|right| (group.left, *right)).enumerate());
        for (position, (left, right)) in pairs {
            let (left_type, right_type) = (self.as_declared(left.ty), self.as_declared(right.ty));
            let is_computed =
                self.context.is_exact && (is_computed_text(left.ty, right.ty) || is_computed_text(right.ty, left.ty));
            let is_text =
                !is_computed && !may_be_unlike(left_type, right_type) && !may_be_unlike(right_type, left_type);
            let is_unsuitable = |side: &Operand| side.range.is_empty() || side.ty.is_volatile || side.ty.kind.is_time();
            if is_unsuitable(left)
                || is_unsuitable(right)
                || is_text && !is_text_bound(left_type, right_type) && !is_text_bound(right_type, left_type)
            {
                continue;
            }
            self.context.findings.may_misorder = true;
            if self.is_audit {
                let is_reversed = !left.ty.varies_by_row || left.ty.origin.is_none() && right.ty.origin.is_some();
                let (stored, bound) = if is_reversed { (right, left) } else { (left, right) };
                let order = match (is_computed, is_text) {
                    (true, _) => OrderedAs::Computed,
                    (_, true) => OrderedAs::Text,
                    _ => self.order_of(stored.ty, bound),
                };
                // The second bound of `BETWEEN` is that of a `<=`.
                let splits_below = matches!(sign, TK_LT | TK_GE | TK_BETWEEN) && position == 0;
                let tie = if splits_below == is_reversed { -1 } else { 1 };
                let stored = self.edits.copy(&stored.range)?;
                let bound = self.edits.copy(&bound.range)?;
                checks.push((range.clone(), format!(", {}, {tie}, {stored}, {bound})", order as usize)));
            }
        }
        Ok(checks)
    }

    /// How a column that is not a text column orders its values.
    fn order_of(&self, ty: Type, bound: &Operand) -> OrderedAs {
        // A column that is compared with the clock holds times, whatever its declaration says.
        if bound.ty.is_clock {
            return OrderedAs::Time;
        }
        let Some((id, VtabColumn::Column(place))) = ty.origin else { return OrderedAs::Variant };
        let is_time = self.context.tables.iter().any(|table| table.id == id && table.meaning(place).is_time());
        if is_time { OrderedAs::Time } else { OrderedAs::Variant }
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

/// Whether a time in text is compared with one of the bounds that are no times, but that SQL often uses for the end of a
/// range: `''`, `'0000-00-00'`, `'2026-02-31'` or `'24:00:00'`.
fn is_open_bound(stored: &Value, bound: &Value) -> bool {
    let (Value::Text(_), Value::Text(bound)) = (stored, bound) else { return false };
    let (date, time) = bound.split_once(' ').unwrap_or((bound, bound));
    let is_past_month = date.strip_suffix("-31").is_some_and(|month| is_date(&format!("{month}-01")) && !is_date(date));
    let is_past_day = matches!(time, "24:00" | "24:00:00") && (date == time || is_date(date));
    bound.is_empty() || date == "0000-00-00" || is_past_month || is_past_day
}

pub(super) fn register_function(connection: &Connection, shared: Arc<Shared>) -> Result<()> {
    connection.create_scalar_function(IF_ALIKE, 5, PURE, move |call| {
        let (left, right) = (beginning(call.get_raw(3)), beginning(call.get_raw(4)));
        let order = ORDERS.get(usize::from(call.get::<u8>(1)?));
        let tie = call.get::<i64>(2)?.cmp(&0);
        if order.is_some_and(|order| is_misordered(&left, &right, *order, tie))
            && !is_open_bound(&left, &right)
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
