//! The stored form of an expression: its nodes in postfix order, so that no code has to recurse over it.

use serde::{Deserialize, Serialize};

use crate::Value;

/// The most nodes of an expression.
const MAX_NODES: usize = 2_000;

/// An expression. Each operator follows its operands.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Expression(pub Vec<Node>);

/// A node of an expression.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Node {
    /// A constant.
    Constant(Value),
    /// The column with this id.
    Column(u32),
    /// An operator, and the number of its operands.
    Apply(Operator, u16),
}

/// What is done with some operands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "these are the operators of SQL")]
pub enum Operator {
    Not,
    Negate,
    And,
    Or,
    Add,
    Subtract,
    Multiply,
    Divide,
    Modulo,
    Concat,
    Compare(Comparison, Rule),
    /// The rules for the lower and the upper bound.
    Between(Rule, Rule),
    In(Rule),
    /// Text, pattern, and perhaps the escape character.
    Like,
    /// Pairs of a condition and a result, and perhaps the result for all other cases.
    Case,
    /// The same after a value, which is compared with the first of each pair.
    CaseOf(Rule),
    Call(Function),
    /// Text and pattern.
    Glob,
    /// `->`
    ExtractJson,
    /// `->>`
    ExtractValue,
    BitAnd,
    BitOr,
    BitNot,
    ShiftLeft,
    ShiftRight,
    CastToInteger,
    CastToReal,
    CastToNumeric,
    CastToText,
    CastToBlob,
    /// `COLLATE`. It changes no value, since the rules of the comparisons already follow it. Since edition 8.
    Collate(Collation),
}

impl Operator {
    /// The name of the target type, if the operator is a `CAST`.
    pub(super) fn cast_type(self) -> Option<&'static str> {
        match self {
            Operator::CastToInteger => Some("INTEGER"),
            Operator::CastToReal => Some("REAL"),
            Operator::CastToNumeric => Some("NUMERIC"),
            Operator::CastToText => Some("TEXT"),
            Operator::CastToBlob => Some("BLOB"),
            _ => None,
        }
    }
}

/// A comparison of two operands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "these are the operators of SQL")]
pub enum Comparison {
    Equal,
    Unequal,
    Less,
    AtMost,
    Greater,
    AtLeast,
    Is,
    IsNot,
}

/// A function of SQLite that expressions may call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "`Function::NAMES` has their names in SQL")]
pub enum Function {
    Coalesce,
    Length,
    Lower,
    Upper,
    Trim,
    Abs,
    JsonValid,
    Instr,
    Substr,
    Replace,
    LeftTrim,
    RightTrim,
    NullIf(Collation),
    Min(Collation),
    Max(Collation),
    TypeOf,
    Round,
    Hex,
    JsonExtract,
    JsonType,
    JsonArrayLength,
    Date,
    DateTime,
    UnixEpoch,
}

impl Function {
    /// Each function with its name, and the least and most arguments.
    pub const NAMES: [(&'static str, Function, usize, usize); 26] = [
        ("coalesce", Function::Coalesce, 2, 100),
        ("ifnull", Function::Coalesce, 2, 2),
        ("length", Function::Length, 1, 1),
        ("lower", Function::Lower, 1, 1),
        ("upper", Function::Upper, 1, 1),
        ("trim", Function::Trim, 1, 2),
        ("abs", Function::Abs, 1, 1),
        ("json_valid", Function::JsonValid, 1, 1),
        ("instr", Function::Instr, 2, 2),
        ("substr", Function::Substr, 2, 3),
        ("substring", Function::Substr, 2, 3),
        ("replace", Function::Replace, 3, 3),
        ("ltrim", Function::LeftTrim, 1, 2),
        ("rtrim", Function::RightTrim, 1, 2),
        ("nullif", Function::NullIf(Collation::Binary), 2, 2),
        ("min", Function::Min(Collation::Binary), 2, 100),
        ("max", Function::Max(Collation::Binary), 2, 100),
        ("typeof", Function::TypeOf, 1, 1),
        ("round", Function::Round, 1, 2),
        ("hex", Function::Hex, 1, 1),
        ("json_extract", Function::JsonExtract, 2, 100),
        ("json_type", Function::JsonType, 1, 2),
        ("json_array_length", Function::JsonArrayLength, 1, 2),
        ("date", Function::Date, 1, 1),
        ("datetime", Function::DateTime, 1, 1),
        ("unixepoch", Function::UnixEpoch, 1, 1),
    ];
}

/// How two operands are compared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    /// What both are converted to first, if that loses nothing.
    pub affinity: Affinity,
    /// The order of texts.
    pub collation: Collation,
}

/// The type that a column prefers, as in SQLite.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Affinity {
    /// Nothing is converted.
    #[default]
    None,
    /// Texts become numbers.
    Numeric,
    /// Numbers become texts.
    Text,
}

/// An order of texts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Collation {
    /// By their bytes.
    #[default]
    Binary,
    /// The same, with ASCII letters in lower case.
    NoCase,
    /// Timestamps by their instants.
    Instant,
}

impl Expression {
    /// The column, if it is nothing else.
    pub fn as_column(&self) -> Option<u32> {
        if let [Node::Column(id)] = self.0[..] { Some(id) } else { None }
    }

    /// The ids of the columns that it reads, perhaps repeated.
    pub fn columns(&self) -> impl Iterator<Item = u32> {
        self.0.iter().filter_map(|node| if let Node::Column(id) = node { Some(*id) } else { None })
    }

    /// Whether it has a `COLLATE`.
    pub fn has_collate(&self) -> bool {
        self.0.iter().any(|node| matches!(node, Node::Apply(Operator::Collate(_), _)))
    }

    /// Whether it is within the limit, and each operator has its operands.
    pub fn is_sound(&self) -> bool {
        let height = self.0.iter().try_fold(0_usize, |height, node| match node {
            Node::Constant(_) | Node::Column(_) => Some(height + 1),
            Node::Apply(_, operands) => Some(height.checked_sub(usize::from(*operands))? + 1),
        });
        self.0.len() <= MAX_NODES && height == Some(1)
    }
}
