//! The grammar of expressions, by the precedence of their operators.

use sqlite3_parser::dialect::TokenType::{self, *};

use super::nodes::{Call, Case, Expr, ExprKind, Predicate, Right, Window};
use super::parser::{Parsed, Parser, Stop};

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

impl<'t> Parser<'t> {
    pub(super) fn expression(&mut self) -> Parsed<Expr<'t>> {
        self.operand(Precedence::None)
    }

    /// The expression of a `WHERE` or a join.
    pub(super) fn condition(&mut self) -> Parsed<Expr<'t>> {
        let condition = self.expression()?;
        self.conditions.push(condition.range.clone());
        Ok(condition)
    }

    /// An expression whose operators all bind more tightly than `outer`.
    fn operand(&mut self, outer: Precedence) -> Parsed<Expr<'t>> {
        self.descend(|this| {
            let start = this.at;
            let mut kind = this.primary()?;
            loop {
                let left = Expr { range: start..this.at, kind };
                let precedence = Precedence::of(this.peek());
                if precedence <= outer {
                    return Ok(left);
                }
                kind = this.operation(left, precedence)?;
            }
        })
    }

    /// The operator that follows an operand, and its right side.
    fn operation(&mut self, left: Expr<'t>, precedence: Precedence) -> Parsed<ExprKind<'t>> {
        if matches!(precedence, Precedence::Equality | Precedence::Order) {
            return self.predicate(left, precedence).map(ExprKind::Predicate);
        }
        self.at += 1;
        if precedence == Precedence::Collate {
            self.name()?;
            self.reserve(0)?;
            return Ok(ExprKind::Collate(self.alloc(left)));
        }
        let right = self.operand(precedence)?;
        let operands = self.alloc([left, right]);
        Ok(match precedence {
            Precedence::And => ExprKind::And(operands),
            Precedence::Or => ExprKind::Or(operands),
            _ => ExprKind::Binary(operands),
        })
    }

    fn predicate(&mut self, left: Expr<'t>, precedence: Precedence) -> Parsed<&'t Predicate<'t>> {
        let mut is_negated = self.accept(TK_NOT);
        let operator = self.peek();
        if is_negated && !matches!(operator, TK_NULL | TK_IN | TK_BETWEEN | TK_LIKE_KW | TK_MATCH) {
            return Err(Stop::Syntax);
        }
        self.at += 1;
        if operator == TK_IS {
            is_negated = self.accept(TK_NOT);
            is_negated ^= self.after(TK_DISTINCT, |this| this.expect(TK_FROM))?.is_some();
        }
        let right = match operator {
            TK_NULL | TK_ISNULL | TK_NOTNULL => Right::Operands(&[]),
            TK_IN if self.peek() != TK_LP => Right::Table(self.table_name()?),
            TK_IN if self.tokens.begins_query(self.at + 1) => {
                Right::Query(self.in_parentheses(|this| this.query(false))?)
            }
            TK_IN => Right::List(self.enclosed_list(Self::expression)?),
            TK_BETWEEN => {
                let low = self.operand(Precedence::And)?;
                self.expect(TK_AND)?;
                let high = self.operand(precedence)?;
                Right::Operands(self.alloc([low, high]))
            }
            _ => {
                let operand = self.operand(precedence)?;
                Right::Operands(self.alloc([operand]))
            }
        };
        let escape = match operator {
            TK_LIKE_KW | TK_MATCH => self.after(TK_ESCAPE, |this| this.operand(precedence))?,
            _ => None,
        };
        let escape = escape.map(|escape| self.alloc(escape));
        let predicate = self.alloc(Predicate { left, operator, is_negated, right, escape });
        self.predicates.push(predicate);
        self.reserve(0)?;
        Ok(predicate)
    }

    fn primary(&mut self) -> Parsed<ExprKind<'t>> {
        let next = self.tokens.kind(self.at + 1);
        Ok(match self.peek() {
            TK_LP if self.tokens.begins_query(self.at + 1) => {
                ExprKind::Subquery(self.in_parentheses(|this| this.query(false))?)
            }
            TK_LP if next != TK_RP => ExprKind::Parenthesized(self.enclosed_list(Self::expression)?),
            TK_STRING if next == TK_DOT => self.column()?,
            TK_NULL | TK_INTEGER | TK_FLOAT | TK_BLOB | TK_STRING | TK_CTIME_KW => {
                self.at += 1;
                ExprKind::Literal
            }
            TK_VARIABLE => {
                self.at += 1;
                // For SQLite, `$name(…)` is one token.
                self.skip_parentheses();
                ExprKind::Parameter
            }
            TK_NOT => self.unary(Precedence::Not)?,
            TK_EXISTS | TK_PLUS | TK_MINUS | TK_BITNOT => self.unary(Precedence::Collate)?,
            TK_CASE => ExprKind::Case(self.case()?),
            TK_CAST if next == TK_LP => self.cast()?,
            _ if !self.is_name() => return Err(Stop::Syntax),
            _ if next == TK_LP => ExprKind::Call(self.call()?),
            _ => self.column()?,
        })
    }

    fn unary(&mut self, precedence: Precedence) -> Parsed<ExprKind<'t>> {
        self.at += 1;
        let operand = self.operand(precedence)?;
        Ok(ExprKind::Unary(self.alloc(operand)))
    }

    fn column(&mut self) -> Parsed<ExprKind<'t>> {
        let start = self.at;
        self.at = self.tokens.qualified_end(start);
        self.name()?;
        self.columns.push(start..self.at);
        Ok(ExprKind::Column)
    }

    fn case(&mut self) -> Parsed<&'t Case<'t>> {
        self.expect(TK_CASE)?;
        let base = if self.peek() == TK_WHEN { None } else { Some(self.expression()?) };
        let mut branches = self.new_list();
        while self.accept(TK_WHEN) {
            let test = self.expression()?;
            self.expect(TK_THEN)?;
            branches.push([test, self.expression()?]);
        }
        let otherwise = self.after(TK_ELSE, Self::expression)?;
        self.expect(TK_END)?;
        Ok(self.alloc(Case { base, branches: branches.into_bump_slice(), otherwise }))
    }

    fn cast(&mut self) -> Parsed<ExprKind<'t>> {
        self.expect(TK_CAST)?;
        let inside = self.tokens.inside(self.at).ok_or(Stop::Syntax)?;
        self.at = inside.start;
        let operand = self.expression()?;
        self.expect(TK_AS)?;
        self.at = inside.end + 1;
        Ok(ExprKind::Cast(self.alloc(operand)))
    }

    fn call(&mut self) -> Parsed<&'t Call<'t>> {
        let start = self.name()?;
        self.expect(TK_LP)?;
        let is_distinct = self.accept(TK_DISTINCT);
        self.accept(TK_ALL);
        let has_arguments = !self.accept(TK_STAR) && !matches!(self.peek(), TK_RP | TK_ORDER);
        let arguments = if has_arguments { self.list(Self::expression)? } else { &[] };
        let order_by = self.order_by()?;
        self.expect(TK_RP)?;

        // FILTER and OVER may also be aliases.
        let mut filter = None;
        if self.peek() == TK_FILTER && self.tokens.kind(self.at + 1) == TK_LP {
            self.at += 1;
            filter = self.in_parentheses(|this| this.after(TK_WHERE, Self::expression))?;
        }
        let mut window = None;
        if self.peek() == TK_OVER && self.tokens.kind(self.at + 1) == TK_LP {
            self.at += 1;
            window = Some(self.window()?);
        } else if self.peek() == TK_OVER && (self.is_alias(self.at + 1) || self.tokens.kind(self.at + 1) == TK_JOIN_KW)
        {
            self.at += 2;
            window = Some(Window::default());
        }
        let call = self.alloc(Call { range: start..self.at, is_distinct, arguments, order_by, filter, window });
        self.calls.push(call);
        Ok(call)
    }

    /// The definition of a window, in its parentheses. Its frame has only constants, and is skipped.
    pub(super) fn window(&mut self) -> Parsed<Window<'t>> {
        let inside = self.tokens.inside(self.at).ok_or(Stop::Syntax)?;
        let extends_another = inside.len() > 2 && self.tokens.kind(inside.start + 2) == TK_BY;
        self.at = inside.start + usize::from(extends_another);
        let partition_by =
            if self.accept(TK_PARTITION) && self.accept(TK_BY) { self.list(Self::expression)? } else { &[] };
        let order_by = self.order_by()?;
        self.at = inside.end + 1;
        Ok(Window { partition_by, order_by })
    }

    /// The terms of an `ORDER BY`, if one follows.
    pub(super) fn order_by(&mut self) -> Parsed<&'t [Expr<'t>]> {
        if !self.accept(TK_ORDER) {
            return Ok(&[]);
        }
        self.expect(TK_BY)?;
        self.list(Self::sort_term)
    }

    pub(super) fn sort_term(&mut self) -> Parsed<Expr<'t>> {
        let term = self.expression()?;
        if !self.accept(TK_ASC) {
            self.accept(TK_DESC);
        }
        self.after(TK_NULLS, Self::name)?;
        Ok(term)
    }
}
