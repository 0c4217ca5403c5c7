//! Infers the type of an expression, and hands its comparisons on.

use std::ops::Range;

use sqlite3_parser::dialect::TokenType::*;

use super::analyzer::{Analyzer, Step, Stop};
use super::comparison::Operator;
use super::convert::{DECIMAL_AS_TEXT, is_converted, parse_number};
use super::select::{Output, Usage};
use super::types::{Collation, Kind, Operand, Reference, Type, result_kind};
use crate::text::INPUT;
use crate::text::tree::{Call, Case, Expr, ExprKind, Predicate, Query, Right};
use crate::values::moment::COLLATION;
use ddb_model::ColumnType;

/// SQLite's limit on the expressions of any list other than that of `IN`.
const MAX_EXPRESSIONS: usize = 2_000;

pub(crate) const TIME_AS_NUMBER: &str = "a timestamp or date is used as a number, which is only its year; \
                              write for example unixepoch(t) + 60 or datetime(t, '+1 day')";

/// The functions that return one of their arguments.
const SELECTORS: &str = "min max coalesce ifnull nullif iif if lag lead first_value last_value nth_value";

/// The type of a value of this kind that is computed from these operands.
fn computed<'o>(kind: Kind, operands: impl IntoIterator<Item = &'o Operand>) -> Type {
    let mut result = Type::new(kind);
    for Operand { ty, .. } in operands {
        result.is_volatile |= ty.is_volatile;
        result.varies_by_row |= ty.varies_by_row;
        result.is_variable |= ty.is_variable;
        result.depends_on_time |= ty.depends_on_time;
        if ty.collation == Collation::Chosen {
            result.collation = ty.collation;
        }
        if ty.kind == Kind::TimeArithmetic {
            result.kind = ty.kind;
        }
    }
    result
}

/// The first operand of an expression whose operator follows that.
fn left_operand<'t>(expr: &Expr<'t>) -> Option<&'t Expr<'t>> {
    match expr.kind {
        ExprKind::And([left, _]) | ExprKind::Or([left, _]) | ExprKind::Binary([left, _]) => Some(left),
        ExprKind::Collate(left) | ExprKind::Predicate(Predicate { left, .. }) => Some(left),
        _ => None,
    }
}

impl<'a> Analyzer<'a, '_> {
    pub(super) fn expression(&mut self, expr: &'a Expr<'a>) -> Step<Operand> {
        self.descend(|this| {
            // A chain such as `a OR b OR …` may be of any length, so it is followed without recursion.
            let mut chain = Vec::new();
            let mut first = expr;
            while let Some(left) = left_operand(first) {
                chain.push(first);
                first = left;
            }
            let mut left = this.primary(first)?;
            for operation in chain.into_iter().rev() {
                left = Operand::new(operation.range.clone(), this.operation(operation, &left)?);
            }
            Ok(left)
        })
    }

    pub(super) fn expressions(&mut self, list: &'a [Expr<'a>]) -> Step<Vec<Operand>> {
        if list.len() > MAX_EXPRESSIONS {
            return Err(Stop::Invalid);
        }
        list.iter().map(|expr| self.expression(expr)).collect()
    }

    /// The type of an expression whose `left_operand` is known.
    fn operation(&mut self, expr: &'a Expr<'a>, left: &Operand) -> Step<Type> {
        match expr.kind {
            ExprKind::Predicate(predicate) => self.predicate(expr.range.clone(), predicate, left),
            ExprKind::Binary([_, right]) => self.binary(left, right),
            ExprKind::And([_, right]) => {
                let right = self.expression(right)?;
                let rejects_matches = left.ty.rejects_matches || right.ty.rejects_matches;
                Ok(Type { rejects_matches, ..computed(Kind::Number, [left, &right]) })
            }
            ExprKind::Or([_, right]) => Ok(computed(Kind::Number, [left, &self.expression(right)?])),
            _ => Ok(self.collated(left, expr.range.end - 1)),
        }
    }

    /// The user has chosen how the operand compares, but SQLite still applies its affinity.
    fn collated(&self, operand: &Operand, collation: usize) -> Type {
        let is_instant = self.tokens.is_any(collation, &[COLLATION]);
        Type {
            collation: if is_instant { Collation::Explicit } else { Collation::Chosen },
            reference: operand.ty.reference,
            is_numeric_column: operand.ty.is_numeric_column,
            ..computed(Kind::Opaque, [operand])
        }
    }

    fn binary(&mut self, left: &Operand, right: &'a Expr<'a>) -> Step<Type> {
        let operator = self.tokens.text(left.range.end);
        let right = self.expression(right)?;
        let kind = match operator {
            "->>" => Kind::Dynamic,
            "->" => Kind::Text,
            "||" => self.use_as_text(left).and_then(|()| self.use_as_text(&right)).map(|()| Kind::Text)?,
            _ => {
                // `t + 0`, `2026 - t` and `date('now') - t` are ways to ask for years.
                let means_years = |operand: &Operand| {
                    let Range { start, end } = operand.range;
                    self.is_year(operand)
                        || self.tokens.span(start..end) == "0"
                        || end > start + 2
                            && (self.tokens.is_any(start, &["date"]) || self.tokens.text(start + 2) == "'%Y'")
                };
                let is_deliberate = means_years(left) || means_years(&right);
                if left.ty.kind == Kind::TimeText && !self.context.is_exact {
                    self.warn(TIME_AS_NUMBER);
                }
                let kind = self.use_as_numbers([left, &right]);
                if is_deliberate { Kind::Number } else { kind }
            }
        };
        Ok(computed(kind, [left, &right]))
    }

    /// Warns about times among the operands of arithmetic; returns the kind of its result.
    fn use_as_numbers<'o>(&mut self, operands: impl IntoIterator<Item = &'o Operand>) -> Kind {
        let mut result = Kind::Number;
        for operand in operands.into_iter().filter(|operand| operand.ty.kind.is_time()) {
            self.warn(TIME_AS_NUMBER);
            // A date is never written as a number, so its year may well be meant.
            if operand.ty.kind == Kind::Stored(ColumnType::Timestamp) {
                result = Kind::TimeArithmetic;
            }
        }
        result
    }

    fn use_as_text(&mut self, operand: &Operand) -> Step {
        if matches!(operand.ty.kind, Kind::Stored(ColumnType::Decimal(_))) {
            self.edits.wrap(&operand.range, &format!("{DECIMAL_AS_TEXT}("), ")")?;
        }
        Ok(())
    }

    fn predicate(&mut self, range: Range<usize>, predicate: &'a Predicate<'a>, left: &Operand) -> Step<Type> {
        let token = predicate.operator;
        let right = match predicate.right {
            Right::Operands(operands) => self.expressions(operands)?,
            set => self.negated(predicate.is_negated, |this| this.set(left, set))?,
        };
        let is_list = matches!(predicate.right, Right::List(_));
        let is_listed = is_list
            || matches!(predicate.right, Right::Query(query) if self.tokens.kind(query.range.start) == TK_VALUES);
        // `IS TRUE` compares nothing.
        let is_truth_test = token == TK_IS && self.tokens.is_any(range.end - 1, &["true", "false", "null"]);
        let is_negated = predicate.is_negated || token == TK_NE;
        // To look in the values of a REAL column, SQLite rounds an expression's integer, but not a column's.
        let may_round = token == TK_IN && right.iter().any(|other| other.ty.is_numeric_column);
        if !matches!(token, TK_LIKE_KW | TK_MATCH) && !is_negated && !may_round {
            self.compare_by_index(left, &right)?;
            if let ([only], false) = (&right[..], token == TK_IN) {
                self.compare_by_index(only, std::slice::from_ref(left))?;
            }
        }
        match (token, left.ty.reference, right.first().map(|right| right.ty.reference)) {
            (TK_IN, ..) if !is_list && left.elements.is_empty() => self.note_subquery_collation(left.ty, &right),
            (TK_IN, ..) => self.note_row_value(left, &right, is_listed),
            (TK_LIKE_KW | TK_MATCH, ..) => self.note_search(left.ty, token == TK_MATCH),
            (TK_LT | TK_LE | TK_GT | TK_GE | TK_BETWEEN, ..) if left.ty.has_affinity && !is_negated => {
                self.count_use(left.ty, -1)
            }
            (TK_EQ, Reference::Column(first), Some(Reference::Column(second))) => {
                self.context.access.equijoin = Some((range.clone(), [first, second]));
            }
            _ => {}
        }
        match token {
            _ if let Some(escape) = predicate.escape => drop(self.expression(escape)?),
            TK_EQ | TK_NE | TK_IS | TK_IN if !is_truth_test => {
                self.compare(Operator::Equality { range, is_negated, is_list }, left, &right)?;
            }
            TK_LT | TK_LE | TK_GT | TK_GE | TK_BETWEEN => self.compare(Operator::Order(range), left, &right)?,
            _ => {}
        }
        let is_null_test = token == TK_ISNULL || token == TK_IS && !is_negated && right[0].ty.kind == Kind::Null;
        let rejects_matches = is_null_test && self.is_set_by_match(left.ty);
        Ok(Type { kind: Kind::Number, rejects_matches, ..computed(Kind::Number, right.iter().chain([left])) })
    }

    /// What follows `IN`.
    fn set(&mut self, left: &Operand, set: Right<'a>) -> Step<Vec<Operand>> {
        let list = match set {
            Right::Table(table) => {
                let ty = self.table_operand(table)?;
                let collation = ty.collation.outside(Collation::Declared);
                return Ok(vec![Operand::new(0..0, Type { collation, ..ty })]);
            }
            Right::Query(query) => return Ok(self.query(query, Usage::Operand, None)?.rows),
            Right::List(list) | Right::Operands(list) => list,
        };
        let converts_literals = self.is_audit
            || matches!(left.ty.kind, Kind::Stored(kind) if is_converted(kind) || kind == ColumnType::Any)
            || left.ty.kind == Kind::NumericId && !left.ty.has_affinity;
        let mut items: Vec<Operand> = Vec::new();
        for expr in list {
            let item = self.expression(expr)?;
            let is_literal = matches!(self.tokens.kind(expr.range.start), TK_INTEGER | TK_STRING);
            // In a long list of literals, one stands for its like.
            let is_repeated = items.last().is_some_and(|last| last.ty.kind == item.ty.kind);
            if converts_literals || !(is_literal && item.range.len() == 1 && is_repeated) {
                self.edits.memory.grow((item.elements.len() + 1) * size_of::<Operand>())?;
                items.push(item);
            }
        }
        Ok(items)
    }

    /// An expression without a `left_operand`.
    fn primary(&mut self, expr: &'a Expr<'a>) -> Step<Operand> {
        let range = expr.range.clone();
        let is_tested = matches!(self.tokens.kind(range.end), TK_IS | TK_EQ | TK_NE);
        let ty = match expr.kind {
            ExprKind::Parenthesized(list) => {
                return Ok(in_parentheses(range, self.negated(is_tested, |this| this.expressions(list))?));
            }
            ExprKind::Subquery(query) => {
                return Ok(in_parentheses(range, self.negated(is_tested, |this| this.subquery(query))?));
            }
            ExprKind::Column => self.column(range.start, range.end - 1)?,
            ExprKind::Unary(operand) => self.unary(range.start, operand)?,
            ExprKind::Case(case) => self.negated(true, |this| this.case(case))?,
            ExprKind::Cast(operand) => self.cast(operand, range.end - 1)?,
            ExprKind::Call(call) => {
                let name = self.tokens.name(range.start).to_ascii_lowercase();
                self.negated(matches!(&*name, "iif" | "if"), |this| this.call(&name, call))?
            }
            _ => self.constant(range.start),
        };
        Ok(Operand::new(range, ty))
    }

    /// The type of a literal or a parameter.
    fn constant(&self, token: usize) -> Type {
        let tokens = self.tokens;
        match tokens.kind(token) {
            TK_NULL => Type::new(Kind::Null),
            TK_BLOB => Type::new(Kind::Stored(ColumnType::Bytes)),
            TK_CTIME_KW => Type { is_date: tokens.is_any(token, &["current_date"]), ..Type::new(Kind::TimeText) },
            TK_STRING => {
                let kind = if parse_number(&tokens.name(token)).is_some() { Kind::Digits } else { Kind::Text };
                let is_date = ddb_model::is_date(&tokens.name(token));
                Type { may_be_literal: true, is_date, ..Type::new(kind) }
            }
            TK_VARIABLE if tokens.text(token)[1..].starts_with(INPUT) => {
                super::trigger_row::input_type(tokens.text(token))
            }
            TK_VARIABLE => Type::new(Kind::Parameter),
            _ => Type::new(Kind::Number),
        }
    }

    fn unary(&mut self, operator: usize, operand: &'a Expr<'a>) -> Step<Type> {
        let operator = self.tokens.kind(operator);
        let operand = self.negated(operator == TK_NOT, |this| this.expression(operand))?;
        Ok(match operator {
            TK_NOT => computed(Kind::Number, [&operand]),
            TK_EXISTS => Type::new(Kind::Number),
            TK_PLUS => Type { has_affinity: false, reference: Reference::None, ..operand.ty },
            _ => computed(self.use_as_numbers([&operand]), [&operand]),
        })
    }

    /// The values of a subquery.
    fn subquery(&mut self, query: &'a Query<'a>) -> Step<Vec<Operand>> {
        let Output { columns, mut rows } = self.query(query, Usage::Operand, None)?;
        if columns.len() > 1 && rows.len() == 1 {
            return Ok(rows.remove(0).elements);
        }
        let scalar = |ty: Type| Type {
            is_nocase: false,
            reference: Reference::None,
            collation: ty.collation.outside(Collation::Lost),
            ..ty
        };
        Ok(columns.into_iter().map(|(_, ty)| Operand::new(0..0, scalar(ty))).collect())
    }

    fn column(&mut self, start: usize, last: usize) -> Step<Type> {
        let tokens = self.tokens;
        if let Some(column_tokens) = self.scopes.last_mut().and_then(|scope| scope.column_tokens.as_mut()) {
            column_tokens.push(start);
        }
        let (qualifier, name) = ((last > start).then(|| tokens.name(last - 2)), tokens.name(last));
        let resolved = match tokens.is_any(last, &super::scope::ROWID_NAMES) {
            true => self.resolve_rowid(qualifier.as_deref(), last)?,
            false if last == start && name.eq_ignore_ascii_case("row_id") => self.resolve_row_id(last)?,
            false => self.resolve(qualifier.as_deref(), &name),
        };
        if resolved.is_some_and(|ty| ty.is_hidden_row_id) && name.eq_ignore_ascii_case("row_id") {
            self.context.hidden_row_id_uses += 1;
        }
        let is_hidden = self.note_hidden_column(qualifier.as_deref(), &name, resolved.is_some());
        self.count_use(resolved.unwrap_or_default(), 1);
        Ok(match resolved {
            // The new row of an upsert comes as parameters, and has the types of the existing row.
            Some(Type { kind: Kind::Opaque, reference, .. })
                if last > start && tokens.is_any(last - 2, &["excluded"]) =>
            {
                Type { has_affinity: false, reference, ..self.resolve(None, &name).unwrap_or_default() }
            }
            Some(ty) => Type { varies_by_row: true, collation: ty.collation.outside(Collation::Declared), ..ty },
            None if tokens.is_any(last, &["true", "false"]) => Type::new(Kind::Number),
            None if is_hidden || self.context.access.selects == 1 => Type::default(),
            // SQLite makes up names for some columns of subqueries.
            None => Type { reference: Reference::Unknown, is_numeric_column: true, ..Type::default() },
        })
    }

    fn case(&mut self, case: &'a Case<'a>) -> Step<Type> {
        let base = case.base.as_ref().map(|base| self.expression(base)).transpose()?;
        let mut tests = Vec::new();
        let mut branches = Vec::new();
        for [test, branch] in case.branches {
            self.edits.memory.grow(2 * size_of::<Operand>())?;
            tests.push(self.expression(test)?);
            branches.push(self.expression(branch)?);
        }
        if let Some(otherwise) = &case.otherwise {
            branches.push(self.expression(otherwise)?);
        }
        let collation = self.collate_choices(&mut branches)?;
        let mut result = Type { collation, ..Type::one_of(&branches) };
        base.iter().try_for_each(|base| self.compare(Operator::Implicit, base, &tests))?;
        base.iter().try_for_each(|base| self.compare_cases(base, &tests))?;
        result.is_volatile |= tests.iter().chain(&base).any(|test| test.ty.is_volatile);
        Ok(result)
    }

    /// `close` is the parenthesis after the name of the type.
    fn cast(&mut self, operand: &'a Expr<'a>, close: usize) -> Step<Type> {
        let operand = self.expression(operand)?;
        self.context.access.hints.casts_constants |= !operand.ty.is_variable;
        let name = self.tokens.span(operand.range.end + 1..close).to_ascii_uppercase();
        let is_text = !name.contains("INT") && ["CHAR", "CLOB", "TEXT", "BLOB"].iter().any(|part| name.contains(part));
        let kind =
            if is_text { self.use_as_text(&operand).map(|()| Kind::Text)? } else { self.use_as_numbers([&operand]) };
        Ok(Type { has_affinity: true, ..computed(kind, [&operand]) })
    }

    /// A call of the function with this name in lower case.
    fn call(&mut self, name: &str, call: &'a Call<'a>) -> Step<Type> {
        let mut arguments = self.expressions(call.arguments)?;
        self.inner_order_by(call.order_by)?;
        if let Some(filter) = &call.filter {
            self.expression(filter)?;
        }
        match &call.window {
            Some(window) => self.window(window)?,
            None => self.note_aggregate(name, arguments.len()),
        }
        self.context.access.has_call = true;
        let mut inherited = computed(Kind::Opaque, &arguments);
        match (name, &arguments[..]) {
            ("min" | "max", [_]) => self.context.access.has_min_or_max = true,
            ("json_set" | "json_insert" | "json_replace" | "json_remove" | "json_patch", _) => {
                self.context.findings.edits_json = true;
            }
            ("like" | "glob" | "match", [_, subject, ..]) => self.note_search(subject.ty, name == "match"),
            ("likely" | "unlikely" | "likelihood", [first, ..]) => inherited.reference = first.ty.reference,
            _ => {}
        }
        if SELECTORS.split(' ').any(|selector| selector == name) {
            inherited.collation = self.collate_choices(&mut arguments)?;
        }
        let result = self.result_type(name, &arguments, call.range.end)?;
        match name {
            "min" | "max" => self.choose_extreme(call.range.clone(), &arguments)?,
            "nullif" => self.compare_in_nullif(call.range.start, &arguments)?,
            _ => {}
        }
        Ok(Type {
            reference: inherited.reference,
            collation: inherited.collation,
            is_variable: true,
            is_volatile: inherited.is_volatile || name.starts_with("random"),
            ..result
        })
    }

    /// `end` is the token after the call.
    fn result_type(&mut self, function: &str, arguments: &[Operand], end: usize) -> Step<Type> {
        let Some((first, others)) = arguments.split_first() else { return Ok(Type::new(result_kind(function))) };
        Ok(match function {
            "min" | "max" => {
                // A fallback such as the 0 of `coalesce(t, 0)` may be the result, so it stays as it is.
                let unmixed =
                    |operand: &Operand| Operand::new(operand.range.clone(), Type { is_mixed: false, ..operand.ty });
                self.compare(Operator::Implicit, &unmixed(first), &others.iter().map(unmixed).collect::<Vec<_>>())?;
                self.context.compared.with_numbers.extend(first.ty.origin.filter(|_| first.ty.kind == Kind::UntypedId));
                Type::one_of(arguments)
            }
            "nullif" => {
                // The first argument is also the result, so it stays as it is.
                self.compare(
                    Operator::Implicit,
                    &Operand::new(0..0, Type { has_affinity: false, ..first.ty }),
                    others,
                )?;
                self.collate_nullif(first, end)?;
                Type::one_of([first])
            }
            "date" => Type { is_date: true, ..computed(Kind::TimeText, arguments) },
            "coalesce" | "ifnull" => Type::one_of(arguments),
            "iif" | "if" => Type::one_of(arguments.chunks(2).filter_map(<[Operand]>::last)),
            "lag" | "lead" => Type::one_of(arguments.iter().step_by(2)),
            "first_value" | "last_value" | "nth_value" | "likely" | "unlikely" | "likelihood" => Type::one_of([first]),
            "sum" if matches!(first.ty.kind, Kind::Stored(ColumnType::Decimal(_))) => Type::new(first.ty.kind),
            "printf" | "format" => {
                let format = self.tokens.text(first.range.start).replace("%%", "");
                let mut as_text = format.split('%').skip(1).zip(others).filter(|(field, _)| field.starts_with('s'));
                as_text.try_for_each(|(_, argument)| self.use_as_text(argument))?;
                computed(Kind::Text, arguments)
            }
            "abs" | "avg" | "round" | "sum" | "total" | "stddev_pop" | "stddev_samp" | "var_pop" | "var_samp" => {
                computed(self.use_as_numbers([first]), arguments)
            }
            "lpad" | "rpad" | "repeat" => {
                self.use_as_text(first)?;
                computed(Kind::Text, arguments)
            }
            "strftime" if is_numeric_format(&self.tokens.name(first.range.start)) => computed(Kind::Digits, arguments),
            "concat" | "concat_ws" | "group_concat" | "string_agg" | "instr" | "length" | "lower" | "upper"
            | "trim" | "ltrim" | "rtrim" | "replace" | "substr" | "substring" | "reverse" | "md5" | "sha1"
            | "sha224" | "sha256" | "sha384" | "sha512" => {
                let texts = if function.starts_with("substr") { &arguments[..1] } else { arguments };
                texts.iter().try_for_each(|argument| self.use_as_text(argument))?;
                computed(result_kind(function), arguments)
            }
            _ => computed(result_kind(function), arguments),
        })
    }
}

/// One operand, or else a row value, with the range of its parentheses.
fn in_parentheses(range: Range<usize>, mut elements: Vec<Operand>) -> Operand {
    let inner = if elements.len() == 1 { elements.remove(0) } else { Operand { elements, ..Operand::default() } };
    Operand { range, ..inner }
}

/// Whether a format of `strftime` gives only digits.
fn is_numeric_format(format: &str) -> bool {
    format.as_bytes().chunks(2).all(|field| matches!(field, [b'%', letter] if b"sYmdHMSjJwWufGV".contains(letter)))
}
