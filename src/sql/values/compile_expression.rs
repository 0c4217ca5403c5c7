//! Compiles the expression of a `CHECK` or an index, for replicas to evaluate without SQLite.
//!
//! The syntax tree first becomes an `Unbound` expression. Once its table is known, `bind` resolves the names, and makes
//! explicit how each comparison converts and orders its operands, by SQLite's `comparison_rules`.

use sqlite3_parser::ast;
use sqlite3_parser::ast::{Expr, LikeOperator, Literal, SortedColumn, Stmt, UnaryOperator};

use super::comparison_rules::{OperandRule, with_rules};
use super::moment::is_relative;
use crate::catalog::column_of;
use crate::errors::{invalid, refused};
use crate::text::{plain, single_word, unquoted, with_tree};
use ddb_model::SqlErrorKind::Syntax;
use ddb_model::{
    Collation, ColumnType, Comparison, Expression, Failure, Function, IndexExpression, IndexTerm, Node, Operator, Rule,
    Table, Value,
};

/// The most levels of an expression.
const MAX_DEPTH: usize = 500;

/// An expression whose columns are still names, in postfix order.
#[derive(Clone, Debug, Default)]
pub(crate) struct Unbound(Vec<Item>);

#[derive(Clone, Debug)]
enum Item {
    Node(Node),
    /// A name, and what it means if there is no such column: `true`, or a text in double quotes.
    Name(String, Option<Value>),
}

/// The terms and the condition of an index, or of the one that `ON CONFLICT` names.
#[derive(Clone, Debug, Default)]
pub(crate) struct UnboundIndex {
    /// Each with whether it ignores case, if it says so.
    pub(crate) terms: Vec<(Unbound, Option<bool>)>,
    pub(crate) filter: Option<Unbound>,
}

fn unsupported(what: &str) -> Failure {
    let functions = Function::NAMES.map(|(name, ..)| name).join(", ");
    let instead = format!("they can have columns, constants, operators, CASE, CAST, {functions} and iif");
    refused(format!("ddb has no {what} in checks, indexes and generated columns"), &instead)
}

/// Whether a collation ignores case.
pub(crate) fn is_nocase(collation: &str) -> Result<bool, Failure> {
    match unquoted(collation).to_ascii_uppercase().as_str() {
        "NOCASE" => Ok(true),
        "BINARY" => Ok(false),
        other => Err(refused(format!("ddb has no collation {other}"), "write COLLATE NOCASE, or leave it out")),
    }
}

/// The value of a literal, with any signs and parentheses; `None` for anything else.
pub(crate) fn constant(mut value: &Expr<'_>) -> Option<Value> {
    // A loop, as there may be any number of signs.
    let (mut is_signed, mut is_negative) = (false, false);
    loop {
        value = match value {
            Expr::Parenthesized(own) if own.len() == 1 => own.first()?,
            Expr::Unary(UnaryOperator::Positive, own) => own,
            Expr::Unary(UnaryOperator::Negative, own) => {
                (is_signed, is_negative) = (true, !is_negative);
                own
            }
            _ => break,
        };
    }
    match value {
        Expr::Literal(Literal::Numeric(digits)) => {
            let text = format!("{}{}", if is_negative { "-" } else { "" }, digits.replace('_', ""));
            let hexadecimal = || i64::from_str_radix(&text.to_ascii_lowercase().replacen("0x", "", 1), 16).ok();
            let float = || text.parse().ok().filter(|float: &f64| float.is_finite()).map(Value::Float);
            if text.contains(['x', 'X']) {
                hexadecimal().map(Value::Int)
            } else {
                text.parse().ok().map(Value::Int).or_else(float)
            }
        }
        _ if is_signed => None,
        Expr::Literal(Literal::Null) => Some(Value::Null),
        Expr::Literal(Literal::String(text)) => Some(Value::Text(unquoted(text))),
        Expr::Literal(Literal::Blob(digits)) => {
            let digits = digits.trim_start_matches(['x', 'X']).trim_matches('\'');
            let bytes = (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok());
            bytes.collect::<Option<_>>().map(Value::Bytes)
        }
        // So `sql_literal` writes a text with NUL or a carriage return.
        Expr::Cast { expr: blob @ Expr::Literal(Literal::Blob(_)), type_name: Some(kind) }
            if kind.name.eq_ignore_ascii_case("text") =>
        {
            let Value::Bytes(bytes) = constant(blob)? else { return None };
            String::from_utf8(bytes).ok().map(Value::Text)
        }
        _ => None,
    }
}

/// The value of the word `true` or `false`.
pub(crate) fn truth(word: &str) -> Option<Value> {
    word.to_ascii_lowercase().parse::<bool>().ok().map(|truth| Value::Int(truth.into()))
}

/// The same for an expression, with any parentheses.
fn truth_literal(mut value: &Expr<'_>) -> Option<Value> {
    loop {
        value = match value {
            Expr::Parenthesized(inner) if inner.len() == 1 => inner.first()?,
            Expr::Id(word) => return truth(word.0),
            _ => return None,
        };
    }
}

impl Unbound {
    pub(crate) fn new(expression: &Expr<'_>) -> Result<Unbound, Failure> {
        let mut unbound = Unbound::default();
        unbound.push(expression, 0).map(|()| unbound)
    }

    pub(crate) fn column(name: &str) -> Unbound {
        Unbound(vec![Item::Name(name.into(), None)])
    }

    /// The name, if it is nothing else.
    pub(crate) fn as_name(&self) -> Option<&str> {
        if let [Item::Name(name, _)] = &self.0[..] { Some(name) } else { None }
    }

    fn apply<'e, 'b: 'e>(
        &mut self,
        operator: Operator,
        operands: impl IntoIterator<Item = &'e Expr<'b>>,
        depth: usize,
    ) -> Result<(), Failure> {
        let count = operands
            .into_iter()
            .try_fold(0_u16, |count, operand| self.push(operand, depth + 1).map(|()| count.saturating_add(1)))?;
        self.0.push(Item::Node(Node::Apply(operator, count)));
        Ok(())
    }

    fn negate(&mut self, times: usize) {
        self.0.extend(std::iter::repeat_n(Item::Node(Node::Apply(Operator::Not, 1)), times));
    }

    fn push(&mut self, expression: &Expr<'_>, depth: usize) -> Result<(), Failure> {
        let (rule, null) = (Rule::default(), Expr::Literal(Literal::Null));
        if let Some(value) = constant(expression) {
            self.0.push(Item::Node(Node::Constant(value)));
            return Ok(());
        }
        match expression {
            _ if depth > MAX_DEPTH => return Err(unsupported("expressions that are nested this deeply")),
            Expr::Id(ast::Id(word)) | Expr::Name(ast::Name(word)) => {
                let text = word.starts_with('"').then(|| Value::Text(unquoted(word)));
                self.0.push(Item::Name(plain(&ast::Name(word)), text.or_else(|| truth(word))));
            }
            Expr::Qualified(_, name) | Expr::DoublyQualified(_, _, name) => self.0.push(Item::Name(plain(name), None)),
            Expr::Parenthesized(inner) if inner.len() == 1 => self.push(&inner[0], depth + 1)?,
            Expr::Unary(UnaryOperator::Not, operand) => self.apply(Operator::Not, [*operand], depth)?,
            Expr::Unary(UnaryOperator::Negative, operand) => self.apply(Operator::Negate, [*operand], depth)?,
            Expr::Unary(UnaryOperator::BitwiseNot, operand) => self.apply(Operator::BitNot, [*operand], depth)?,
            Expr::Unary(UnaryOperator::Positive, operand) => {
                // ORMs put it around functions, whose names say more.
                self.push(operand, depth + 1)?;
                return Err(unsupported("unary plus"));
            }
            Expr::IsNull(operand) => self.apply(Operator::Compare(Comparison::Is, rule), [*operand, &null], depth)?,
            Expr::NotNull(operand) => {
                self.apply(Operator::Compare(Comparison::IsNot, rule), [*operand, &null], depth)?
            }
            Expr::Binary(left, operator @ (ast::Operator::Is | ast::Operator::IsNot), right)
                if let Some(truth) = truth_literal(right) =>
            {
                // `IS TRUE` holds for every number but 0.
                self.push(left, depth + 1)?;
                self.negate(if truth == Value::Int(1) { 2 } else { 1 });
                self.0.extend([Node::Constant(Value::Int(1)), Node::Apply(binary(*operator), 2)].map(Item::Node));
            }
            Expr::Binary(left, operator, right) => self.apply(binary(*operator), [*left, *right], depth)?,
            Expr::Between { lhs, not, start, end } => {
                self.apply(Operator::Between(rule, rule), [*lhs, *start, *end], depth)?;
                self.negate(usize::from(*not));
            }
            Expr::InList { lhs, not, rhs } => {
                self.apply(Operator::In(rule), [*lhs].into_iter().chain(rhs.unwrap_or_default()), depth)?;
                self.negate(usize::from(*not));
            }
            Expr::Like { lhs, not, op, rhs, escape } => {
                self.apply(pattern(*op, *escape)?, [*lhs, *rhs].into_iter().chain(*escape), depth)?;
                self.negate(usize::from(*not));
            }
            Expr::Case { base, when_then_pairs, else_expr } => {
                let arms = when_then_pairs.iter().flat_map(|(when, then)| [when, then]);
                let operator = if base.is_some() { Operator::CaseOf(rule) } else { Operator::Case };
                self.apply(operator, base.iter().copied().chain(arms).chain(*else_expr), depth)?;
            }
            Expr::FunctionCall { name, distinctness: None, args, order_by: None, filter_over: None } => {
                let (operator, operands) = function(name.0, args.unwrap_or_default())?;
                self.apply(operator, operands, depth)?;
            }
            Expr::Cast { expr, type_name } => self.apply(cast(type_name.as_ref()), [*expr], depth)?,
            Expr::Collate(operand, name) => {
                let collation = if is_nocase(name)? { Collation::NoCase } else { Collation::Binary };
                self.apply(Operator::Collate(collation), [*operand], depth)?;
            }
            _ => return Err(unsupported("subqueries, parameters, times and this kind of operator")),
        }
        Ok(())
    }

    /// The expression over the columns of `table`.
    pub(crate) fn bind(&self, table: &Table) -> Result<Expression, Failure> {
        let (mut nodes, mut operands): (Vec<Node>, Vec<OperandRule>) = Default::default();
        for item in &self.0 {
            let (node, rule) = match item {
                Item::Name(name, otherwise) => match (column_of(table, name), otherwise) {
                    (Ok(place), _) => (Node::Column(table.columns[place].id), OperandRule::of_column(table, place)),
                    (Err(_), Some(value)) => (Node::Constant(value.clone()), OperandRule::default()),
                    (Err(failure), None) => return Err(failure),
                },
                Item::Node(Node::Apply(operator, count)) => {
                    let own = operands.split_off(operands.len().saturating_sub(usize::from(*count)));
                    (Node::Apply(with_rules(*operator, &own)?, *count), OperandRule::of_result(*operator, &own))
                }
                Item::Node(node) => (node.clone(), OperandRule::default()),
            };
            nodes.push(node);
            operands.push(rule);
        }
        let is_now = |node: &Node| matches!(node, Node::Constant(Value::Text(text)) if is_relative(text));
        let is_time = |id| {
            table
                .place_of(id)
                .is_some_and(|at| matches!(table.columns[at].kind, ColumnType::Timestamp | ColumnType::Date))
        };
        let expression = Expression(nodes);
        let reads_clock = expression.0.windows(2).any(|pair| match pair {
            [Node::Constant(Value::Text(text)), Node::Apply(Operator::Call(function), _)] => function.reads_clock(text),
            _ => false,
        });
        if reads_clock || expression.0.iter().any(is_now) && expression.columns().any(is_time) {
            return Err(unsupported("times such as 'now' and '-1d'"));
        }
        Ok(expression)
    }
}

/// The operator and the operands of a function call.
fn function<'e, 'b>(name: &str, arguments: &'e [Expr<'b>]) -> Result<(Operator, Vec<&'e Expr<'b>>), Failure> {
    let (name, mut operands) = (unquoted(name).to_ascii_lowercase(), Vec::from_iter(arguments));
    let (operator, counts) = match (name.as_str(), Function::NAMES.iter().find(|(known, ..)| *known == name)) {
        (_, Some(&(_, function, least, most))) => (Operator::Call(function), least..=most),
        ("iif" | "if", _) => (Operator::Case, 2..=100),
        ("glob", _) => {
            operands.reverse();
            (Operator::Glob, 2..=2)
        }
        _ => return Err(unsupported(&format!("{name}()"))),
    };
    if !counts.contains(&operands.len()) {
        let failure = unsupported(&format!("{name}() with these arguments"));
        let is_time = matches!(operator, Operator::Call(Function::Date | Function::DateTime | Function::UnixEpoch));
        let instead = "it takes one argument there; instead of a modifier, add seconds to unixepoch(column)";
        return Err(if is_time { failure.hint(instead) } else { failure });
    }
    Ok((operator, operands))
}

fn pattern(operator: LikeOperator, escape: Option<&Expr<'_>>) -> Result<Operator, Failure> {
    match (operator, escape.map(constant)) {
        (LikeOperator::Like, None) => Ok(Operator::Like),
        (LikeOperator::Like, Some(Some(Value::Text(text)))) if text.chars().count() == 1 => Ok(Operator::Like),
        (LikeOperator::Like, _) => Err(unsupported("ESCAPE other than one character")),
        (LikeOperator::Glob, None) => Ok(Operator::Glob),
        (LikeOperator::Glob, _) => Err(unsupported("GLOB with ESCAPE")),
        _ => Err(unsupported("REGEXP and MATCH")),
    }
}

/// The cast to the affinity that SQLite derives from the name of a type.
fn cast(target: Option<&ast::Type<'_>>) -> Operator {
    let name = target.map_or("", |target| target.name).to_ascii_uppercase();
    let rules: [(&[&str], Operator); 4] = [
        (&["INT"], Operator::CastToInteger),
        (&["CHAR", "CLOB", "TEXT"], Operator::CastToText),
        (&["BLOB"], Operator::CastToBlob),
        (&["REAL", "FLOA", "DOUB"], Operator::CastToReal),
    ];
    let rule = rules.into_iter().find(|(parts, _)| parts.iter().any(|part| name.contains(part)));
    rule.map_or(Operator::CastToNumeric, |(_, operator)| operator)
}

fn binary(operator: ast::Operator) -> Operator {
    let compare = |comparison| Operator::Compare(comparison, Rule::default());
    match operator {
        ast::Operator::And => Operator::And,
        ast::Operator::Or => Operator::Or,
        ast::Operator::Add => Operator::Add,
        ast::Operator::Subtract => Operator::Subtract,
        ast::Operator::Multiply => Operator::Multiply,
        ast::Operator::Divide => Operator::Divide,
        ast::Operator::Modulus => Operator::Modulo,
        ast::Operator::Concat => Operator::Concat,
        ast::Operator::Equals => compare(Comparison::Equal),
        ast::Operator::NotEquals => compare(Comparison::Unequal),
        ast::Operator::Less => compare(Comparison::Less),
        ast::Operator::LessEquals => compare(Comparison::AtMost),
        ast::Operator::Greater => compare(Comparison::Greater),
        ast::Operator::GreaterEquals => compare(Comparison::AtLeast),
        ast::Operator::Is => compare(Comparison::Is),
        ast::Operator::IsNot => compare(Comparison::IsNot),
        ast::Operator::ArrowRight => Operator::ExtractJson,
        ast::Operator::ArrowRightShift => Operator::ExtractValue,
        ast::Operator::BitwiseAnd => Operator::BitAnd,
        ast::Operator::BitwiseOr => Operator::BitOr,
        ast::Operator::LeftShift => Operator::ShiftLeft,
        ast::Operator::RightShift => Operator::ShiftRight,
    }
}

/// The term of an index without the `COLLATE`s around it, and whether the outermost ignores case.
fn split_collation<'e, 'b>(term: &'e Expr<'b>) -> Result<(&'e Expr<'b>, Option<bool>), Failure> {
    let (mut expression, mut nocase, mut inner) = (term, None, term);
    loop {
        inner = match inner {
            Expr::Parenthesized(own) if own.len() == 1 => &own[0],
            Expr::Collate(operand, name) => {
                (expression, nocase) = (*operand, nocase.or(Some(is_nocase(name)?)));
                expression
            }
            _ => return Ok((expression, nocase)),
        };
    }
}

impl UnboundIndex {
    pub(crate) fn new(columns: &[SortedColumn<'_>], filter: Option<&Expr<'_>>) -> Result<UnboundIndex, Failure> {
        let term = |sorted: &SortedColumn<'_>| {
            let (expression, nocase) = split_collation(&sorted.expr)?;
            // Here SQLite takes a text for a name.
            let name = single_word(expression).map(|name| Unbound::column(&ddb_model::normalize_name(&name)));
            Ok((name.map_or_else(|| Unbound::new(expression), Ok)?, nocase))
        };
        Ok(UnboundIndex {
            terms: columns.iter().map(term).collect::<Result<_, Failure>>()?,
            filter: filter.map(Unbound::new).transpose()?,
        })
    }

    pub(crate) fn of_columns<'n>(names: impl IntoIterator<Item = &'n String>) -> UnboundIndex {
        UnboundIndex { terms: names.into_iter().map(|name| (Unbound::column(name), None)).collect(), filter: None }
    }

    /// The names of its columns, if it has nothing else.
    pub(crate) fn as_columns(&self) -> Option<Vec<String>> {
        let names =
            self.terms.iter().map(|(term, nocase)| term.as_name().filter(|_| nocase.is_none()).map(String::from));
        names.collect::<Option<_>>().filter(|_| self.filter.is_none())
    }

    /// The index over the columns of `table`.
    pub(crate) fn bind(&self, table: &Table) -> Result<IndexExpression, Failure> {
        let term = |(term, nocase): &(Unbound, Option<bool>)| {
            let expression = term.bind(table)?;
            let own =
                expression.as_column().and_then(|id| table.place_of(id)).is_some_and(|place| table.is_nocase(place));
            Ok(IndexTerm { expression, nocase: nocase.unwrap_or(own) })
        };
        let terms = self.terms.iter().map(term).collect::<Result<_, Failure>>()?;
        Ok(IndexExpression { terms, filter: self.filter.as_ref().map(|filter| filter.bind(table)).transpose()? })
    }
}

/// Parses the terms of an index in their parentheses, and its condition. The text must have passed `check_size`.
pub(crate) fn parse_index(text: &str) -> Result<UnboundIndex, Failure> {
    with_tree(&format!("CREATE INDEX i ON t {text}"), 1, |statement| match statement {
        Some(Stmt::CreateIndex { columns, where_clause, .. }) => UnboundIndex::new(columns, where_clause.as_ref()),
        _ => Err(invalid(Syntax, "near \"(\": syntax error")),
    })
}
