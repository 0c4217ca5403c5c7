//! The audit of a write: its query once more, with numbers that are stored as texts compared as numbers.
//!
//! Each comparison that may meet such a text is evaluated both ways. The query goes on with the numeric result, and
//! records the first comparison whose results differ.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use rusqlite::functions::Context;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, Error, Result, ffi};

use super::analyzer::{Analyzer, Step};
use super::comparison::{Group, Operator};
use super::convert::{converted_or_argument, spelled_number};
use super::types::{Kind, Operand, Type};
use crate::errors::{SqlError, stopped};
use crate::functions::PURE;
use crate::query::{Request, Shared};
use crate::text::tree::Expr;
use ddb_model::{Code, ColumnType, Failure, KeyRange, Value, sql_literal};

/// `f(as_written, numeric, operand, table)` is the numeric result. With a table, only if all its ids are integers.
const AUDIT: &str = "_ddb_audit";
/// `f(x, …)` is `x` as a number if all arguments are numbers or spell one.
const ALL_NUMBERS: &str = "_ddb_all_numbers";
/// `f(x)` is `x` as a number if it is the usual spelling of one, so that `'007'` and `'7'` stay different.
const CANONICAL: &str = "_ddb_canonical";
/// `f(as_written, as_untyped)` is what a bound on numeric ids gives in another untyped column.
const AUDIT_IDS: &str = "_ddb_audit_ids";

const DIGITS_AND_NUMBER: &str =
    "a computed number is compared with a text, which is greater than any number; write CAST(… AS NUMERIC)";

/// What an audit finds out while it runs.
#[derive(Default)]
pub(crate) struct Audit {
    /// The first comparison that gives another result with numbers.
    pub(crate) difference: OnceLock<Failure>,
    /// Whether comparisons of unlike values count too.
    pub(super) checks_order: bool,
    /// Whether bytes are compared as text, which may also find further rows.
    mixes_bytes: bool,
    /// The result that unlike values get, and whether there was one.
    pub(super) assumed: Option<bool>,
    pub(crate) has_unlike: OnceLock<()>,
    /// By table, whether all its ids are integers.
    has_integer_ids: Mutex<BTreeMap<String, bool>>,
}

/// A comparison as the audit evaluates it.
pub(super) struct NumericComparison {
    range: Range<usize>,
    /// The arguments of `AUDIT` after the first.
    arguments: String,
}

/// Whether a value of the type `text` may be a text that the user takes for a number, beside one of the type `other`.
fn may_be_number_as_text(text: Type, other: Type, is_equality: bool) -> bool {
    let is_number = other.kind.is_number() && !other.has_affinity;
    match (text.kind, other.kind) {
        (Kind::Digits, Kind::Parameter) => !text.may_be_literal,
        (Kind::Digits, _) => is_number,
        (Kind::Text | Kind::Dynamic, _) => {
            is_number && !(text.kind == Kind::Text && (text.has_affinity || text.may_be_literal))
        }
        // `untyped_comparison` has mended the others.
        (Kind::Stored(ColumnType::Any), kind) => is_equality && (kind.is_untyped() || kind == Kind::Dynamic),
        // The affinity of an id makes a text of the number, which is equal to the same ids.
        (Kind::UntypedId, _) if is_equality && text.has_affinity => false,
        // As in `id < (SELECT max(id) …)`. Between two columns, any order of the ids will do.
        (Kind::UntypedId, Kind::UntypedId) => !is_equality && text.has_affinity && !other.has_affinity,
        (Kind::UntypedId, kind) => is_number || kind.is_dynamic() || kind == Kind::Parameter,
        _ => false,
    }
}

impl<'a> Analyzer<'a, '_> {
    /// The condition of a WHERE. With `keeps_plan` an audit also requires it as it was written: it then uses the same
    /// indexes, and under a LIMIT finds the same rows unless one of them is wrong.
    pub(super) fn condition(&mut self, expr: &'a Expr<'a>, keeps_plan: bool) -> Step<Type> {
        if !(self.is_audit && keeps_plan) || self.context.env.audit.as_ref().is_some_and(|audit| audit.mixes_bytes) {
            return Ok(self.expression(expr)?.ty);
        }
        self.is_audit = false;
        let range = self.expression(expr)?.range;
        let as_written = self.edits.copy(&range)?;
        self.edits.clear(range.clone());
        self.is_audit = true;
        let condition = self.expression(expr)?;
        self.edits.wrap(&range, &format!("({as_written}) AND ("), ")")?;
        Ok(condition.ty)
    }

    /// Notes a `bytes` column beside a `text` column; an audit compares both as text.
    pub(super) fn audit_bytes(&mut self, operand: &Operand, other: Type) -> Step {
        let is_column = |ty: Type, kind| ty.kind == Kind::Stored(kind) && ty.origin.is_some();
        if is_column(operand.ty, ColumnType::Bytes) && is_column(other, ColumnType::Text) && !operand.range.is_empty() {
            (self.context.findings.needs_audit, self.context.findings.mixes_bytes) = (true, true);
            self.is_audit.then(|| self.edits.wrap(&operand.range, "CAST(", " AS TEXT)")).transpose()?;
        }
        Ok(())
    }

    /// Notes a comparison that may compare numbers as texts; in an audit, returns its numeric form.
    pub(super) fn numeric_comparison(
        &mut self,
        operator: &Operator,
        groups: &[Group<'_>],
    ) -> Step<Option<NumericComparison>> {
        let (range, is_equality, is_negated) = match operator {
            Operator::Equality { range, is_negated, .. } => (Some(range), true, *is_negated),
            Operator::Order(range) => (Some(range), false, false),
            Operator::Implicit => (None, true, false),
        };
        let mut suspects = Vec::new();
        for group in groups {
            let sides = group.sides().filter(|(operand, other)| may_be_number_as_text(operand.ty, *other, is_equality));
            let Some((operand, other)) = sides.min_by_key(|(operand, _)| operand.ty.kind != Kind::UntypedId) else {
                continue;
            };
            if matches!(operand.ty.kind, Kind::Digits | Kind::Text) && other.kind.is_number() {
                self.warn(DIGITS_AND_NUMBER);
            } else if !is_equality || other.kind.is_number() {
                self.context
                    .compared
                    .with_numbers
                    .extend(operand.ty.origin.filter(|_| operand.ty.kind == Kind::UntypedId));
            }
            // An equality that fails only selects rows under a NOT. That of a join would lose its index.
            if !is_equality || is_negated || self.is_negated && other.origin.is_none() {
                suspects.push((group, operand, other));
            }
        }
        let Some(range) = range else { return Ok(None) };
        self.context.findings.needs_audit |= !suspects.is_empty();
        let Some((_, suspect, _)) = suspects.first().filter(|_| self.is_audit) else { return Ok(None) };
        let numeric = self.edits.copy_with(range, |edits| {
            for (group, _, other) in &suspects {
                let function = if is_equality && !other.kind.is_number() { CANONICAL } else { ALL_NUMBERS };
                let mut arguments = String::new();
                for (operand, _) in group.sides().filter(|(operand, _)| !is_equality && !operand.range.is_empty()) {
                    arguments.extend([", ", &edits.copy(&operand.range)?]);
                }
                let collation = group.sides().find(|(operand, _)| operand.ty.has_affinity);
                let collation =
                    if collation.is_some_and(|(operand, _)| operand.ty.is_nocase) { " COLLATE NOCASE" } else { "" };
                let (prefix, suffix) = (format!("{function}("), format!("{arguments}){collation}"));
                group.sides().try_for_each(|(operand, _)| edits.wrap(&operand.range, &prefix, &suffix))?;
            }
            Ok(())
        })?;
        let id_of = suspect.ty.origin.filter(|_| suspect.ty.kind == Kind::UntypedId).map(|(table, _)| table);
        let table = self.context.tables.iter().find(|table| Some(table.id) == id_of);
        let table = sql_literal(&table.map_or(Value::Null, |table| Value::Text(table.name.clone())));
        let operand = sql_literal(&Value::Text(self.quote(suspect.range.clone())));
        Ok(Some(NumericComparison { range: range.clone(), arguments: format!("{numeric}, {operand}, {table}") }))
    }

    /// Makes a comparison of numeric ids give the result of its other form.
    pub(super) fn audit_id_order(&mut self, range: &Range<usize>, as_untyped: &str) -> Step {
        Ok(self.edits.wrap(range, &format!("{AUDIT_IDS}("), &format!(", {as_untyped})"))?)
    }

    pub(super) fn audit_comparison(&mut self, NumericComparison { range, arguments }: &NumericComparison) -> Step {
        Ok(self.edits.wrap(range, &format!("{AUDIT}("), &format!(", {arguments})"))?)
    }
}

impl Audit {
    pub(crate) fn new(checks_order: bool, assumed: Option<bool>, mixes_bytes: bool) -> Audit {
        let audit = Audit { checks_order, assumed, mixes_bytes, ..Audit::default() };
        if mixes_bytes {
            let failure = Failure::new(
                Code::TypeMismatch,
                "a bytes column is compared with a text column, and as texts they would change other rows",
            );
            audit.difference.get_or_init(|| {
                failure
                    .hint("write CAST(… AS TEXT) around the bytes column; an exact table keeps a text in a BLOB column")
            });
        }
        audit
    }

    fn record(&self, operand: &str, is_id: bool) {
        self.difference.get_or_init(|| {
            let declare = if is_id {
                "create the table with id:int; to compare texts, CAST the other side AS TEXT"
            } else {
                "store numbers as numbers, with := or a column type"
            };
            Failure::new(
                Code::TypeMismatch,
                format!("a row matches only because the numbers in {operand} are compared as text"),
            )
            .hint(format!("write CAST({operand} AS NUMERIC), or {declare}"))
        });
    }

    fn has_integer_ids(&self, table: &str, request: &Request) -> Result<bool> {
        let mut known = self.has_integer_ids.lock();
        if let Some(has_integer_ids) = known.get(table) {
            return Ok(*has_integer_ids);
        }
        let scan = || -> Result<bool, SqlError> {
            let mut rows = request.view.cursor(&request.view.table(table)?);
            rows.scan(&KeyRange::default())?;
            while request.gate.ended().is_none() && rows.advance()? {
                if !ddb_model::is_integer_id(rows.id()?) {
                    return Ok(false);
                }
            }
            Ok(true)
        };
        match scan() {
            _ if request.gate.ended().is_some() => Err(stopped(ffi::SQLITE_INTERRUPT)),
            Ok(has_integer_ids) => Ok(*known.entry(table.into()).or_insert(has_integer_ids)),
            Err(error) => Err(Error::UserFunctionError(error.into())),
        }
    }
}

/// The position of the argument of `AUDIT` that is its result.
fn choose_result(call: &Context<'_>, shared: &Shared) -> Result<usize> {
    if call.get_raw(0) == call.get_raw(1) {
        return Ok(0);
    }
    let (request, table) = (shared.request()?, call.get_raw(3).as_str().ok());
    match &request.env.audit {
        Some(audit) if table.map_or(Ok(true), |table| audit.has_integer_ids(table, &request))? => {
            audit.record(call.get_raw(2).as_str().unwrap_or_default(), table.is_some());
            Ok(1)
        }
        _ => Ok(0),
    }
}

pub(super) fn register_functions(connection: &Connection, shared: &Arc<Shared>) -> Result<()> {
    super::unlike::register_function(connection, shared.clone())?;
    let (for_function, for_ids) = (shared.clone(), shared.clone());
    connection.create_scalar_function(AUDIT, 4, PURE, move |call| {
        Ok(converted_or_argument(None, call, choose_result(call, &for_function)?))
    })?;
    connection.create_scalar_function(AUDIT_IDS, 2, PURE, move |call| {
        if call.get_raw(0) != call.get_raw(1)
            && let Some(audit) = &for_ids.request()?.env.audit
        {
            audit.difference.get_or_init(|| {
                Failure::new(
                    Code::TypeMismatch,
                    "a row matches only because ids that are integers come before all others",
                )
                .hint("create the table with id:int or id:text; for the order of texts, write id COLLATE BINARY")
            });
        }
        Ok(converted_or_argument(None, call, 1))
    })?;
    connection.create_scalar_function(CANONICAL, 1, PURE, |call| {
        let is_canonical = |number: &Value| call.get_raw(0).as_str().is_ok_and(|text| text == sql_literal(number));
        Ok(converted_or_argument(spelled_number(call.get_raw(0)).filter(is_canonical), call, 0))
    })?;
    (1..=4).try_for_each(|arguments| {
        connection.create_scalar_function(ALL_NUMBERS, arguments, PURE, |call| {
            let is_number = |argument| !matches!(argument, ValueRef::Text(_)) || spelled_number(argument).is_some();
            let are_numbers = (1..call.len()).all(|position| is_number(call.get_raw(position)));
            Ok(converted_or_argument(spelled_number(call.get_raw(0)).filter(|_| are_numbers), call, 0))
        })
    })
}
