//! Follows an expression by the precedence of its operators, infers its type, and hands its comparisons on.

use std::ops::Range;

use sqlite3_parser::dialect::TokenType;
use sqlite3_parser::dialect::TokenType::*;

use super::analyzer::{Analyzer, Step, Stop};
use super::comparison::Operator;
use super::convert::{DECIMAL_AS_TEXT, is_converted, parse_number};
use super::select::{Output, Usage};
use super::types::{Collation, Kind, Operand, Reference, Type, result_kind};
use crate::text::INPUT;
use crate::values::moment::COLLATION;
use ddb_model::ColumnType;

/// SQLite's limit on the expressions of any list other than that of `IN`.
const MAX_EXPRESSIONS: usize = 2_000;

pub(crate) const TIME_AS_NUMBER: &str = "a timestamp or date is used as a number, which is only its year; \
                              write for example unixepoch(t) + 60 or datetime(t, '+1 day')";

/// The functions that return one of their arguments.
const SELECTORS: &str = "min max coalesce ifnull nullif iif if lag lead first_value last_value nth_value";

/// How tightly an operator binds, from the loosest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Precedence {
    None,
    Or,
    And,
    Not,
    Equality,
    Order,
    Bits,
    Sum,
    Product,
    Concat,
    Collate,
}

impl Precedence {
    /// The precedence of a token that follows an operand.
    fn of(token: TokenType) -> Precedence {
        match token {
            TK_OR => Precedence::Or,
            TK_AND => Precedence::And,
            TK_EQ | TK_NE | TK_IS | TK_IN | TK_BETWEEN | TK_LIKE_KW | TK_MATCH | TK_ISNULL | TK_NOTNULL | TK_NOT => {
                Precedence::Equality
            }
            TK_LT | TK_LE | TK_GT | TK_GE => Precedence::Order,
            TK_BITAND | TK_BITOR | TK_LSHIFT | TK_RSHIFT => Precedence::Bits,
            TK_PLUS | TK_MINUS => Precedence::Sum,
            TK_STAR | TK_SLASH | TK_REM => Precedence::Product,
            TK_CONCAT | TK_PTR => Precedence::Concat,
            TK_COLLATE => Precedence::Collate,
            _ => Precedence::None,
        }
    }
}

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

impl Analyzer<'_, '_> {
    pub(super) fn expression(&mut self) -> Step<Operand> {
        self.operand(Precedence::None)
    }

    /// Expressions with commas between them.
    pub(super) fn expressions(&mut self) -> Step<Vec<Operand>> {
        let mut list = vec![self.expression()?];
        while list.len() <= MAX_EXPRESSIONS && self.accept(TK_COMMA) {
            list.push(self.expression()?);
        }
        Ok(list)
    }

    /// An expression whose operators all bind more tightly than `outer`.
    fn operand(&mut self, outer: Precedence) -> Step<Operand> {
        self.descend(|this| {
            let mut left = this.primary()?;
            loop {
                let (start, precedence) = (left.range.start, Precedence::of(this.peek()));
                let ty = match precedence {
                    _ if precedence <= outer => return Ok(left),
                    Precedence::Equality | Precedence::Order => this.predicate(&left, precedence)?,
                    Precedence::Collate => this.collated(&left),
                    _ => this.binary(&left, precedence)?,
                };
                left = Operand::new(start..this.at.min(this.tokens.len()), ty);
            }
        })
    }

    /// `COLLATE` and its name. The user has chosen how the operand compares, but SQLite still applies its affinity.
    fn collated(&mut self, operand: &Operand) -> Type {
        let is_instant = self.tokens.is_any(self.at + 1, &[COLLATION]);
        self.at += 2;
        Type {
            collation: if is_instant { Collation::Explicit } else { Collation::Chosen },
            reference: operand.ty.reference,
            is_numeric_column: operand.ty.is_numeric_column,
            ..computed(Kind::Opaque, [operand])
        }
    }

    fn binary(&mut self, left: &Operand, precedence: Precedence) -> Step<Type> {
        let operator = self.tokens.text(self.at);
        self.at += 1;
        let right = self.operand(precedence)?;
        let kind = match operator {
            "->>" => Kind::Dynamic,
            "->" => Kind::Text,
            "||" => self.use_as_text(left).and_then(|()| self.use_as_text(&right)).map(|()| Kind::Text)?,
            _ if precedence <= Precedence::And => Kind::Number,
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
        let rejects_matches = precedence == Precedence::And && (left.ty.rejects_matches || right.ty.rejects_matches);
        Ok(Type { rejects_matches, ..computed(kind, [left, &right]) })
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

    /// A comparison or another test, from its operator on.
    fn predicate(&mut self, left: &Operand, precedence: Precedence) -> Step<Type> {
        let (mut is_negated, token) = (self.accept(TK_NOT), self.peek());
        self.at += 1;
        if token == TK_IS {
            is_negated = self.accept(TK_NOT) != (self.accept(TK_DISTINCT) && self.accept(TK_FROM));
        }
        let is_list = token == TK_IN && self.peek() == TK_LP && !self.is_select(self.at + 1);
        let is_listed = is_list || self.tokens.kind(self.at + 1) == TK_VALUES;
        let right = match token {
            TK_NULL | TK_ISNULL | TK_NOTNULL => Vec::new(),
            TK_IN => self.negated(is_negated, |this| this.list(left))?,
            TK_BETWEEN => {
                vec![self.operand(Precedence::And)?, self.expect(TK_AND).and_then(|()| self.operand(precedence))?]
            }
            _ => vec![self.operand(precedence)?],
        };
        // `IS TRUE` compares nothing.
        let is_truth_test = token == TK_IS && self.tokens.is_any(self.at - 1, &["true", "false", "null"]);
        let (range, is_negated) = (left.range.start..self.at, is_negated || token == TK_NE);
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
            TK_LIKE_KW | TK_MATCH if self.accept(TK_ESCAPE) => drop(self.operand(precedence)?),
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
    fn list(&mut self, left: &Operand) -> Step<Vec<Operand>> {
        if !self.accept(TK_LP) {
            let ty = self.table_operand()?;
            return Ok(vec![Operand::new(0..0, Type { collation: ty.collation.outside(Collation::Declared), ..ty })]);
        }
        let mut items = if self.is_select(self.at) { self.select(Usage::Operand, None)?.rows } else { Vec::new() };
        let converts_literals = self.is_audit
            || matches!(left.ty.kind, Kind::Stored(kind) if is_converted(kind) || kind == ColumnType::Any)
            || left.ty.kind == Kind::NumericId && !left.ty.has_affinity;
        while !self.accept(TK_RP) {
            let (is_literal, item) = (matches!(self.peek(), TK_INTEGER | TK_STRING), self.expression()?);
            // In a long list of literals, one stands for its like.
            let is_repeated = items.last().is_some_and(|last| last.ty.kind == item.ty.kind);
            if converts_literals || !(is_literal && item.range.len() == 1 && is_repeated) {
                self.edits.memory.grow((item.elements.len() + 1) * size_of::<Operand>())?;
                items.push(item);
            }
            self.accept(TK_COMMA);
        }
        Ok(items)
    }

    fn primary(&mut self) -> Step<Operand> {
        let (tokens, start) = (self.tokens, self.at);
        self.at += 1;
        let ty = match tokens.kind(start) {
            TK_LP => {
                let is_tested = matches!(tokens.kind(tokens.after(start)), TK_IS | TK_EQ | TK_NE);
                return self.negated(is_tested, |this| this.parenthesized(start));
            }
            TK_NULL => Type::new(Kind::Null),
            TK_INTEGER | TK_FLOAT => Type::new(Kind::Number),
            TK_BLOB => Type::new(Kind::Stored(ColumnType::Bytes)),
            TK_CTIME_KW => Type { is_date: tokens.is_any(start, &["current_date"]), ..Type::new(Kind::TimeText) },
            TK_STRING if self.peek() == TK_DOT => self.column(start)?,
            TK_STRING => {
                let kind = if parse_number(&tokens.name(start)).is_some() { Kind::Digits } else { Kind::Text };
                let is_date = ddb_model::is_date(&tokens.name(start));
                Type { may_be_literal: true, is_date, ..Type::new(kind) }
            }
            TK_VARIABLE if tokens.text(start)[1..].starts_with(INPUT) => {
                super::trigger_row::input_type(tokens.text(start))
            }
            TK_VARIABLE => Type::new(Kind::Parameter),
            TK_NOT => computed(Kind::Number, [&self.negated(true, |this| this.operand(Precedence::Not))?]),
            TK_EXISTS => self.operand(Precedence::Collate).map(|_| Type::new(Kind::Number))?,
            TK_PLUS => {
                Type { has_affinity: false, reference: Reference::None, ..self.operand(Precedence::Collate)?.ty }
            }
            TK_MINUS | TK_BITNOT => {
                let operand = self.operand(Precedence::Collate)?;
                computed(self.use_as_numbers([&operand]), [&operand])
            }
            TK_CASE => self.negated(true, Self::case)?,
            TK_CAST => self.cast()?,
            _ if !tokens.is_word(start) => return Err(Stop::Syntax),
            _ if self.accept(TK_LP) => {
                let name = tokens.name(start).to_ascii_lowercase();
                self.negated(matches!(&*name, "iif" | "if"), |this| this.call(&name))?
            }
            _ => self.column(start)?,
        };
        Ok(Operand::new(start..self.at.min(tokens.len()), ty))
    }

    fn parenthesized(&mut self, start: usize) -> Step<Operand> {
        let mut elements = if self.is_select(self.at) {
            let Output { columns, mut rows } = self.select(Usage::Operand, None)?;
            if columns.len() > 1 && rows.len() == 1 {
                rows.remove(0).elements
            } else {
                let scalar = |ty: Type| Type {
                    is_nocase: false,
                    reference: Reference::None,
                    collation: ty.collation.outside(Collation::Lost),
                    ..ty
                };
                columns.into_iter().map(|(_, ty)| Operand::new(0..0, scalar(ty))).collect()
            }
        } else {
            self.expressions()?
        };
        self.expect(TK_RP)?;
        let inner = if elements.len() == 1 { elements.remove(0) } else { Operand { elements, ..Operand::default() } };
        Ok(Operand { range: start..self.at, ..inner })
    }

    fn column(&mut self, start: usize) -> Step<Type> {
        let (tokens, last) = (self.tokens, self.tokens.qualified_end(start));
        self.at = last + 1;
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

    fn case(&mut self) -> Step<Type> {
        let base = if self.peek() == TK_WHEN { None } else { Some(self.expression()?) };
        let mut tests = Vec::new();
        let mut branches = Vec::new();
        while self.accept(TK_WHEN) {
            self.edits.memory.grow(2 * size_of::<Operand>())?;
            tests.push(self.expression()?);
            self.expect(TK_THEN)?;
            branches.push(self.expression()?);
        }
        if self.accept(TK_ELSE) {
            branches.push(self.expression()?);
        }
        self.expect(TK_END)?;
        let collation = self.collate_choices(&mut branches)?;
        let mut result = Type { collation, ..Type::one_of(&branches) };
        base.iter().try_for_each(|base| self.compare(Operator::Implicit, base, &tests))?;
        base.iter().try_for_each(|base| self.compare_cases(base, &tests))?;
        result.is_volatile |= tests.iter().chain(&base).any(|test| test.ty.is_volatile);
        Ok(result)
    }

    fn cast(&mut self) -> Step<Type> {
        let inside = self.tokens.inside(self.at).ok_or(Stop::Syntax)?;
        self.at = inside.start;
        let operand = self.expression()?;
        self.expect(TK_AS)?;
        self.context.access.hints.casts_constants |= !operand.ty.is_variable;
        let name = self.tokens.span(self.at..inside.end).to_ascii_uppercase();
        self.at = inside.end + 1;
        let is_text = !name.contains("INT") && ["CHAR", "CLOB", "TEXT", "BLOB"].iter().any(|part| name.contains(part));
        let kind =
            if is_text { self.use_as_text(&operand).map(|()| Kind::Text)? } else { self.use_as_numbers([&operand]) };
        Ok(Type { has_affinity: true, ..computed(kind, [&operand]) })
    }

    /// A call of the function with this name in lower case, after its `(`.
    fn call(&mut self, name: &str) -> Step<Type> {
        let start = self.at - 2;
        let _ = self.accept(TK_DISTINCT) || self.accept(TK_ALL) || self.accept(TK_STAR);
        let mut arguments = if matches!(self.peek(), TK_RP | TK_ORDER) { Vec::new() } else { self.expressions()? };
        self.inner_order_by()?;
        self.expect(TK_RP)?;
        if self.peek() == TK_FILTER && self.tokens.kind(self.at + 1) == TK_LP {
            self.at += 3;
            self.expression()?;
            self.expect(TK_RP)?;
        }
        match (self.peek(), self.tokens.kind(self.at + 1)) {
            (TK_OVER, TK_LP) => self.expect(TK_OVER).and_then(|()| self.window())?,
            (TK_OVER, next) if next != TK_FROM && self.tokens.is_word(self.at + 1) => self.at += 2,
            _ => self.note_aggregate(name, arguments.len()),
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
        let result = self.result_type(name, &arguments)?;
        match name {
            "min" | "max" => self.choose_extreme(start..self.at, &arguments)?,
            "nullif" => self.compare_in_nullif(start, &arguments)?,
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

    fn result_type(&mut self, function: &str, arguments: &[Operand]) -> Step<Type> {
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
                self.collate_nullif(first)?;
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

/// Whether a format of `strftime` gives only digits.
fn is_numeric_format(format: &str) -> bool {
    format.as_bytes().chunks(2).all(|field| matches!(field, [b'%', letter] if b"sYmdHMSjJwWufGV".contains(letter)))
}
